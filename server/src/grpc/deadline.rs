//! Deadlines of calls, from `grpc-timeout`.

use std::time::Duration;

use tokio::time::{Instant, sleep_until};
use tonic::Request;
use tonic::codegen::http::{HeaderMap, HeaderName};

/// The node answers this long before the deadline, or a tenth of the timeout if that is less: at the deadline itself,
/// clients cancel the call and report no reason.
const MARGIN_MAX: Duration = Duration::from_millis(5);

/// A name that is given as text would be parsed for every call.
static TIMEOUT: HeaderName = HeaderName::from_static("grpc-timeout");

/// The deadline of a call. It counts from the arrival of the headers, and is among the extensions of the request.
#[derive(Debug, Clone, Copy)]
pub struct Deadline {
    at: Instant,
    margin: Duration,
}

impl Deadline {
    /// `None` without a valid `grpc-timeout`.
    pub(crate) fn from_now(headers: &HeaderMap) -> Option<Deadline> {
        let timeout = parse(headers.get(&TIMEOUT)?.to_str().ok()?)?;
        Deadline::after(Instant::now(), timeout)
    }

    /// The deadline of a call whose headers have `arrived` then; `None` if it is beyond the end of the clock.
    pub fn after(arrived: Instant, timeout: Duration) -> Option<Deadline> {
        Some(Deadline { at: arrived.checked_add(timeout)?, margin: MARGIN_MAX.min(timeout / 10) })
    }

    /// The time at which the node gives up on the call.
    pub fn answer_by(self) -> Instant {
        self.at - self.margin
    }

    /// The time at which the call can be dropped, as the client has given up.
    pub(crate) fn cut_off(self) -> Instant {
        self.at + MARGIN_MAX
    }
}

/// The time at which the handler of a request gives up.
pub(crate) fn of<T>(request: &Request<T>) -> Option<Instant> {
    request.extensions().get().copied().map(Deadline::answer_by)
}

/// Completes at this time, or never.
pub(crate) async fn until(time: Option<Instant>) {
    match time {
        Some(time) => sleep_until(time).await,
        None => std::future::pending().await,
    }
}

/// Parses up to eight digits and a unit, as in the gRPC specification.
fn parse(text: &str) -> Option<Duration> {
    let (digits, unit) = text.split_at_checked(text.len().checked_sub(1)?)?;
    let valid = (1..=8).contains(&digits.len()) && digits.bytes().all(|digit| digit.is_ascii_digit());
    let number: u64 = digits.parse().ok().filter(|_| valid)?;
    Some(match unit {
        "H" => Duration::from_secs(number * 3600),
        "M" => Duration::from_secs(number * 60),
        "S" => Duration::from_secs(number),
        "m" => Duration::from_millis(number),
        "u" => Duration::from_micros(number),
        "n" => Duration::from_nanos(number),
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn timeouts_are_parsed_as_specified() {
        for (text, expected) in [
            ("1H", Some(Duration::from_secs(3600))),
            ("2M", Some(Duration::from_secs(120))),
            ("3S", Some(Duration::from_secs(3))),
            ("4m", Some(Duration::from_millis(4))),
            ("5u", Some(Duration::from_micros(5))),
            ("99999999n", Some(Duration::from_nanos(99_999_999))),
            ("100000000n", None),
            ("-1S", None),
            ("+1S", None),
            ("S", None),
            ("", None),
            ("1", None),
            ("1x", None),
            ("1\u{e9}", None),
        ] {
            assert_eq!(parse(text), expected, "{text:?}");
        }
    }
}
