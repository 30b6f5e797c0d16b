//! Start time and seed of a run.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

/// The current time in milliseconds since 1970, for [`rfc3339`] and [`super::default_run_path`].
pub fn unix_time_ms() -> u64 {
    let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    u64::try_from(since.as_millis()).unwrap_or(u64::MAX)
}

/// A random seed of 32 bits, short enough to type.
pub fn drawn_seed() -> u64 {
    getrandom::u32().expect("the kernel provides random numbers").into()
}

/// Formats a time as RFC 3339 in UTC, to the second, as in [`super::Manifest::started_at`].
pub fn rfc3339(unix_time_ms: u64) -> String {
    // humantime cannot format years beyond 9999, so later times are clamped.
    const LAST_MS: u64 = 253_402_300_799_000;
    let time = UNIX_EPOCH + Duration::from_millis(unix_time_ms.min(LAST_MS));
    humantime::format_rfc3339_seconds(time).to_string()
}
