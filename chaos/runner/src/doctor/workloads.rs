//! A part of step 3: the trial of a workload beside the load.

use std::time::Duration;

use nodes::cluster::Cluster;
use scenario::workloads::{Kind, Mistake, Trial};
use storefile::StoreFile;

use super::Finding;

/// After an error, a trial begins again with other keys, at the next node: at least so often, and once at each.
const TRIALS_MIN: usize = 3;
const PAUSE: Duration = Duration::from_millis(50);

/// Tries the client of a workload. Returns what has worked.
pub(crate) async fn check_workload(
    kind: &dyn Kind,
    file: &StoreFile,
    cluster: &Cluster,
    timeout: Duration,
    may_race: bool,
) -> Result<String, Finding> {
    let all = cluster.client_endpoints().iter().enumerate();
    let nodes = Vec::from_iter(
        all.filter(|(node, _)| cluster.takes_clients(*node)).map(|(_, endpoint)| endpoint.clone()),
    );
    let (info, mut last_error) = (kind.info(), String::new());
    let finding = |what: String| Finding::new(what).at(file, (info.declared_at)(file));
    for number in 0..TRIALS_MIN.max(nodes.len()) {
        let endpoints = nodes.iter().cycle().skip(number).take(nodes.len());
        let trial = Trial {
            file,
            target: cluster.target(),
            endpoints: endpoints.cloned().collect(),
            timeout,
            number,
            may_race,
        };
        match (info.trial)(trial).await {
            Ok(passed) => return Ok(passed),
            Err(Mistake::Error(error)) => last_error = error,
            Err(Mistake::Answer { what, got, advice }) => {
                let got = got.map(|(label, text)| (label.to_owned(), text));
                let advice = format!("{advice};\nif the client does that, this is a bug of the store");
                return Err(finding(what).rows(got).advice(advice));
            }
        }
        tokio::time::sleep(PAUSE).await;
    }
    let errors = finding(format!("every trial of {} ends with an error", kind.name()));
    Err(errors.row("last error", last_error).advice(info.if_errors))
}
