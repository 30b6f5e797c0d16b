//! Panics of the suite itself. A task that has panicked observes nothing more, so its run must not pass.
//!
//! Only the program [watches](watch_process) all threads: in the process of a library's user, a panic may have nothing to do with a run.

use std::any::Any;
use std::cell::Cell;
use std::future::poll_fn;
use std::panic::{self, AssertUnwindSafe};
use std::sync::LazyLock;
use std::task::Poll;

use judge::facts::Panic;
use server::mutants::Mutant;
use tokio::sync::watch;

static FIRST: LazyLock<watch::Sender<Option<Panic>>> = LazyLock::new(watch::Sender::default);

thread_local! {
    static IS_IGNORED: Cell<bool> = const { Cell::new(false) };
}

fn panic_of(payload: &(dyn Any + Send)) -> Panic {
    let text = payload.downcast_ref::<String>().map(String::as_str);
    let text = text.or_else(|| payload.downcast_ref::<&str>().copied());
    Panic { message: edges::secrets::mask_known(text.unwrap_or("no message")) }
}

/// Notes the first panic of any thread or task. Call it before a simulation starts: the simulator keeps the panics of its nodes from the
/// hook that it finds.
pub fn watch_process() {
    let print = panic::take_hook();
    panic::set_hook(Box::new(move |info| {
        if !IS_IGNORED.get() {
            let panic = panic_of(info.payload());
            FIRST.send_modify(|first| {
                first.get_or_insert(panic);
            });
        }
        print(info);
    }));
}

/// Exempts this thread, which calls a library that reports errors by panicking.
pub fn ignore_this_thread() {
    IS_IGNORED.set(true);
}

/// The first panic of a process that is watched.
pub fn first() -> Option<Panic> {
    FIRST.borrow().clone()
}

/// Waits for the first panic of a process that is watched.
pub async fn occurred() {
    // The sender is static, so the channel stays open.
    let _ = FIRST.subscribe().wait_for(Option::is_some).await;
}

/// Turns true with `interrupt`, or at a panic. Needs a tokio runtime.
pub fn or_interrupt(mut interrupt: watch::Receiver<bool>) -> watch::Receiver<bool> {
    let (sender, receiver) = watch::channel(false);
    tokio::spawn(async move {
        tokio::select! {
            Ok(_) = interrupt.wait_for(|is_wanted| *is_wanted) => {}
            () = occurred() => {}
        }
        sender.send_replace(true);
        sender.closed().await;
    });
    receiver
}

/// Runs code, and returns its panic as an error.
pub fn catch<T>(code: impl FnOnce() -> T) -> Result<T, Panic> {
    // A later panic is often a consequence of the first, as at a poisoned lock.
    panic::catch_unwind(AssertUnwindSafe(code))
        .map_err(|payload| first().unwrap_or_else(|| panic_of(&*payload)))
}

/// Like [`catch`], for a future. It is boxed, because the compiler limits how deep futures may be nested.
pub fn catch_async<T, E: From<Panic>>(
    future: impl Future<Output = Result<T, E>>,
) -> impl Future<Output = Result<T, E>> {
    let mut future = Box::pin(future);
    poll_fn(move |context| {
        catch(|| future.as_mut().poll(context)).unwrap_or_else(|panic| Poll::Ready(Err(panic.into())))
    })
}

/// In a build with planted bugs, panics where `WHITEWATER_PANIC` says: in the `caller`, in a `task` or in a `thread`.
pub fn planted() {
    fn fail() {
        panic!("a planted panic");
    }
    if Mutant::all().is_empty() {
        return;
    }
    match std::env::var("WHITEWATER_PANIC").as_deref() {
        Ok("caller") => fail(),
        Ok("task") => drop(tokio::spawn(async { fail() })),
        Ok("thread") => drop(std::thread::spawn(fail).join()),
        _ => {}
    }
}
