//! A line of a log as a page shows it: short, without colours, and without what looks like a secret.

use edges::secrets::mask_line;
use edges::text::without_colours;

use crate::view::repeats::tokens;

/// The rest of a line is not looked at.
pub(super) const BYTES_MAX: usize = 4096;
/// The rest of a line is not shown.
const CHARS_MAX: usize = 400;

/// A part of a line.
#[derive(Debug)]
pub(crate) struct Piece {
    pub(crate) text: String,
    /// Whether a repeat of the line has another text here.
    pub(crate) differs: bool,
}

pub(super) fn masked(bytes: &[u8]) -> String {
    mask_line(&without_colours(String::from_utf8_lossy(bytes).trim_end()))
}

/// The beginning of a line, divided by what its `repeats` share with it. The ellipsis stands for all the rest.
pub(super) fn pieces<'a>(line: &str, repeats: impl Iterator<Item = &'a str>) -> Vec<Piece> {
    let own = tokens(line);
    let mut differing = vec![false; own.len()];
    for repeat in repeats {
        for ((differs, token), other) in differing.iter_mut().zip(&own).zip(tokens(repeat)) {
            *differs |= token.text != other.text;
        }
    }
    let characters = own.iter().zip(differing);
    let mut characters =
        characters.flat_map(|(token, differs)| token.text.chars().map(move |one| (one, differs)));
    let mut shown: Vec<(char, bool)> = characters.by_ref().take(CHARS_MAX).collect();
    shown.extend(characters.map(|(_, differs)| ('…', differs)).max());
    let pieces = shown
        .chunk_by(|one, next| one.1 == next.1)
        .map(|piece| Piece { text: piece.iter().map(|(one, _)| one).collect(), differs: piece[0].1 });
    pieces.collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn secrets_and_colours_are_removed_and_all_else_stays() {
        for (line, expected) in [
            ("\u{1b}[32mINFO\u{1b}[0m up\r\n", "INFO up"),
            ("é db.password=a b", "é db.password=***"),
            (r#"{"root_token": "a b","term":3}"#, r#"{"root_token": "***","term":3}"#),
            ("run --requirepass a", "run --requirepass ***"),
            ("AWS_SECRET_ACCESS_KEY=x", "AWS_SECRET_ACCESS_KEY=***"),
            ("DEFAULT_PASS=x", "DEFAULT_PASS=***"),
            ("erl -setcookie x", "erl -setcookie ***"),
            (r#"{password,<<"x">>}"#, r#"{password,<<"***">>}"#),
            ("Authorization: Bearer a", "Authorization: ***"),
            ("to redis://me:a@host now", "to redis://me:***@host now"),
            ("12:00:01 n1@host: wrong password for key=k1", "12:00:01 n1@host: wrong password for key=k1"),
        ] {
            assert_eq!(masked(line.as_bytes()), expected);
        }
    }

    #[test]
    fn a_difference_beyond_the_end_of_a_long_line_is_marked() {
        let long = masked(&[0xff; BYTES_MAX]);
        let pieces = pieces(&format!("{long} 1"), [&*format!("{long} 2")].into_iter());
        let lengths = pieces.iter().map(|piece| (piece.text.chars().count(), piece.differs));
        assert_eq!(Vec::from_iter(lengths), [(CHARS_MAX, false), (1, true)]);
    }
}
