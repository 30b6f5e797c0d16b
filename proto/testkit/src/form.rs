//! Compares a program's output with what a manual shows of it.

/// The units among which a program chooses by the size of a number: of time, of memory, and of counts.
const UNITS: [&[&str]; 3] = [&["s", "ms", "µs", "ns"], &["B", "KiB", "MiB", "GiB", "kB", "MB"], &["", "k"]];
/// The length of an abbreviated commit.
const HASH_DIGITS_MIN: usize = 7;

/// A text without what differs from run to run: numbers with their signs and the prefixes of their units, hashes, and the blanks that align them.
pub fn form_of(text: &str) -> String {
    let is_of_word = |c: char| c.is_alphanumeric();
    let mut form = String::new();
    for piece in text.split_inclusive(|c| !is_of_word(c)) {
        let word = piece.trim_end_matches(|c| !is_of_word(c));
        let is_hash = word.len() >= HASH_DIGITS_MIN && word.chars().all(|c| c.is_ascii_hexdigit());
        if (is_hash || word.starts_with(|c: char| c.is_ascii_digit())) && form.ends_with(['+', '-', '−']) {
            form.pop();
        }
        let letters = word.replace(|c: char| c.is_ascii_digit(), "");
        if !is_hash {
            form += UNITS
                .iter()
                .find(|units| units.contains(&letters.as_str()))
                .map_or(&letters, |units| units[0]);
        }
        form += piece[word.len()..].trim_matches(['.', ',']);
    }
    Vec::from_iter(form.split_whitespace()).join(" ")
}
