//! Beside a load whose reads may be stale, reads one key after the other in the strongest way that the store has.
//!
//! Stale reads are excused, and a key that is written again hides a lost write from the final reads. These reads are not excused, and
//! they ask the store as soon as it serves after a fault.

use std::convert::Infallible;
use std::time::{Duration, Instant};

use analysis::history::FIRST_STRONG_READER;
use engine::client::{Call, Client};
use engine::history::EventTemplate;
use engine::workload::Workload;
use record::EventKind;
use tokio::time::sleep;

use crate::clients::EventSink;

const PAUSE: Duration = Duration::from_millis(25);

/// Reads until the future is dropped. The sink adds the timestamps.
pub(super) async fn read(
    client: &Client,
    workload: &Workload,
    timeout: Duration,
    sink: &impl EventSink,
) -> Infallible {
    let (mut process, mut number) = (FIRST_STRONG_READER, 0);
    loop {
        let call = Call::Get { key: workload.key(number) };
        let template = EventTemplate::of(process, &call, workload).expect("a read has one key");
        // The load notices if the run has to stop.
        let _ = sink.event(template.invocation());
        let result = client.execute(&call, Instant::now() + timeout).await;
        let node = result.node.as_deref().map(str::to_owned);
        let (event, _) = template.completion_of(&result.outcome, (node, result.term), workload);
        process += u64::from(event.kind == EventKind::Info);
        let _ = sink.event(event);
        number = (number + 1) % workload.key_count();
        sleep(PAUSE).await;
    }
}
