//! A program that ends, hangs or prints nonsense is named, and started again.

use std::time::Duration;

use super::{Bench, LIMIT};

/// Breaks the program with a write, and returns that write's error.
async fn broken_by(key: &str, timeout: Duration) -> String {
    let bench = Bench::new(&["plain.py"], "[python3, '{here}/plain.py']");
    bench.target.start_client(timeout).await.unwrap();
    let error = bench.write(key, "v").await.unwrap_err().to_string();
    let what = error.strip_suffix(" [broken client]");
    let what = what.unwrap_or_else(|| panic!("{error}"));
    testkit::eventually("a successor to answer `open`", || {
        let breaks = bench.target.client_breaks();
        let is_over = matches!(&breaks[..], [only] if only.what == what && only.until.is_some());
        is_over.then_some(()).ok_or(breaks)
    });
    // No node runs, and the restarted program says so.
    let next = bench.write("k", "v").await.unwrap_err().to_string();
    assert!(next.contains("ConnectionRefusedError"), "{next}");
    let Bench { target, scratch, .. } = bench;
    drop(target);
    assert_eq!(scratch.processes(), Vec::<String>::new());
    what.to_owned()
}

#[tokio::test]
async fn a_crash_is_named_with_the_last_lines() {
    assert_eq!(
        broken_by("crashes", LIMIT).await,
        "the client program has ended (exit code 1); its last lines on standard error: `out of luck`"
    );
}

#[tokio::test]
async fn nonsense_is_quoted() {
    let what = broken_by("babbles", LIMIT).await;
    assert!(what.contains("printed `debug: writing`: it is not a JSON object"), "{what}");
}

#[tokio::test]
async fn a_hang_is_named_with_its_request() {
    let what = broken_by("hangs", Duration::from_millis(10)).await;
    assert!(what.contains("did not answer") && what.contains(r#""key":"hangs""#), "{what}");
}

#[tokio::test]
async fn a_program_that_does_not_open_stops_the_start_with_its_words() {
    for (command, words) in [
        ("[python3, plain.py, refuses]", "has refused `open`: `no licence`"),
        ("[python3, -c, import no_such_driver]", "No module named 'no_such_driver'"),
    ] {
        let bench = Bench::new(&["plain.py"], command);
        let error = bench.target.start_client(LIMIT).await.unwrap_err();
        assert!(error.contains(words) && error.contains("a.yaml:6"), "{error}");
    }
}
