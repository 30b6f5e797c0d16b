//! Human-readable numbers: three significant digits and a unit, the same on the page and on the terminal.

use std::fmt::Display;
use std::path::Path;

pub use edges::text::printable;

#[cfg(feature = "runs")]
use crate::ThresholdUnit;
use crate::{CheckStatus, Nanos, Role};

/// A duration: `850 ns`, `1.23 ms`, `12.3 s`, `4 min 10 s`.
pub fn duration(nanos: Nanos) -> String {
    let n = nanos as f64;
    match nanos {
        0..1_000 => format!("{nanos} ns"),
        1_000..999_500 => format!("{} µs", three_digits(n / 1e3)),
        999_500..999_500_000 => format!("{} ms", three_digits(n / 1e6)),
        999_500_000..119_950_000_000 => format!("{} s", three_digits(n / 1e9)),
        _ => {
            let seconds = nanos.saturating_add(500_000_000) / 1_000_000_000;
            match (seconds / 3600, seconds / 60 % 60, seconds % 60) {
                (0, minutes, 0) => format!("{minutes} min"),
                (0, minutes, seconds) => format!("{minutes} min {seconds} s"),
                (hours, minutes, _) => format!("{} h {minutes} min", grouped(hours)),
            }
        }
    }
}

/// Time since the start of the run, in seconds with milliseconds, as in the logs.
pub fn timestamp(nanos: Nanos) -> String {
    format!("{}.{:03} s", grouped(nanos / 1_000_000_000), nanos / 1_000_000 % 1000)
}

/// A count with thousands separators: `1,234,567`.
pub fn grouped(n: u64) -> String {
    let digits = n.to_string();
    let mut text = String::with_capacity(digits.len() + digits.len() / 3);
    for (i, digit) in digits.chars().enumerate() {
        if i > 0 && (digits.len() - i).is_multiple_of(3) {
            text.push(',');
        }
        text.push(digit);
    }
    text
}

/// Operations per second.
pub fn rate(per_second: f64) -> String {
    if !per_second.is_finite() {
        "–".into()
    } else if per_second >= 1000.0 {
        format!("{}/s", grouped(per_second.round() as u64))
    } else {
        format!("{}/s", three_digits(per_second))
    }
}

/// The value of a statistic or a limit, with its unit: `12.3 ms`, `0.0500 %`, `900/s`, or `never` for an infinite time.
#[cfg(feature = "runs")]
pub fn quantity(value: f64, unit: ThresholdUnit) -> String {
    match unit {
        ThresholdUnit::Nanoseconds if !value.is_finite() => "never".into(),
        ThresholdUnit::Nanoseconds => duration(value.round() as Nanos),
        ThresholdUnit::PerSecond => rate(value),
        // A limit may be a tiny share, and has to differ from what was measured.
        ThresholdUnit::Share if (1e-12..0.001).contains(&value) => {
            let decimals = (-value.log10().floor()) as usize;
            format!("{:.decimals$} %", value * 100.0)
        }
        ThresholdUnit::Share => format!("{} %", three_digits(value * 100.0)),
        ThresholdUnit::Count if value.is_infinite() => "∞".into(),
        ThresholdUnit::Count => grouped(value.round() as u64),
    }
}

/// The ratio of a new value to an old one. It is never rounded to 0.
pub fn ratio(ratio: f64) -> String {
    match ratio {
        f64::INFINITY => "∞".into(),
        r if r > 0.0 && r < 0.0005 => "<0.001".into(),
        r => format!("{r:.3}"),
    }
}

/// A share in percent. It is never rounded to 0 % or 100 %.
pub fn share(part: u64, whole: u64) -> String {
    if whole == 0 {
        return "–".into();
    }
    let percent = part as f64 / whole as f64 * 100.0;
    match percent {
        p if part == 0 || part == whole => format!("{p:.0} %"),
        p if p < 0.01 => "<0.01 %".into(),
        p if p > 99.99 => ">99.99 %".into(),
        p if !(10.0..90.0).contains(&p) => format!("{p:.2} %"),
        p => format!("{p:.1} %"),
    }
}

/// A size in binary units.
pub fn bytes(n: u64) -> String {
    let n = n as f64;
    match n {
        n if n < 1024.0 => format!("{n:.0} B"),
        n if n < 1024.0 * 1024.0 => format!("{} KiB", three_digits(n / 1024.0)),
        n if n < 1024.0 * 1024.0 * 1024.0 => format!("{} MiB", three_digits(n / 1024.0 / 1024.0)),
        n => format!("{} GiB", three_digits(n / 1024.0 / 1024.0 / 1024.0)),
    }
}

/// A number with its noun: `1 fault`, `3 faults`, `0 retries`.
pub fn count(number: impl Display, noun: &str) -> String {
    let number = number.to_string();
    let stem = noun.strip_suffix('y');
    match stem.filter(|stem| !stem.ends_with(['a', 'e', 'o', 'u'])) {
        _ if number == "1" => format!("1 {noun}"),
        Some(stem) => format!("{number} {stem}ies"),
        None if noun.ends_with("ss") => format!("{number} {noun}es"),
        None => format!("{number} {noun}s"),
    }
}

/// Like [`count`], with `all` before a plural: `1 fault`, `all 3 faults`.
pub fn count_all(number: usize, noun: &str) -> String {
    let all = if number == 1 { "" } else { "all " };
    format!("{all}{}", count(number, noun))
}

/// Like [`count`], with thousands separators: `1,200 faults`.
pub fn plural(n: u64, noun: &str) -> String {
    count(grouped(n), noun)
}

/// Three significant digits, without an exponent.
pub fn three_digits(value: f64) -> String {
    match value.abs() {
        // The bounds are where rounding would add a fourth digit.
        v if v >= 99.95 || v == 0.0 => format!("{value:.0}"),
        v if v >= 9.995 => format!("{value:.1}"),
        v if v >= 0.9995 => format!("{value:.2}"),
        _ => format!("{value:.3}"),
    }
}

/// Whether text from a record may be the target of a link.
pub fn is_link(text: &str) -> bool {
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "-._/#:".contains(c);
    text.starts_with("https://") && text.chars().all(is_plain)
}

/// The name of a role.
pub fn role(role: Role) -> &'static str {
    match role {
        Role::Follower => "follower",
        Role::PreCandidate => "pre-candidate",
        Role::Candidate => "candidate",
        Role::Leader => "leader",
        Role::Down => "down",
        Role::Unreachable => "unreachable",
    }
}

/// The name of a check's status.
pub fn check_status(status: CheckStatus) -> &'static str {
    match status {
        CheckStatus::Pass => "pass",
        CheckStatus::Violation => "violation",
        CheckStatus::Liveness => "liveness violation",
        CheckStatus::Inconclusive => "inconclusive",
        CheckStatus::Skipped => "skipped",
        CheckStatus::NotPromised => "allowed",
    }
}

/// The width of each column of a table.
pub fn column_widths(rows: &[Vec<String>]) -> Vec<usize> {
    let columns = rows.first().map_or(0, Vec::len);
    let width = |column: usize| {
        let widths = rows.iter().map(|row| row[column].chars().count());
        widths.max().unwrap_or_default()
    };
    (0..columns).map(width).collect()
}

/// The rows of a table as lines, with two spaces between columns. Columns for which `is_number` holds are right-aligned.
pub fn aligned(rows: &[Vec<String>], is_number: impl Fn(usize) -> bool) -> Vec<String> {
    let widths = column_widths(rows);
    let line =
        |row: &Vec<String>| {
            let cells = row.iter().zip(&widths).enumerate();
            let cells = cells.map(|(column, (cell, width))| {
                if is_number(column) { format!("{cell:>width$}") } else { format!("{cell:<width$}") }
            });
            cells.collect::<Vec<String>>().join("  ").trim_end().to_owned()
        };
    rows.iter().map(line).collect()
}

/// The arguments of this process. Invalid UTF-8 is replaced.
pub fn command_line() -> Vec<String> {
    let arguments = std::env::args_os();
    arguments.map(|argument| argument.to_string_lossy().into_owned()).collect()
}

/// The command, quoted for a shell.
pub fn command(words: &[String]) -> String {
    words.iter().map(|word| quoted(word)).collect::<Vec<_>>().join(" ")
}

fn quoted(word: &str) -> String {
    let plain = |c: char| c.is_ascii_alphanumeric() || "-_./:=,@%+".contains(c);
    if !word.is_empty() && word.chars().all(plain) {
        word.to_owned()
    } else {
        format!("'{}'", word.replace('\'', r"'\''"))
    }
}

/// A path as a relative URL. The encoding ensures that no file name becomes an absolute one.
pub fn relative_url(path: &Path) -> String {
    let mut url = String::from("./");
    for &byte in path.as_os_str().as_encoded_bytes() {
        match byte {
            b'a'..=b'z' | b'A'..=b'Z' | b'0'..=b'9' | b'/' | b'-' | b'_' | b'.' => url.push(byte.into()),
            _ => url += &format!("%{byte:02X}"),
        }
    }
    url
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_keep_three_digits_and_a_unit() {
        for (nanos, text) in [
            (0, "0 ns"),
            (999, "999 ns"),
            (1_234, "1.23 µs"),
            (999_499, "999 µs"),
            (999_600, "1.00 ms"),
            (12_345_678, "12.3 ms"),
            (999_499_999, "999 ms"),
            (999_999_999, "1.00 s"),
            (119_000_000_000, "119 s"),
            (120_000_000_000, "2 min"),
            (250_400_000_000, "4 min 10 s"),
            (7_260_000_000_000, "2 h 1 min"),
        ] {
            assert_eq!(duration(nanos), text, "{nanos}");
        }
        assert!(duration(u64::MAX).ends_with("min"));
    }

    #[test]
    fn shares_never_round_to_0_or_100_percent() {
        assert_eq!(share(0, 0), "–");
        assert_eq!(share(0, 10), "0 %");
        assert_eq!(share(10, 10), "100 %");
        assert_eq!(share(1, 1_000_000), "<0.01 %");
        assert_eq!(share(999_999, 1_000_000), ">99.99 %");
        assert_eq!(share(1, 3), "33.3 %");
    }

    #[test]
    fn ratios_have_three_decimals() {
        for (value, text) in [
            (1.2, "1.200"),
            (0.985, "0.985"),
            (3.0, "3.000"),
            (0.0, "0.000"),
            (0.0001, "<0.001"),
            (f64::INFINITY, "∞"),
        ] {
            assert_eq!(ratio(value), text);
        }
    }

    #[test]
    #[cfg(feature = "runs")]
    fn quantities_have_three_digits_and_a_unit() {
        use ThresholdUnit::*;
        for (value, unit, text) in [
            (0.0, Nanoseconds, "0 ns"),
            (68_400.0, Nanoseconds, "68.4 µs"),
            (12_345_678.0, Nanoseconds, "12.3 ms"),
            (2e9, Nanoseconds, "2.00 s"),
            (f64::INFINITY, Nanoseconds, "never"),
            (0.0, Share, "0 %"),
            (0.001, Share, "0.100 %"),
            (0.000_5, Share, "0.0500 %"),
            (0.000_001_23, Share, "0.000123 %"),
            (900.0, PerSecond, "900/s"),
            (20_000.0, PerSecond, "20,000/s"),
            (12.0, Count, "12"),
            (f64::INFINITY, Count, "∞"),
        ] {
            assert_eq!(quantity(value, unit), text);
        }
    }

    #[test]
    fn counts_rates_and_sizes() {
        assert_eq!(grouped(1_234_567), "1,234,567");
        assert_eq!(grouped(123), "123");
        assert_eq!(rate(398.24), "398/s");
        assert_eq!(rate(12_345.6), "12,346/s");
        assert_eq!(rate(f64::NAN), "–");
        assert_eq!(bytes(8 << 30), "8.00 GiB");
        assert_eq!(plural(1, "fault"), "1 fault");
        assert_eq!(plural(1200, "fault"), "1,200 faults");
        assert_eq!(count(1200, "fault"), "1200 faults");
        assert_eq!([0, 1].map(|n| count(n, "retry")), ["0 retries", "1 retry"]);
        assert_eq!(
            ["anomaly", "key", "process"].map(|noun| count(2, noun)),
            ["2 anomalies", "2 keys", "2 processes"]
        );
        assert_eq!([1, 3].map(|n| count_all(n, "node")), ["1 node", "all 3 nodes"]);
    }

    #[test]
    fn a_command_is_quoted_for_the_shell() {
        let words = ["chaos", "run", "my file.yaml", "it's", "$HOME", ""].map(String::from);
        assert_eq!(command(&words), r"chaos run 'my file.yaml' 'it'\''s' '$HOME' ''");
    }
}
