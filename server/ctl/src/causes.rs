//! Errors with their causes, for logs and messages.

/// The chain of causes of an error, each after a colon.
pub fn causes(error: &dyn std::error::Error) -> String {
    let mut text = String::new();
    let mut cause = error.source();
    while let Some(error) = cause {
        let step = error.to_string();
        // Some errors print their cause themselves.
        if !text.contains(&step) {
            text.push_str(": ");
            text.push_str(&step);
        }
        cause = error.source();
    }
    text
}
