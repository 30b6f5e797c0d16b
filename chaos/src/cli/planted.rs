//! Plants the bugs that the environment names.

use hunt::program::MUTANT_VARIABLE;
use notation::yaml::nearest;
use record::format::printable;
use server::mutants::{self, Mutant};

/// Plants the bugs for the simulator. Node processes read the environment themselves.
pub(super) fn plant() -> Result<(), String> {
    let known = Vec::from_iter(Mutant::all().iter().map(|mutant| mutant.id()));
    mutants::plant(&mutants::of_environment().map_err(|name| unknown_bug(&name, &known))?);
    Ok(())
}

fn unknown_bug(name: &str, known: &[String]) -> String {
    if known.is_empty() {
        return format!(
            "{MUTANT_VARIABLE} is set, but this build has no planted bugs; unset it, or run `cargo build -p chaos --features mutants`"
        );
    }
    let advice = match nearest(name, known.iter().map(String::as_str)) {
        Some(id) => format!("did you mean `{id}`?"),
        None => "chaos/mutants/cards.yaml lists them".to_owned(),
    };
    format!("{MUTANT_VARIABLE}: there is no planted bug `{}`; {advice}", printable(name))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_build_without_planted_bugs_names_the_feature() {
        assert!(unknown_bug("M37", &[]).contains("--features mutants"));
    }
}
