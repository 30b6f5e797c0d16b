//! The bugs that the environment plants are part of a recorded command, which would not repeat its run without them.

use hosts::yaml::nearest;
use reports::printable;
use server::simulation::Bug;

const VARIABLE: &str = "WHITEWATER_MUTANT";

/// Plants the bugs for the simulator. Node processes read the environment themselves.
pub(super) fn plant() -> Result<(), String> {
    if let Some(names) = std::env::var_os(VARIABLE).filter(|names| !names.is_empty()) {
        check(&names.to_string_lossy(), &Vec::from_iter(Bug::all().map(Bug::id)))?;
    }
    Bug::plant(&Bug::of_environment());
    Ok(())
}

fn check(names: &str, known: &[String]) -> Result<(), String> {
    if known.is_empty() {
        return Err(format!(
            "{VARIABLE} is set, but this build has no planted bugs; unset it, or run `cargo build -p chaos --features mutants`"
        ));
    }
    let is_unknown = |name: &&str| !name.is_empty() && !known.iter().any(|id| id == name);
    let Some(name) = names.split(',').find(is_unknown) else {
        return Ok(());
    };
    let advice = match nearest(name, known.iter().map(String::as_str)) {
        Some(id) => format!("did you mean `{id}`?"),
        None => "chaos/MUTANTS.md lists them".to_owned(),
    };
    Err(format!(
        "{VARIABLE}: there is no planted bug `{}`; {advice}",
        printable(name)
    ))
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
    let recorded = split(command)
        .0
        .filter(|recorded| assignment().as_ref() != Some(*recorded))?;
    Some(format!(
        "the run was recorded with {}; set that to plant the same bugs",
        printable(recorded)
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_build_without_planted_bugs_names_the_feature() {
        assert!(check("M37", &[]).is_err_and(|error| error.contains("--features mutants")));
        assert_eq!(check("M37,", &["M37".to_owned()]), Ok(()));
    }
}
