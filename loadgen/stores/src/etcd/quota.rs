//! The space quota of etcd, and its alarms.
//!
//! etcd keeps every revision until somebody compacts, and its file only shrinks if somebody defragments. A member whose database reaches
//! `--quota-backend-bytes` raises the alarm NOSPACE, and the whole cluster refuses puts until somebody disarms that:
//! <https://etcd.io/docs/v3.5/op-guide/maintenance/#space-quota>.

use prost::Message;
use tokio::time::timeout;

use super::messages::StatusResponse;
use crate::store::connect::failed;
use crate::store::http::Http;
use crate::store::{Attempt, Contact, GAUGE_TIMEOUT, QuotaGauge, QuotaUsage};
use crate::target::NodeConnection;
use crate::wire::Security;

/// Only etcd 3.6 and later have the quota in their status, but all have it in their metrics.
const QUOTA_METRIC: &str = "etcd_server_quota_backend_bytes ";

/// Reads the quota usage of one member.
pub(super) struct MemberGauge {
    address: String,
    security: Security,
    connection: NodeConnection,
    /// The member's quota, once it has been asked for.
    quota: Option<Option<u64>>,
}

impl MemberGauge {
    pub(super) fn new(contact: Contact<'_>) -> MemberGauge {
        MemberGauge {
            address: contact.address.to_owned(),
            security: contact.security.without_token().clone(),
            connection: contact.connect(GAUGE_TIMEOUT),
            quota: None,
        }
    }

    /// The port for clients may serve no metrics.
    async fn quota_in_metrics(&self) -> Option<u64> {
        let metrics = async { Http::secured(&self.address, &self.security).await?.get("/metrics", 0).await };
        quota(&String::from_utf8_lossy(&timeout(GAUGE_TIMEOUT, metrics).await.ok()?.ok()?))
    }
}

impl QuotaGauge for MemberGauge {
    fn read(&mut self) -> Attempt<'_, QuotaUsage> {
        Box::pin(async {
            let status = self.connection.whole_status(GAUGE_TIMEOUT).await.map_err(failed)?;
            let status = StatusResponse::decode(&*status).map_err(failed)?;
            let quota = match self.quota {
                Some(known) => known,
                None if status.db_size_quota > 0 => Some(status.db_size_quota.cast_unsigned()),
                None => self.quota_in_metrics().await,
            };
            self.quota = Some(quota);
            Ok(status.usage(quota))
        })
    }
}

/// The quota in the metrics of a member. A negative value means no quota.
fn quota(metrics: &str) -> Option<u64> {
    let value = metrics.lines().find_map(|line| line.strip_prefix(QUOTA_METRIC))?;
    let bytes: f64 = value.trim().parse().ok()?;
    (bytes > 0.0).then_some(bytes as u64)
}

impl StatusResponse {
    fn usage(self, quota: Option<u64>) -> QuotaUsage {
        let alarms = self.errors.iter().filter(|error| error.contains("alarm:"));
        let alarms: Vec<String> = alarms.map(|alarm| alarm.trim().to_owned()).collect();
        let revision = self.revision().unwrap_or_default();
        let make_room = format!(
            "`etcdctl compact {revision}`, which discards the earlier revisions of all keys, then `etcdctl defrag --cluster`"
        );
        let remedy = if alarms.is_empty() {
            format!("to make room, run {make_room}")
        } else if alarms.iter().all(|alarm| alarm.contains("NOSPACE")) {
            format!("to let it take writes again, run {make_room} and `etcdctl alarm disarm`")
        } else {
            "repair the member that `etcdctl alarm list` names, and run `etcdctl alarm disarm`".to_owned()
        };
        QuotaUsage {
            size: self.db_size.cast_unsigned(),
            quota,
            keeps_history: true,
            alarms,
            remedy,
            ..QuotaUsage::default()
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::etcd::messages::ResponseHeader;

    fn usage(errors: &[&str]) -> QuotaUsage {
        let status = StatusResponse {
            header: Some(ResponseHeader { revision: 77, ..ResponseHeader::default() }),
            db_size: 4096,
            errors: errors.iter().map(ToString::to_string).collect(),
            ..StatusResponse::default()
        };
        status.usage(None)
    }

    #[test]
    fn the_quota_is_read_from_the_metrics() {
        let metrics = |value| format!("# TYPE {QUOTA_METRIC}gauge\n{QUOTA_METRIC}{value}\nother 1\n");
        assert_eq!(quota(&metrics("2.147483648e+09")), Some(2 << 30));
        assert_eq!(quota(&metrics("-1")), None);
        assert_eq!(quota("other 1\n"), None);
    }

    #[test]
    fn each_alarm_has_its_remedy() {
        let healthy = usage(&["etcdserver: no leader"]);
        assert!(healthy.alarms.is_empty() && !healthy.remedy.contains("disarm"));
        let full = usage(&["memberID:7 alarm:NOSPACE "]);
        assert_eq!(full.alarms, ["memberID:7 alarm:NOSPACE"]);
        for command in ["compact 77", "defrag --cluster", "alarm disarm"] {
            assert!(full.remedy.contains(&format!("`etcdctl {command}`")), "{full:?}");
        }
        assert!(!usage(&["memberID:7 alarm:CORRUPT "]).remedy.contains("compact"));
    }
}
