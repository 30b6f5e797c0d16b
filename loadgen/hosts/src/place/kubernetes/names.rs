//! Names that Kubernetes accepts.

/// The longest name of a namespace.
const LABEL_LENGTH_MAX: usize = 63;

/// Checks the name of a Kubernetes namespace or service account. The error says what is allowed.
pub fn parse_label(text: &str) -> Result<String, String> {
    let is_inside = |letter: char| is_plain(letter) || letter == '-';
    let is_valid = text.len() <= LABEL_LENGTH_MAX
        && text.starts_with(is_plain)
        && text.ends_with(is_plain)
        && text.chars().all(is_inside);
    is_valid.then(|| text.to_owned()).ok_or_else(|| {
        format!(
            "allowed: up to {LABEL_LENGTH_MAX} lower-case letters, digits and hyphens, with no hyphen at either end"
        )
    })
}

/// Checks the name of a container image. The error says what is allowed.
pub fn parse_image(text: &str) -> Result<String, String> {
    let is_inside = |letter: char| letter.is_ascii_alphanumeric() || "._-/:@".contains(letter);
    let is_valid =
        text.starts_with(|first: char| first.is_ascii_alphanumeric()) && text.chars().all(is_inside);
    let allowed = || "allowed: a name such as `registry.example/my-store:1.2`".to_owned();
    is_valid.then(|| text.to_owned()).ok_or_else(allowed)
}

fn is_plain(letter: char) -> bool {
    letter.is_ascii_lowercase() || letter.is_ascii_digit()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_names_that_kubernetes_accepts_are_valid() {
        let longest = "a".repeat(LABEL_LENGTH_MAX);
        for name in ["chaos-test", "a", "007", &longest] {
            assert_eq!(parse_label(name).as_deref(), Ok(name));
        }
        let too_long = format!("{longest}a");
        for name in ["", "-a", "a-", "Test", "a.b", "a b", "a\nb", "--all-namespaces", &too_long] {
            assert!(parse_label(name).is_err(), "{name:?}");
        }
    }

    #[test]
    fn images_have_a_registry_a_tag_and_a_digest() {
        for name in ["debian:12", "localhost:5000/My_store:1.2-rc.1", "a/b@sha256:0123"] {
            assert_eq!(parse_image(name).as_deref(), Ok(name));
        }
        for name in ["", "--privileged", "a b", "a\"", "{namespace}", "a\n"] {
            assert!(parse_image(name).is_err(), "{name:?}");
        }
    }
}
