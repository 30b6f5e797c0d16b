//! A line of a log as a page shows it: short, without colours, and without what looks like a secret.

use edges::secrets::mask_line;
use edges::text::without_colours;

/// The rest of a line is not looked at.
pub(super) const BYTES_MAX: usize = 4096;
/// The rest of a line is not shown.
const CHARS_MAX: usize = 400;

pub(super) fn shown(bytes: &[u8]) -> String {
    let plain = without_colours(String::from_utf8_lossy(bytes).trim_end());
    crate::view::beginning(&mask_line(&plain), CHARS_MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn secrets_and_colours_are_removed_and_all_else_stays() {
        for (line, expected) in [
            ("\u{1b}[32mINFO\u{1b}[0m up\r\n", "INFO up"),
            ("é db.password=a b", "é db.password=***"),
            (
                r#"{"root_token": "a b","term":3}"#,
                r#"{"root_token": "***","term":3}"#,
            ),
            ("run --requirepass a", "run --requirepass ***"),
            ("AWS_SECRET_ACCESS_KEY=x", "AWS_SECRET_ACCESS_KEY=***"),
            ("DEFAULT_PASS=x", "DEFAULT_PASS=***"),
            ("erl -setcookie x", "erl -setcookie ***"),
            (r#"{password,<<"x">>}"#, r#"{password,<<"***">>}"#),
            ("Authorization: Bearer a", "Authorization: ***"),
            ("to redis://me:a@host now", "to redis://me:***@host now"),
            (
                "12:00:01 n1@host: wrong password for key=k1",
                "12:00:01 n1@host: wrong password for key=k1",
            ),
        ] {
            assert_eq!(shown(line.as_bytes()), expected);
        }
        assert_eq!(shown(&[0xff; BYTES_MAX]).chars().count(), CHARS_MAX + 1);
    }
}
