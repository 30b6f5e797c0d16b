//! The settings that are in force, which decide what the store guarantees.

use edges::secrets::mask_setting;
use nodes::processes::Processes;
use scenario::store::Settings;
use scenario::store::settings::is_same;

use super::Failure;
use crate::run::Run;

/// The settings that were given, together with the settings that the store reports.
///
/// # Errors
/// If the store has another value than the scenario.
pub(super) async fn in_force(run: &Run<'_>, testbed: &Processes) -> Result<Settings, Failure> {
    let told = testbed.cluster().settings_in_force().await;
    for (name, given) in run.scenario.given_settings(&[]) {
        if let Some(in_force) = told.get(&name).filter(|in_force| !is_same(in_force, &given)) {
            let (given, in_force) = (mask_setting(&name, &given), mask_setting(&name, in_force));
            return Err(Failure::NotInForce { name, given, in_force });
        }
    }
    let mut settings = run.scenario.given_settings(&run.options.node_arguments);
    settings.extend(told);
    Ok(settings)
}
