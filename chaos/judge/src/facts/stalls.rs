//! The periods in which a machine made no progress, for which no store can be blamed.
//!
//! A stall is a sync of the machine's disk that comes 250 ms late, or a second in which the clients and proxies waited for a processor nine
//! tenths of the time. A missed deadline remains a violation if the outage also lasted for a whole deadline without a stall. One short
//! stall does not explain a long deadline, so on stores other than `raft`, stalls count only if they add up to a tenth of it, unless the
//! deadline is the multiple of the failover time that episodes have.

use record::Nanos;
use serde::{Deserialize, Serialize};

/// A period in which a machine made no progress.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Stall {
    pub from: Nanos,
    pub to: Nanos,
}

/// How long at least one machine was stalled between `from` and `to`.
pub fn stalled(stalls: &[Stall], from: Nanos, to: Nanos) -> Nanos {
    let mut stalls = stalls.to_vec();
    stalls.sort_by_key(|stall| stall.from);
    let (mut total, mut counted_until) = (0, from);
    for stall in stalls {
        let end = stall.to.min(to);
        total += end.saturating_sub(stall.from.max(counted_until));
        counted_until = counted_until.max(end);
    }
    total
}

#[cfg(test)]
mod tests {
    use super::*;

    const MS: Nanos = 1_000_000;

    #[test]
    fn machines_that_stall_together_count_once() {
        let stall = |from, to| Stall { from: from * MS, to: to * MS };
        let stalls = [stall(3000, 4000), stall(100, 1000), stall(500, 1200), stall(600, 700)];
        assert_eq!(stalled(&stalls, 900 * MS, 5000 * MS), 1300 * MS);
        assert_eq!(stalled(&stalls, 0, 3500 * MS), 1600 * MS);
        assert_eq!(stalled(&stalls, 1200 * MS, 2000 * MS), 0);
    }
}
