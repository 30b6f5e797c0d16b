//! Parses integers with a suffix: `500`, `20k`, `1.5m`.
//!
//! Numbers that cannot be represented exactly are errors; there is no rounding.

/// Parses a count; `k` is a thousand and `m` a million.
pub fn count(text: &str) -> Result<u64, String> {
    scaled(text, 1000, 1).map_err(|reason| format!("`{text}` {reason}"))
}

/// Parses a size in bytes; `k` is 1024 and `m` is 1024².
pub fn bytes(text: &str) -> Result<usize, String> {
    let bytes = scaled(text, 1024, 1).and_then(|bytes| usize::try_from(bytes).map_err(|_| TOO_LARGE));
    bytes.map_err(|reason| format!("`{text}` {reason}"))
}

const NO_NUMBER: &str = "is not a number such as 500, 20k or 1.5m";
const TOO_LARGE: &str = "is too large";

/// Parses `text` as a multiple of `unit`, where the suffix `k` means `kilo` and `m` its square. Uses integers only. An
/// error is a reason, to follow the text.
pub(crate) fn scaled(text: &str, kilo: u64, unit: u64) -> Result<u64, &'static str> {
    let (digits, factor) = match text.trim_end_matches(['k', 'K', 'm', 'M']) {
        digits if digits.len() == text.len() => (digits, 1),
        digits if digits.len() + 1 == text.len() => {
            let million = text.ends_with(['m', 'M']);
            (digits, if million { kilo * kilo } else { kilo })
        }
        _ => return Err(NO_NUMBER),
    };
    let (whole, fraction) = digits.split_once('.').unwrap_or((digits, ""));
    let is_number = |part: &str| part.bytes().all(|byte| byte.is_ascii_digit());
    if whole.is_empty() || !is_number(whole) || !is_number(fraction) || fraction.len() > 9 {
        return Err(NO_NUMBER);
    }
    let scale = 10_u128.pow(fraction.len() as u32);
    let digits: u128 = format!("{whole}{fraction}").parse().map_err(|_| TOO_LARGE)?;
    let value = digits
        .checked_mul(u128::from(factor) * u128::from(unit))
        .ok_or(TOO_LARGE)?;
    if value % scale != 0 {
        return Err("has too many decimal places");
    }
    u64::try_from(value / scale).map_err(|_| TOO_LARGE)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_take_suffixes() {
        for (text, expected) in [
            ("0", 0),
            ("12", 12),
            ("5k", 5000),
            ("1.5m", 1_500_000),
            ("2K", 2000),
        ] {
            assert_eq!(count(text), Ok(expected), "{text}");
        }
        for text in [
            "",
            "k",
            "-1",
            "1e3",
            "1.5",
            "1.2.3",
            "5kk",
            "5km",
            "0x10",
            " 5",
            "9".repeat(30).as_str(),
        ] {
            assert!(count(text).is_err(), "{text}");
        }
        assert_eq!(
            (bytes("1k"), bytes("1m"), bytes("256")),
            (Ok(1024), Ok(1 << 20), Ok(256))
        );
    }
}
