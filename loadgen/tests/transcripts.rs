//! What the program says. The files are in `transcripts`.

use std::net::TcpListener;

use tokio::runtime::Builder;
use tokio::sync::oneshot;

use crate::common::{Stub, refusing_address};

testkit::transcripts!("loadgen" with addresses: agents, compare, compare_gates, option_files, ratios, runs, sweeps, usage);

/// A node, an address that refuses connections, and one that is in use.
fn addresses() -> (impl Sized, [(&'static str, String); 3]) {
    let runtime = Builder::new_current_thread().enable_all().build().unwrap();
    let stub = runtime.block_on(Stub::start(1));
    // The node serves until the test drops the sender.
    let (alive, ended) = oneshot::channel::<()>();
    std::thread::spawn(move || runtime.block_on(ended));
    let (socket, down) = refusing_address();
    let taken = TcpListener::bind("127.0.0.1:0").unwrap();
    let variables = [
        ("STORE", stub.endpoints().remove(0)),
        ("DOWN", down),
        ("TAKEN", taken.local_addr().unwrap().to_string()),
    ];
    ((stub, socket, taken, alive), variables)
}
