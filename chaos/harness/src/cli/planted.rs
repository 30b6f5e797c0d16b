//! The bugs that the environment plants are part of a recorded command, which would not repeat its run without them.

const VARIABLE: &str = "WHITEWATER_MUTANT";

/// `WHITEWATER_MUTANT=M01`, if that is set.
pub(super) fn assignment() -> Option<String> {
    let bugs = std::env::var(VARIABLE).ok().filter(|bugs| !bugs.is_empty())?;
    Some(format!("{VARIABLE}={bugs}"))
}

/// Prefixes the command with `env` and the [`assignment`], if there is one.
pub(super) fn with_variable(command: Vec<String>) -> Vec<String> {
    let prefix = assignment().map(|assignment| ["env".to_owned(), assignment]);
    prefix.into_iter().flatten().chain(command).collect()
}

/// The assignment in a recorded command, and the command without it.
pub(super) fn split(command: &[String]) -> (Option<&String>, &[String]) {
    match command {
        [env, assignment, rest @ ..] if env == "env" && assignment.starts_with(VARIABLE) => {
            (Some(assignment), rest)
        }
        command => (None, command),
    }
}
