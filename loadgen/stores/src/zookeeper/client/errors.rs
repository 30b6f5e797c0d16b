//! The errors of ZooKeeper (`KeeperException.Code` in its source).

use record::OutcomeKind;

use crate::outcome::Disposition;

pub(super) const OK: i32 = 0;
pub(super) const NO_NODE: i32 = -101;
pub(super) const BAD_VERSION: i32 = -103;
pub(super) const NODE_EXISTS: i32 = -110;

/// Errors with a known meaning. The servers check all of this before they propose a write, so one that gets such an error is
/// never executed.
const NOT_EXECUTED: [(i32, &str, Disposition); 11] = [
    (-8, "BADARGUMENTS", Disposition::Rejected),
    (-102, "NOAUTH", Disposition::Rejected),
    (-108, "NOCHILDRENFOREPHEMERALS", Disposition::Rejected),
    (-112, "SESSIONEXPIRED", Disposition::Elsewhere),
    (-114, "INVALIDACL", Disposition::Rejected),
    (-115, "AUTHFAILED", Disposition::Rejected),
    (-118, "SESSIONMOVED", Disposition::Elsewhere),
    (-119, "NOTREADONLY", Disposition::Elsewhere),
    (-124, "SESSIONCLOSEDREQUIRESASLAUTH", Disposition::Rejected),
    (-125, "QUOTAEXCEEDED", Disposition::Rejected),
    (-127, "THROTTLEDOP", Disposition::Again),
];

/// The names of other errors that a server sends.
const OTHERS: [(i32, &str); 11] = [
    (-1, "SYSTEMERROR"),
    (-2, "RUNTIMEINCONSISTENCY"),
    (-3, "DATAINCONSISTENCY"),
    (-4, "CONNECTIONLOSS"),
    (-5, "MARSHALLINGERROR"),
    (-6, "UNIMPLEMENTED"),
    (-7, "OPERATIONTIMEOUT"),
    (NO_NODE, "NONODE"),
    (BAD_VERSION, "BADVERSION"),
    (NODE_EXISTS, "NODEEXISTS"),
    (-122, "REQUESTTIMEOUT"),
];

/// The message for an error.
pub(super) fn message(code: i32) -> String {
    let mut names = NOT_EXECUTED.into_iter().map(|(code, name, _)| (code, name)).chain(OTHERS);
    let known = names.find(|(known, _)| *known == code);
    known.map_or_else(|| format!("error {code}"), |(_, name)| name.to_owned())
}

/// Classifies an error by its message. An unknown one is ambiguous.
pub(super) fn disposition(message: &str) -> Disposition {
    let known = NOT_EXECUTED.iter().find(|(_, name, _)| *name == message);
    known.map_or(Disposition::Ambiguous(OutcomeKind::Unlabelled), |(.., disposition)| *disposition)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_errors_before_the_execution_are_certain() {
        let of = |code: i32| disposition(&message(code));
        assert_eq!(of(-102), Disposition::Rejected);
        assert_eq!(of(-112), Disposition::Elsewhere);
        assert_eq!(of(-127), Disposition::Again);
        // SYSTEMERROR, CONNECTIONLOSS, OPERATIONTIMEOUT, REQUESTTIMEOUT, and one that does not exist.
        for unknown in [-1, -4, -7, -122, -1000, i32::MIN] {
            let ambiguous = Disposition::Ambiguous(OutcomeKind::Unlabelled);
            assert_eq!(of(unknown), ambiguous, "{unknown}");
        }
        assert_eq!([message(-7), message(-1000)], ["OPERATIONTIMEOUT", "error -1000"]);
    }
}
