//! The bugs that the environment plants are part of a recorded command, which would not repeat its run without them.

use notation::yaml::nearest;
use record::format::printable;
use server::mutants::{self, Mutant};

const VARIABLE: &str = "WHITEWATER_MUTANT";

/// Plants the bugs for the simulator. Node processes read the environment themselves.
pub(super) fn plant() -> Result<(), String> {
    let known = Vec::from_iter(Mutant::all().iter().map(|mutant| mutant.id()));
    mutants::plant(&mutants::of_environment().map_err(|name| unknown_bug(&name, &known))?);
    Ok(())
}

fn unknown_bug(name: &str, known: &[String]) -> String {
    if known.is_empty() {
        return format!(
            "{VARIABLE} is set, but this build has no planted bugs; unset it, or run `cargo build -p chaos --features mutants`"
        );
    }
    let advice = match nearest(name, known.iter().map(String::as_str)) {
        Some(id) => format!("did you mean `{id}`?"),
        None => "chaos/MUTANTS.md lists them".to_owned(),
    };
    format!("{VARIABLE}: there is no planted bug `{}`; {advice}", printable(name))
}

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

/// What to do if a recorded command has planted other bugs than the environment does now.
pub(super) fn advice(command: &[String]) -> Option<String> {
    let recorded = split(command).0.filter(|recorded| assignment().as_ref() != Some(*recorded))?;
    Some(format!("the run was recorded with {}; set that to plant the same bugs", printable(recorded)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_build_without_planted_bugs_names_the_feature() {
        assert!(unknown_bug("M37", &[]).contains("--features mutants"));
    }
}
