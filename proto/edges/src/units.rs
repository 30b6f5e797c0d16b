//! Numbers with units, in flags and in files: `1m30s`, `64KiB`, `1MB/s`, `20k`.
//!
//! A unit that people read in two ways is refused, and the error spells out both. No floating point is involved.

use std::time::Duration;

/// How errors describe the syntax of a duration.
pub const DURATION_FORM: &str = "a duration such as 30s, 500ms or 2m";
/// How errors describe the syntax of a byte rate.
pub const BYTE_RATE_FORM: &str = "bytes a second such as 64KB/s or 1MB/s";
const BYTES_FORM: &str = "a number of bytes such as 256, 4KiB or 1MiB";

const NO_NUMBER: &str = "is not a number such as 500, 20k or 1.5m";
const TOO_LARGE: &str = "is too large";
const TOO_PRECISE: &str = "has too many decimal places";

const SECOND: u64 = 1_000_000_000;
const DAY: u64 = 24 * 3600 * SECOND;

/// Parses a duration, such as `500ms`, `1.5s` or `1h 30min`, to the nearest nanosecond. Only `0` needs no unit.
pub fn duration(text: &str) -> Result<Duration, String> {
    let mut rest = text.trim();
    if rest == "0" {
        return Ok(Duration::ZERO);
    }
    let too_large = || format!("`{text}` {TOO_LARGE}");
    let mut nanos = 0_u128;
    loop {
        let (number, after) = Decimal::split(rest).ok_or_else(|| not_in_form(text, DURATION_FORM))?;
        let after = after.trim_start();
        let (unit, after) = after.split_at(after.find(|c: char| !c.is_alphabetic()).unwrap_or(after.len()));
        if unit == "M" {
            return Err(ambiguous(text, "M may be minutes or months; write m for minutes, or d for days"));
        }
        let factor = nanos_of(unit).ok_or_else(|| not_in_form(text, DURATION_FORM))?;
        let part = number.rounded(factor.into());
        nanos = part.and_then(|part| nanos.checked_add(part)).ok_or_else(too_large)?;
        rest = after.trim_start();
        if rest.is_empty() {
            let second = u128::from(SECOND);
            let seconds = u64::try_from(nanos / second).map_err(|_| too_large())?;
            return Ok(Duration::new(seconds, (nanos % second) as u32));
        }
    }
}

fn nanos_of(unit: &str) -> Option<u64> {
    Some(match unit {
        "ns" | "nsec" | "nanos" => 1,
        // The micro sign, and the Greek letter.
        "us" | "\u{b5}s" | "\u{3bc}s" | "usec" => 1000,
        "ms" | "msec" | "millis" => 1_000_000,
        "s" | "sec" | "secs" | "second" | "seconds" => SECOND,
        "m" | "min" | "mins" | "minute" | "minutes" => 60 * SECOND,
        "h" | "hr" | "hrs" | "hour" | "hours" => 3600 * SECOND,
        "d" | "day" | "days" => DAY,
        "w" | "wk" | "wks" | "week" | "weeks" => 7 * DAY,
        "month" | "months" => DAY / 100 * 3044,
        "y" | "yr" | "yrs" | "year" | "years" => DAY / 4 * 1461,
        _ => return None,
    })
}

/// Parses a whole number of bytes, such as `256` or `4KiB`. As for `dd`, `k` and `M` are powers of 1024.
pub fn bytes(text: &str) -> Result<u64, String> {
    let (number, unit) = Decimal::split(text.trim()).ok_or_else(|| not_in_form(text, BYTES_FORM))?;
    let unit = unit.trim_start();
    let factor = match (unit, unit.to_ascii_lowercase().as_str()) {
        ("" | "B", _) => 1,
        ("k" | "K" | "Ki" | "KiB", _) => 1 << 10,
        ("m" | "M" | "Mi" | "MiB", _) => 1 << 20,
        ("g" | "G" | "Gi" | "GiB", _) => 1 << 30,
        (_, "kb" | "mb" | "gb") => {
            let why = format!(
                "other tools read {unit} in different ways; write KiB, MiB or GiB for powers of 1024, or the number of bytes"
            );
            return Err(ambiguous(text, &why));
        }
        _ => return Err(not_in_form(text, BYTES_FORM)),
    };
    number.exact(factor).map_err(|reason| format!("`{text}` {reason}"))
}

/// Like [`bytes`], for something that has to fit in memory.
pub fn size(text: &str) -> Result<usize, String> {
    usize::try_from(bytes(text)?).map_err(|_| format!("`{text}` {TOO_LARGE}"))
}

/// Parses bytes per second, such as `64KB/s` or `1MiB/s`, to the nearest byte. As is usual for networks, `KB` is 1000 bytes.
pub fn bytes_per_second(text: &str) -> Result<u64, String> {
    let (number, unit) = Decimal::split(text.trim()).ok_or_else(|| not_in_form(text, BYTE_RATE_FORM))?;
    let factor = match unit.trim_start() {
        "B/s" => 1,
        "kB/s" | "KB/s" => 1000,
        "MB/s" => 1_000_000,
        "GB/s" => 1_000_000_000,
        "KiB/s" => 1 << 10,
        "MiB/s" => 1 << 20,
        "GiB/s" => 1 << 30,
        unit if ["b/s", "bps", "bit", "bit/s"].iter().any(|bits| unit.ends_with(bits)) => {
            return Err(format!("{}; divide bits by 8", not_in_form(text, BYTE_RATE_FORM)));
        }
        _ => return Err(not_in_form(text, BYTE_RATE_FORM)),
    };
    let bytes = number.rounded(factor).and_then(|bytes| u64::try_from(bytes).ok());
    bytes.ok_or_else(|| format!("`{text}` {TOO_LARGE}"))
}

/// Parses a count; `k` is a thousand and `m` a million.
pub fn count(text: &str) -> Result<u64, String> {
    count_in_parts(text, 1).map_err(|reason| format!("`{text}` {reason}"))
}

/// Parses a count exactly, in units of 1/`parts`: `2.5` is 2500 thousandths. An error is a phrase to print after the quoted text.
pub fn count_in_parts(text: &str, parts: u64) -> Result<u64, &'static str> {
    let (number, unit) = Decimal::split(text).ok_or(NO_NUMBER)?;
    let factor = match unit {
        "" => 1,
        "k" | "K" => 1000,
        "m" | "M" => 1_000_000,
        _ => return Err(NO_NUMBER),
    };
    number.exact(factor * u128::from(parts))
}

/// Writes whole seconds as [`duration`] reads them, in the largest unit that is exact.
pub fn seconds_text(seconds: u64) -> String {
    in_largest_unit(seconds, &[("h", 3600), ("m", 60)], "s")
}

/// Writes a size as [`bytes`] reads it, in the largest unit that is exact.
pub fn bytes_text(bytes: u64) -> String {
    in_largest_unit(bytes, &[("GiB", 1 << 30), ("MiB", 1 << 20)], "")
}

fn in_largest_unit(number: u64, units: &[(&str, u64)], smallest: &str) -> String {
    let mut units = units.iter().copied();
    let exact = units.find(|(_, size)| number > 0 && number.is_multiple_of(*size));
    let (unit, size) = exact.unwrap_or((smallest, 1));
    format!("{}{unit}", number / size)
}

/// The error for a text that does not have the expected form, such as [`DURATION_FORM`].
pub fn not_in_form(text: &str, form: &str) -> String {
    if !text.is_empty() && text.chars().all(|c| c.is_ascii_digit() || c == '.') {
        return format!("`{text}` has no unit, expected {form}");
    }
    format!("`{text}` is not {form}")
}

fn ambiguous(text: &str, why: &str) -> String {
    format!("`{text}` is ambiguous: {why}")
}

/// The number `digits / scale`.
struct Decimal {
    digits: u128,
    scale: u128,
}

impl Decimal {
    /// The number at the start of a text, and the rest.
    fn split(text: &str) -> Option<(Decimal, &str)> {
        let end = text.find(|c: char| !c.is_ascii_digit() && c != '.');
        let (number, rest) = text.split_at(end.unwrap_or(text.len()));
        let (whole, fraction) = number.split_once('.').unwrap_or((number, ""));
        let digits = format!("{whole}{fraction}").parse().ok()?;
        let scale = 10_u128.checked_pow(fraction.len().try_into().ok()?)?;
        Some((Decimal { digits, scale }, rest))
    }

    fn rounded(&self, factor: u128) -> Option<u128> {
        Some(self.digits.checked_mul(factor)?.checked_add(self.scale / 2)? / self.scale)
    }

    fn exact(&self, factor: u128) -> Result<u64, &'static str> {
        let value = self.digits.checked_mul(factor).ok_or(TOO_LARGE)?;
        if !value.is_multiple_of(self.scale) {
            return Err(TOO_PRECISE);
        }
        u64::try_from(value / self.scale).map_err(|_| TOO_LARGE)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Checks a parser. `read` pairs inputs with their values, and `refused` pairs inputs with a part of their error.
    #[track_caller]
    fn check(parse: impl Fn(&str) -> Result<u64, String>, read: &[(&str, u64)], refused: &[(&str, &str)]) {
        for (text, value) in read {
            assert_eq!(parse(text), Ok(*value), "{text}");
        }
        for (text, part) in refused {
            let parsed = parse(text);
            assert!(parsed.as_ref().is_err_and(|error| error.contains(part)), "{text}: {parsed:?}");
        }
        for text in ["", ".", "k", "-1s", "+1", "1e3", "1.2.3", "1,5", "0x10", "inf", "１", &"9".repeat(50)]
        {
            assert!(parse(text).is_err(), "{text}");
        }
    }

    #[test]
    fn durations() {
        let read = [
            ("0", 0),
            ("500µs", 500_000),
            ("0.0016us", 2),
            (".5s", SECOND / 2),
            (" 2 min ", 120 * SECOND),
            ("1m30s", 90 * SECOND),
            ("1h 0.5m", 3630 * SECOND),
            ("1month", 2_630_016 * SECOND),
            ("1y", 31_557_600 * SECOND),
        ];
        let refused = [
            ("30", "has no unit"),
            ("1M", "minutes or months"),
            ("1h30M", "minutes or months"),
            ("1m30", "is not a duration"),
            ("1 000ms", "is not a duration"),
            ("1,5s", "is not a duration"),
            ("5MS", "is not a duration"),
            ("1:30", "is not a duration"),
            ("999999999999999y", "too large"),
        ];
        check(|text| duration(text).map(|time| time.as_nanos() as u64), &read, &refused);
    }

    #[test]
    fn sizes() {
        let read = [("256", 256), ("1k", 1024), ("1.5 KiB", 1536), ("1M", 1 << 20), ("2Gi", 2 << 30)];
        let ambiguous = ["1Mb", "1MB", "1kB", "1kb", "1gb"].map(|text| (text, "ambiguous"));
        check(bytes, &read, &ambiguous);
        check(bytes, &[], &[("8b", "is not a number of bytes"), ("0.1k", "decimal places")]);
    }

    #[test]
    fn rates_of_bytes() {
        let read = [("64KB/s", 64_000), ("0.5 MB/s", 500_000), ("1MiB/s", 1 << 20), ("1.5B/s", 2)];
        let bits = ["1Mb/s", "1mbps", "10mbit", "1Gbit/s"].map(|text| (text, "divide bits by 8"));
        check(bytes_per_second, &read, &bits);
        check(bytes_per_second, &[], &[("64", "has no unit"), ("1MB", "is not bytes a second")]);
    }

    #[test]
    fn what_is_written_is_read_again() {
        for (seconds, text) in [(0, "0s"), (90, "90s"), (5400, "90m"), (28_800, "8h")] {
            assert_eq!(seconds_text(seconds), text);
            assert_eq!(duration(text), Ok(Duration::from_secs(seconds)));
        }
        for (size, text) in [(0, "0"), (1025, "1025"), (1536 << 20, "1536MiB"), (2 << 30, "2GiB")] {
            assert_eq!(bytes_text(size), text);
            assert_eq!(bytes(text), Ok(size));
        }
    }

    #[test]
    fn counts() {
        let read = [("0", 0), ("5k", 5000), ("2K", 2000), ("1.5m", 1_500_000)];
        let refused = [("1.5", "decimal places"), ("5kk", "not a number"), (" 5", "not a number")];
        check(count, &read, &refused);
        assert_eq!(count_in_parts("2.5", 1000), Ok(2500));
    }
}
