//! The names of ZooKeeper's settings. ZooKeeper takes any name and ignores those that it does not know, so typing errors are caught here.

use crate::store::Settings;
use crate::store::settings::yaml_switch;

/// Switches that only know the words `yes` and `no`, each with the word that changes the default.
const YES_OR_NO: [(&str, &str); 3] = [("forceSync", "no"), ("leaderServes", "no"), ("skipACL", "yes")];

/// The setting of our client, and the settings of version 3.8 that concern a cluster without TLS and logins.
const KNOWN: &str = "sync forceSync leaderServes skipACL tickTime initLimit syncLimit connectToLearnerMasterLimit dataLogDir \
    globalOutstandingLimit preAllocSize snapCount commitLogCount snapSizeLimitInKb txnLogSizeLimitInKb snapshotSizeFactor maxCnxns \
    maxClientCnxns minSessionTimeout maxSessionTimeout fsync.warningthresholdms maxResponseCacheSize maxGetChildrenResponseCacheSize \
    autopurge.snapRetainCount autopurge.purgeInterval syncEnabled extendedTypesEnabled fastleader.minNotificationInterval \
    fastleader.maxNotificationInterval flushDelay maxWriteQueuePollTime maxBatchSize enforceQuota requestThrottleLimit \
    requestThrottleStallTime requestThrottleDropStale requestStaleLatencyCheck requestStaleConnectionCheck digest.enabled \
    snapshot.compression.method snapshot.trust.empty audit.enable largeRequestMaxBytes largeRequestThreshold outstandingHandshake.limit \
    throttledOpWaitTime learner.closeSocketAsync leader.closeSocketAsync learner.asyncSending electionAlg maxTimeToWaitForEpoch \
    cnxTimeout quorumCnxnTimeoutMs standaloneEnabled reconfigEnabled 4lw.commands.whitelist tcpKeepAlive clientTcpKeepAlive \
    electionPortBindRetry observer.reconnectDelayMs observer.election.DelayMs localSessionsEnabled localSessionsUpgradingEnabled \
    quorumListenOnAllIPs multiAddress.enabled peerType observerMasterPort readonlymode.enabled admin.enableServer admin.serverPort \
    admin.serverAddress serverCnxnFactory nio.numSelectorThreads nio.numWorkerThreads commitProcessor.numWorkerThreads \
    commitProcessor.maxReadBatchSize commitProcessor.maxCommitBatchSize leader.maxConcurrentSnapSyncs leader.maxConcurrentDiffSyncs \
    forceSnapshotSync follower.nodelay leader.nodelay clientPortListenBacklog oraclePath metricsProvider.className";

/// A name without the prefix that it has as a property of Java.
pub(super) fn usual(name: &str) -> &str {
    name.strip_prefix("zookeeper.").unwrap_or(name)
}

fn is_known(name: &str) -> bool {
    KNOWN.split(' ').any(|known| known == name)
}

/// A setting as the server or the client needs it.
///
/// # Errors
/// If the name is a known one with a typing error.
pub(super) fn checked(name: &str, value: &str) -> Result<(String, String), String> {
    let plain = |name: &str| name.to_lowercase().replace(['-', '_'], "");
    let is_near = |known: &&str| strsim::osa_distance(&plain(known), &plain(name)) <= 1;
    if let Some(meant) = KNOWN.split(' ').find(is_near).filter(|_| !is_known(name)) {
        return Err(format!(
            "ZooKeeper has no setting `{name}`, and would ignore it; did you mean `{meant}`?"
        ));
    }
    let takes_words = YES_OR_NO.iter().any(|(switch, _)| *switch == name);
    let value = match yaml_switch(value) {
        // The other switches only know `true` and `false`.
        Some(on) if is_known(name) && !takes_words => on.to_string(),
        _ => value.to_owned(),
    };
    Ok((name.to_owned(), value))
}

/// Why a setting may have no effect.
pub(super) fn warning(name: &str, value: &str) -> Option<String> {
    let name = usual(name);
    if !is_known(name) {
        return Some(format!(
            "`{name}` is not a known setting of ZooKeeper, which ignores unknown ones; check its spelling"
        ));
    }
    let (_, word) = YES_OR_NO.iter().find(|(switch, _)| *switch == name)?;
    (value != "yes" && value != "no").then(|| {
        format!("`{name}: {value}` has no effect: ZooKeeper compares the value with the word `{word}`")
    })
}

/// Why a cluster of this size cannot run with these settings.
pub(super) fn size_error(settings: &Settings, nodes: u32) -> Option<String> {
    settings.iter().find_map(|(name, value)| match usual(name) {
        "dataLogDir" if nodes > 1 => Some(
            "all nodes would write their logs into the one `dataLogDir`; leave it out, or use one node"
                .to_owned(),
        ),
        "4lw.commands.whitelist" if !value.contains('*') && !value.contains("hash") => Some(
            "the nodes are observed with the command `hash`; add it to `4lw.commands.whitelist`".to_owned(),
        ),
        member if member.starts_with("server.") => Some(format!(
            "`{name}` cannot be set: the run chooses the members and their addresses; leave it out"
        )),
        _ => None,
    })
}
