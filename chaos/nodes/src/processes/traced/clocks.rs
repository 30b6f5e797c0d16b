//! Clock faults. The proof is that the node has read the changed clock, or for a jump that it would have.

use scenario::syntax::{Drift, Jump};
use scenario::testbed::{Injection, Result, Testbed};
use tracer::{Request, Skew};

use super::{Processes, listed};

impl Processes {
    pub(in crate::processes) async fn add_skew(
        &mut self,
        jump: Jump,
        drift: Drift,
        injection: &mut Injection<'_>,
    ) -> Result {
        let (number, skew) = (injection.number, Skew { jump_ms: jump.ms, rate: 1.0 + drift.0 / 100.0 });
        self.traced.skews.insert(number, skew);
        self.ask_tracers(injection.nodes, |_| Request::AddSkew(number, skew)).await.map(drop)
    }

    pub(in crate::processes) async fn remove_skew(&mut self, injection: &mut Injection<'_>) -> Result {
        let number = injection.number;
        let Some(skew) = self.traced.skews.remove(&number) else {
            return Ok(());
        };
        let reports = self.ask_tracers(injection.nodes, |_| Request::RemoveSkew(number)).await?;
        for (&node, report) in injection.nodes.iter().zip(reports) {
            let (name, readings) = (self.name(node), report.readings);
            let (mut readers, off) = (readings.wall, format!("{:+.3} s", readings.ahead_ns as f64 / 1e9));
            let what = if skew.rate == 1.0 {
                format!("the wall clock of {name} while it was off by {off}")
            } else {
                readers.extend(readings.monotonic);
                format!("a clock of {name} while it drifted; its wall clock was off by {off} in the end")
            };
            let who = if readers.is_empty() { "no process".to_owned() } else { listed(&readers) };
            // A correct store may well work by the monotonic clock alone.
            let is_ignored = skew.rate == 1.0 && self.cluster.nodes()[node].pid().is_some();
            injection.add_evidence(!readers.is_empty() || is_ignored, format!("{who} read {what}"));
            if !readings.early_timers.is_empty() {
                injection.notes(format!(
                    "on {name}, timers of {} were set to fire early by its clock, which no kernel does: the tracer cannot move a \
                     timer when the clock is healed",
                    listed(&readings.early_timers)
                ));
            }
            if !report.unskewed.is_empty() {
                injection.add_evidence(
                    false,
                    format!(
                        "on {name}, the tracer could not change the clocks of {}",
                        listed(&report.unskewed)
                    ),
                );
            }
        }
        Ok(())
    }
}
