//! Counts in messages.

use std::fmt::Display;

/// `1 key`, `2 keys`.
pub fn plural(number: impl Display, noun: &str) -> String {
    let number = number.to_string();
    let ending = if number == "1" { "" } else { "s" };
    format!("{number} {noun}{ending}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_one_is_singular() {
        assert_eq!([0, 1, 2].map(|n| plural(n, "key")), ["0 keys", "1 key", "2 keys"]);
    }
}
