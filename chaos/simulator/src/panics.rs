//! A panic in the code of a node ends that process, and not the simulation.

use std::cell::Cell;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Once;

thread_local! {
    /// Whether this thread is running code of a node.
    static IN_NODE: Cell<bool> = const { Cell::new(false) };
}

/// Suppresses the output of nodes that panic. The verdict reports them, and thousands of runs would flood the terminal.
pub(super) fn silence_node_panics() {
    static ONCE: Once = Once::new();
    ONCE.call_once(|| {
        let before = std::panic::take_hook();
        std::panic::set_hook(Box::new(move |panic| {
            if !IN_NODE.get() {
                before(panic);
            }
        }));
    });
}

/// Runs code of a node. The error is the message of its panic.
pub(super) fn in_node<T>(code: impl FnOnce() -> T) -> Result<T, String> {
    IN_NODE.set(true);
    let done = catch_unwind(AssertUnwindSafe(code));
    IN_NODE.set(false);
    done.map_err(|panic| {
        let text = panic.downcast_ref::<String>().map(String::as_str);
        let text = text.or_else(|| panic.downcast_ref::<&str>().copied());
        text.unwrap_or("no message").to_owned()
    })
}
