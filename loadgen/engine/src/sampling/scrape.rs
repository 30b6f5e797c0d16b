//! Fetches the fsync metrics of a server from its Prometheus page, over plain HTTP.
//!
//! Knows the metric names of Whitewater and of etcd. A request takes little more than [`SCRAPE_TIMEOUT`], whatever the
//! server does. Supports neither TLS nor redirects.

use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use hosts::http::fetch;

/// Timeout of a request, from connecting to the last byte.
pub(super) const SCRAPE_TIMEOUT: Duration = Duration::from_millis(500);

/// Maximum number of histogram buckets; a histogram with more is ignored.
const BUCKETS_MAX: usize = 256;

/// Names of the fsync histograms of Whitewater and etcd.
const HISTOGRAMS: [&str; 2] = ["wal_fsync_duration_seconds", "etcd_disk_wal_fsync_duration_seconds"];

/// Fsync counters of a server since its start.
#[derive(Debug, Clone, Default, PartialEq)]
pub(super) struct Fsyncs {
    pub(super) count: u64,
    /// Total time in nanoseconds.
    pub(super) total: u64,
    /// Maximum in nanoseconds, if the server reports it.
    pub(super) max: Option<u64>,
    /// Cumulative buckets as (upper bound in nanoseconds, count), in ascending order; empty without a histogram. The
    /// last bound is infinite (`u64::MAX`).
    pub(super) buckets: Vec<(u64, u64)>,
}

/// Fetches the fsync counters from the page at `address`. Must not be called on a thread that drives a runtime.
pub(super) fn scrape(address: SocketAddr) -> io::Result<Fsyncs> {
    let page = fetch(address, SCRAPE_TIMEOUT)?;
    fsyncs(&page).ok_or_else(|| {
        io::Error::other(
            "the page has neither wal_fsync_duration_seconds nor etcd_disk_wal_fsync_duration_seconds",
        )
    })
}

/// Parses the fsync counters from the Prometheus text format; `None` if there are none.
fn fsyncs(page: &str) -> Option<Fsyncs> {
    let (mut count, mut total, mut max, mut buckets) = (None, None, None, Vec::new());
    for line in page.lines() {
        let Some((name, value)) = sample(line) else {
            continue;
        };
        let of_histogram = HISTOGRAMS.iter().find_map(|family| name.strip_prefix(family));
        match (name, of_histogram) {
            ("wal_fsync_seconds_max", _) => max = nanoseconds(value),
            (_, Some("_count")) => count = whole(value),
            (_, Some("_sum")) => total = nanoseconds(value),
            (_, Some(rest)) => buckets.extend(bucket(rest, value)),
            (_, None) => {}
        }
    }
    buckets.sort_unstable();
    let whole_histogram =
        buckets.len() <= BUCKETS_MAX && buckets.last().is_some_and(|last| last.0 == u64::MAX);
    if !whole_histogram || buckets.windows(2).any(|pair| pair[0].1 > pair[1].1) {
        buckets.clear();
    }
    Some(Fsyncs { count: count?, total: total?, max, buckets })
}

/// Splits a line into the name with its labels and the value; ignores a timestamp.
fn sample(line: &str) -> Option<(&str, f64)> {
    if line.starts_with('#') {
        return None;
    }
    let end = match line.find('}') {
        Some(brace) => brace + 1,
        None => line.find(' ')?,
    };
    let (name, rest) = line.split_at_checked(end)?;
    Some((name, rest.split_ascii_whitespace().next()?.parse().ok()?))
}

fn bucket(labels: &str, value: f64) -> Option<(u64, u64)> {
    let edge = labels.strip_prefix("_bucket{le=\"")?.strip_suffix("\"}")?;
    let edge = match edge {
        "+Inf" => u64::MAX,
        edge => nanoseconds(edge.parse().ok()?)?,
    };
    Some((edge, whole(value)?))
}

fn whole(value: f64) -> Option<u64> {
    (value.is_finite() && value >= 0.0).then_some(value as u64)
}

fn nanoseconds(seconds: f64) -> Option<u64> {
    whole((seconds * 1e9).round())
}

#[cfg(test)]
mod tests {
    use std::io::{Read, Write};
    use std::net::TcpListener;
    use std::thread;

    use hosts::http::PAGE_BYTES_MAX;

    use super::*;

    const OURS: &str = "# HELP wal_fsync_duration_seconds What it took to make group commits durable.\n\
        # TYPE wal_fsync_duration_seconds histogram\n\
        wal_fsync_duration_seconds_bucket{le=\"0.0016\"} 30\n\
        wal_fsync_duration_seconds_bucket{le=\"+Inf\"} 40\n\
        wal_fsync_duration_seconds_sum 0.0625\n\
        wal_fsync_duration_seconds_count 40\n\
        wal_fsync_seconds_max 0.005\nraft_role{role=\"leader\"} 1\n";

    const ETCD: &str = "etcd_disk_wal_fsync_duration_seconds_bucket{le=\"0.001\"} 5\n\
        etcd_disk_wal_fsync_duration_seconds_bucket{le=\"0.002\"} 18\n\
        etcd_disk_wal_fsync_duration_seconds_bucket{le=\"+Inf\"} 20\n\
        etcd_disk_wal_fsync_duration_seconds_sum 0.25\n\
        etcd_disk_wal_fsync_duration_seconds_count 20\n";

    /// Sends `bytes` as the response to one request.
    fn answering(bytes: Vec<u8>) -> (SocketAddr, thread::JoinHandle<String>) {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = listener.local_addr().unwrap();
        let thread = thread::spawn(move || {
            let (mut stream, _) = listener.accept().unwrap();
            let mut request = [0; 1024];
            let read = stream.read(&mut request).unwrap();
            // The client may have closed the connection because the page is too long.
            let _ = stream.write_all(&bytes);
            String::from_utf8_lossy(&request[..read]).into_owned()
        });
        (address, thread)
    }

    #[test]
    fn the_pages_of_both_stores_are_parsed() {
        let ours = fsyncs(OURS).unwrap();
        assert_eq!((ours.count, ours.total, ours.max), (40, 62_500_000, Some(5_000_000)));
        assert_eq!(ours.buckets, [(1_600_000, 30), (u64::MAX, 40)]);
        let etcd = fsyncs(ETCD).unwrap();
        assert_eq!((etcd.count, etcd.total, etcd.max), (20, 250_000_000, None));
        assert_eq!(etcd.buckets, [(1_000_000, 5), (2_000_000, 18), (u64::MAX, 20)]);
    }

    #[test]
    fn missing_counters_give_none_and_invalid_histograms_are_ignored() {
        assert_eq!(fsyncs(""), None);
        let [count, sum] = ["count", "sum"].map(|part| format!("wal_fsync_duration_seconds_{part}"));
        assert_eq!(fsyncs(&format!("{count} 40\n")), None);
        assert_eq!(fsyncs(&format!("{count} NaN\n{sum} -1\n")), None);
        let falling = ETCD.replace("\"} 5\n", "\"} 19\n");
        assert!(fsyncs(&falling).unwrap().buckets.is_empty());
        let endless = ETCD.replace("+Inf", "0.004");
        assert!(fsyncs(&endless).unwrap().buckets.is_empty());
    }

    #[test]
    fn a_page_is_fetched() {
        let (address, server) = answering(format!("HTTP/1.0 200 OK\r\nX: y\r\n\r\n{OURS}").into_bytes());
        assert_eq!(scrape(address).unwrap().count, 40);
        assert!(server.join().unwrap().starts_with("GET /metrics HTTP/1.1\r\n"));
    }

    #[test]
    fn a_page_may_come_in_chunks() {
        let head = "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n";
        let (address, server) =
            answering(format!("{head}{:x}\r\n{ETCD}\r\n0\r\n\r\n", ETCD.len()).into_bytes());
        assert_eq!(scrape(address).unwrap().count, 20);
        server.join().unwrap();
    }

    #[test]
    fn other_responses_are_descriptive_errors() {
        let long = [b"HTTP/1.0 200 OK\r\n\r\n".to_vec(), vec![b'x'; PAGE_BYTES_MAX + 1]].concat();
        for (answer, words) in [
            (b"HTTP/1.1 404 Not Found\r\n\r\n".to_vec(), "404"),
            (b"\x00\x00\x12\x04\x00".to_vec(), "not HTTP"),
            (b"SSH-2.0-x\r\n\r\n".to_vec(), "not HTTP"),
            (b"HTTP/1.0 200 OK\r\n\r\nup 1\n".to_vec(), "neither"),
            (long, "longer than"),
        ] {
            let (address, server) = answering(answer);
            let error = scrape(address).unwrap_err().to_string();
            assert!(error.contains(words), "{error}");
            server.join().unwrap();
        }
    }

    #[test]
    fn a_silent_server_times_out() {
        let silent = TcpListener::bind("127.0.0.1:0").unwrap();
        let soon = Duration::from_millis(20);
        let error = fetch(silent.local_addr().unwrap(), soon).unwrap_err();
        assert!(matches!(error.kind(), io::ErrorKind::WouldBlock | io::ErrorKind::TimedOut), "{error}");
    }
}
