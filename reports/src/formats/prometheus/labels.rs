//! Label names and values of the exposition format.
//!
//! Names that are invalid or used by the page itself are refused before anything is written. Values can be any text.

use std::fmt::Write;

/// Label names that the page uses itself.
pub const RESERVED: [&str; 8] =
    ["endpoint", "le", "measure", "node", "operation", "outcome", "quantile", "result"];

/// Labels of every sample.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Labels(Vec<(String, String)>);

/// An invalid label name.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum LabelError {
    /// Not allowed by Prometheus.
    #[error("`{0}` is not a valid label: use letters, digits and _, and start with neither a digit nor __")]
    Name(String),
    /// One of [`RESERVED`].
    #[error("the label `{0}` is reserved; choose another name")]
    Reserved(String),
    /// Duplicate.
    #[error("the label `{0}` is given twice")]
    Twice(String),
}

impl Labels {
    /// Checks the names; values may be any text.
    pub fn new<N: Into<String>, V: Into<String>>(
        pairs: impl IntoIterator<Item = (N, V)>,
    ) -> Result<Labels, LabelError> {
        let mut labels = Labels::default();
        for (name, value) in pairs {
            let name = name.into();
            if !is_name(&name) {
                return Err(LabelError::Name(name));
            }
            if RESERVED.contains(&name.as_str()) {
                return Err(LabelError::Reserved(name));
            }
            if labels.0.iter().any(|(taken, _)| *taken == name) {
                return Err(LabelError::Twice(name));
            }
            labels.0.push((name, value.into()));
        }
        Ok(labels)
    }

    /// Formats these labels and `more`. An empty value is the same as no label.
    pub(super) fn with(&self, more: &[(&str, &str)]) -> String {
        let own = self.0.iter().map(|(name, value)| (name.as_str(), value.as_str()));
        let mut text = String::new();
        for (name, value) in own.chain(more.iter().copied()) {
            if value.is_empty() {
                continue;
            }
            text.push(if text.is_empty() { '{' } else { ',' });
            write!(text, "{name}=\"{}\"", escape_value(value)).expect("writing to a string cannot fail");
        }
        if !text.is_empty() {
            text.push('}');
        }
        text
    }
}

fn is_name(name: &str) -> bool {
    let letter = |c: char| c.is_ascii_alphabetic() || c == '_';
    name.starts_with(letter)
        && !name.starts_with("__")
        && name.chars().all(|c| letter(c) || c.is_ascii_digit())
}

fn escape_value(value: &str) -> String {
    escape_help(value).replace('"', "\\\"")
}

pub(super) fn escape_help(text: &str) -> String {
    edges::text::printable_lines(text).replace('\\', "\\\\").replace('\n', "\\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_are_escaped() {
        let labels = Labels::new([("run", "a\"b\\c\nd} 1\r")]);
        let text = labels.map(|labels| labels.with(&[("empty", ""), ("le", "+Inf")]));
        assert_eq!(text.as_deref(), Ok("{run=\"a\\\"b\\\\c\\nd} 1\u{fffd}\",le=\"+Inf\"}"));
        assert_eq!(Labels::default().with(&[]), "");
    }

    #[test]
    fn invalid_and_reserved_names_are_refused() {
        for name in ["", "1a", "__name__", "a-b", "é", "a b", "a\"", "a{"] {
            assert_eq!(Labels::new([(name, "x")]), Err(LabelError::Name(name.into())), "{name}");
        }
        assert_eq!(Labels::new([("le", "1")]), Err(LabelError::Reserved("le".into())));
        assert_eq!(Labels::new([("a", "1"), ("a", "2")]), Err(LabelError::Twice("a".into())));
        assert!(Labels::new([("_run1", "x")]).is_ok());
    }
}
