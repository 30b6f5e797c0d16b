//! Runs futures so that the scheduler's loop is compiled in this package.

use std::pin::{Pin, pin};

use tokio::runtime::Runtime;

/// A future whose code was compiled in the package that boxed it.
pub type BoxFuture<'a, T> = Pin<Box<dyn Future<Output = T> + Send + 'a>>;

/// Like [`Runtime::block_on`], which is generic, and would run all tasks from a loop that is compiled in the caller's package.
pub fn block_on<T>(runtime: &Runtime, work: impl Future<Output = T>) -> T {
    let mut output = None;
    // Boxed, because an `async` block holds a future that it awaits twice, and some are large.
    let work = Box::pin(work);
    schedule(runtime, pin!(async { output = Some(work.await) }));
    output.expect("the future has completed")
}

#[inline(never)]
fn schedule(runtime: &Runtime, work: Pin<&mut dyn Future<Output = ()>>) {
    runtime.block_on(work);
}
