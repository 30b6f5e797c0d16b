//! Says when the certificate in force is not valid, or soon will not be: in the log, the status and the metrics.

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::{Duration, SystemTime};

use super::validity::WARN_BEFORE;
use crate::counters::Counters;
use crate::problems::{Problems, Severity, Subject};

/// A problem that lasts is logged again after this long.
const REPEAT_AFTER: Duration = Duration::from_secs(24 * 3600);

/// The state of the certificate in force.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum CertificateStatus {
    Valid,
    Expires(SystemTime),
    Expired(SystemTime),
    Invalid,
}

/// Reports the state of a node's certificate.
pub(crate) struct CertificateReporter {
    problems: Arc<Problems>,
    counters: Arc<Counters>,
    /// The state that was last logged, and when.
    logged: Option<(CertificateStatus, SystemTime)>,
}

impl CertificateReporter {
    pub(crate) fn new(problems: Arc<Problems>, counters: Arc<Counters>) -> CertificateReporter {
        CertificateReporter { problems, counters, logged: None }
    }

    /// Reports on the certificate in `file`. `refusal` is why its own authority does not verify it.
    pub(super) fn report(
        &mut self,
        file: &str,
        expiry: Option<SystemTime>,
        refusal: Option<String>,
        now: SystemTime,
    ) {
        let seconds = expiry.and_then(|expiry| expiry.duration_since(SystemTime::UNIX_EPOCH).ok());
        let seconds = seconds.unwrap_or_default().as_secs();
        self.counters.certificate_expiry.store(seconds, Relaxed);
        let status = match expiry {
            Some(expiry) if expiry < now => CertificateStatus::Expired(expiry),
            _ if refusal.is_some() => CertificateStatus::Invalid,
            Some(expiry) if expiry < now + WARN_BEFORE => CertificateStatus::Expires(expiry),
            _ => CertificateStatus::Valid,
        };
        let date = humantime::format_rfc3339_seconds;
        let text = match status {
            CertificateStatus::Valid => None,
            CertificateStatus::Expires(at) => Some(format!("or its authority expires at {}", date(at))),
            CertificateStatus::Expired(at) => Some(format!("or its authority expired at {}", date(at))),
            CertificateStatus::Invalid => refusal.map(|why| format!("is not verified by --tls-ca ({why})")),
        };
        let text = text.map(|text| format!("has a problem with TLS: the certificate in {file} {text}"));
        let is_logged =
            |(logged, at): (CertificateStatus, SystemTime)| logged == status && now < at + REPEAT_AFTER;
        if !self.logged.is_some_and(is_logged) {
            self.logged = Some((status, now));
            let advice = "replace the files, they are read again by themselves";
            match (&text, status) {
                (None, _) => {}
                (Some(text), CertificateStatus::Expires(_)) => tracing::warn!("this node {text}; {advice}"),
                (Some(text), _) => {
                    tracing::error!("this node {text}. Clients and other nodes may refuse it; {advice}");
                }
            }
        }
        let problem = text.map(|text| Severity::Warning.problem(text));
        self.problems.set(Subject::Certificate, problem);
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[test]
    fn an_expiry_is_announced_daily_and_is_an_error_once_it_has_come() {
        let day = |number: u64| SystemTime::UNIX_EPOCH + Duration::from_secs(number * 24 * 3600);
        let (problems, counters) = (Arc::<Problems>::default(), Arc::<Counters>::default());
        let mut reporter = CertificateReporter::new(problems.clone(), counters.clone());
        let log = tempfile::NamedTempFile::new().unwrap();
        let subscriber = tracing_subscriber::fmt().with_writer(log.reopen().unwrap());
        // The numbers of warnings and errors so far, and the problem.
        let mut report = |today, expiry, refusal: Option<&str>| {
            reporter.report("n.pem", Some(day(expiry)), refusal.map(str::to_owned), day(today));
            let logged = fs::read_to_string(&log).unwrap();
            let problem = problems.get(Subject::Certificate).map(|problem| problem.text);
            (["WARN", "ERROR"].map(|level| logged.matches(level).count()), problem)
        };
        tracing::subscriber::with_default(subscriber.finish(), || {
            assert_eq!(report(1, 30, None), ([0, 0], None));
            let (logged, problem) = report(20, 30, None);
            assert!(problem.unwrap().ends_with("expires at 1970-01-31T00:00:00Z"));
            assert_eq!(logged, [1, 0]);
            assert_eq!(report(20, 30, None).0, [1, 0]);
            assert_eq!(report(21, 30, None).0, [2, 0]);
            assert_eq!(report(31, 30, Some("expired 1 second ago")).0, [2, 1]);
            assert_eq!(report(31, 30, Some("expired 2 seconds ago")).0, [2, 1]);
            let (logged, problem) = report(31, 90, Some("UnknownIssuer"));
            assert!(problem.unwrap().contains("UnknownIssuer"));
            assert_eq!(logged, [2, 2]);
            assert_eq!(report(31, 90, None), ([2, 2], None));
        });
        assert_eq!(counters.certificate_expiry.load(Relaxed), 90 * 24 * 3600);
    }
}
