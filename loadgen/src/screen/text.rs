//! Formats numbers and names for the screen.

use record::Nanos;
use record::format::{duration, printable};

/// Formats an integer with thousands separators.
pub use record::format::grouped as count;

/// Maximum length of a displayed name.
const NAME_CHARS_MAX: usize = 60;

/// Formats a duration with three digits, or a dash if it is unknown.
pub fn time(nanos: Option<Nanos>) -> String {
    nanos.map_or_else(|| "-".into(), duration)
}

/// Sanitises and truncates an external name.
pub fn name(text: &str) -> String {
    let text = printable(text);
    match text.char_indices().nth(NAME_CHARS_MAX) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_are_grouped() {
        for (number, text) in [
            (0, "0"),
            (999, "999"),
            (1000, "1,000"),
            (1_234_567, "1,234,567"),
            (u64::MAX, "18,446,744,073,709,551,615"),
        ] {
            assert_eq!(count(number), text);
        }
    }

    #[test]
    fn times_have_three_digits_and_a_unit() {
        for (nanos, text) in [
            (None, "-"),
            (Some(0), "0 ns"),
            (Some(68_400), "68.4 µs"),
            (Some(5_062_000), "5.06 ms"),
            (Some(515_300_000), "515 ms"),
            (Some(2_000_000_000), "2.00 s"),
        ] {
            assert_eq!(time(nanos), text);
        }
    }

    #[test]
    fn long_names_are_truncated() {
        assert_eq!(name(&"ä".repeat(1000)), format!("{}…", "ä".repeat(NAME_CHARS_MAX)));
        assert_eq!(name(&"ä".repeat(NAME_CHARS_MAX)), "ä".repeat(NAME_CHARS_MAX));
        assert_eq!(name("\u{1b}[2Jn1"), "\u{fffd}[2Jn1");
    }
}
