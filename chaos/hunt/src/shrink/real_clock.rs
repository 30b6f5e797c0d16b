//! Tries on the real clock what has failed on a fast one.

use std::error::Error;
use std::path::{Path, PathBuf};
use std::sync::atomic::Ordering;

use judge::symptom::Symptom;
use scenario::Scenario;
use tokio::time::Instant;

use super::episodes::starting_points;
use super::trials::TrialRunner;
use super::{Control, Effort};
use crate::recorded_run::RecordedRun;

/// Runs the `shrunk` scenario, or else parts of the recorded one, until one fails alike, or the steering has asked a run for its last
/// episode. Returns the number of runs with a verdict, and the run that has failed, which is kept in `folder`.
pub(crate) async fn try_real_clock(
    recorded: RecordedRun,
    symptom: &Symptom,
    shrunk: Option<Scenario>,
    folder: &Path,
    effort: Effort,
    control: Control<'_>,
) -> Result<(u32, Option<PathBuf>), Box<dyn Error>> {
    let (whole, until) = (recorded.scenario.scenario.clone(), Instant::now() + effort.budget);
    let steering = control.steering;
    let mut trials = TrialRunner::new(recorded, symptom.clone(), folder.to_owned(), effort, control);
    let scenarios = shrunk
        .map_or_else(|| starting_points(&whole, trials.suspect, trials.last_relevant), |shrunk| vec![shrunk]);
    for scenario in scenarios.iter().map(Scenario::on_real_clock).cycle().take(effort.tries as usize) {
        if let (_, example @ Some(_)) = trials.measure(&scenario, 1, None, until).await? {
            return Ok((
                trials.decided_runs - trials.inconclusive_runs,
                trials.finish(&scenario, example).await?,
            ));
        }
        if steering.last_episode.load(Ordering::Relaxed) {
            break;
        }
    }
    let runs = trials.decided_runs - trials.inconclusive_runs;
    drop(trials);
    // The directory stays if it has other violations.
    let _ = std::fs::remove_dir(folder);
    Ok((runs, None))
}
