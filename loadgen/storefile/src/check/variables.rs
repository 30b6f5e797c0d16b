//! Variables that would reach the store as text.

use std::sync::LazyLock;

use notation::yaml::{Location, Problem, Variables};
use regex::Regex;

use super::Check;
use super::plausibility::commands;
use crate::StoreFile;
use crate::model::Text;

/// The variables of shells, Compose, Kubernetes and Jinja, each with its name in a group; and the home directory.
static VARIABLE: LazyLock<Regex> = LazyLock::new(|| {
    Regex::new(r"\$\{([\w.]+)[^{}]*\}|\$\((\w+)\)|\$(\w+)|\{\{ +([\w.]+) +\}\}|(?:^|=)~/")
        .expect("the pattern is a constant")
});

/// Programs that take a script as an argument, by their names without a version.
const INTERPRETERS: [&str; 13] =
    ["sh", "bash", "dash", "ash", "ksh", "zsh", "fish", "su", "awk", "perl", "php", "python", "ruby"];

/// Refuses `{env.NAME}` in the fields that have no placeholders.
pub(crate) fn misplaced_variables(file: &StoreFile) -> Vec<Problem> {
    let checks = [file, file.for_load()].map(|view| super::check_all(view, &file.text));
    let templates = Vec::from_iter(checks.into_iter().flat_map(|check| check.templates));
    let rule = |path: &[&str], place: Option<Location>| match path {
        ["holds" | "settings", ..] | ["loadgen", "settings", ..] => Variables::Allowed,
        // The texts within a body are checked as parts of it.
        [outer @ .., _] if outer.contains(&"json") => Variables::Allowed,
        _ if templates.contains(&place) => Variables::Allowed,
        _ => Variables::Refused,
    };
    let advice =
        "write the value here; commands, files, requests and the defaults of `settings` take variables";
    notation::yaml::misplaced_variables(&file.text, &rule, advice)
}

/// Warns about the variables of other languages. The store itself may expand them, so they are no errors.
pub(crate) fn unexpanded_variables(file: &StoreFile) -> Vec<Problem> {
    let check = Check::of(file, &file.text);
    let words = commands(file).filter(|command| !has_script(command)).flatten();
    let headers = || file.headers().map(|(_, text)| text);
    let requests = file.exchanges().map(|exchange| &exchange.request);
    let texts = words.chain(file.all_variables().map(|(_, text)| text)).chain(headers()).chain(requests);
    texts.filter_map(|text| unexpanded(&check, text)).chain(headers().filter_map(unset)).collect()
}

fn has_script(command: &[Text]) -> bool {
    let names = command.iter().filter_map(|word| word.rsplit('/').next());
    let mut rest = names.skip_while(|name| {
        !INTERPRETERS.contains(&name.trim_end_matches(|c: char| c.is_ascii_digit() || c == '.'))
    });
    rest.next() == Some("awk")
        || rest
            .any(|word| word.starts_with('-') && !word.starts_with("--") && word.ends_with(['c', 'e', 'r']))
}

fn unexpanded(check: &Check<'_>, text: &Text) -> Option<Problem> {
    VARIABLE.captures_iter(text).find_map(|found| {
        let name = found.iter().skip(1).flatten().next().map_or("HOME", |name| name.as_str());
        let is_of_environment = name.starts_with(char::is_alphabetic) && !name.contains(char::is_lowercase);
        let meant = match check.scope_of(name) {
            Some(_) => name.to_owned(),
            None if is_of_environment => format!("env.{name}"),
            None => return None,
        };
        let message =
            format!("nothing expands `{}`, so the store gets it as it is", found[0].trim_matches(['=', '/']));
        Some(
            Problem::warning(text.location(), message)
                .note(format!("for its value, write `{{{meant}}}` instead")),
        )
    })
}

fn unset(header: &Text) -> Option<Problem> {
    let name = notation::variables::first_unset(header)?;
    let message =
        format!("the environment variable {name} is not set, so this header is sent without its value");
    Some(Problem::warning(header.location(), message))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn warnings(command: &str, header: &str) -> String {
        let text = format!(
            "name: a
ports: [api]
node: {{ command: [{command}, '{{api}}'] }}
client:
  http:
    headers: {{ Authorization: '{header}' }}
    write: {{ request: 'PUT /{{key}}', body: '{{value}}', answers: [{{ status: 200, is: ok }}] }}
    read: {{ request: 'GET /{{key}}', answers: [{{ status: 200, is: ok }}, {{ status: 404, is: absent }}] }}"
        );
        let file = StoreFile::parse("/here/a.yaml".as_ref(), &text).unwrap();
        unexpanded_variables(file).iter().map(|warning| warning.describe("a.yaml", &text)).collect()
    }

    #[test]
    fn a_variable_that_nothing_expands_gets_a_warning() {
        for (command, header, advice) in [
            ("a, -c, '${data}/x'", "a", "`{data}`"),
            ("python3, a.py, '{{ data }}'", "a", "`{data}`"),
            ("a, '--dir=$HOME/x'", "a", "`{env.HOME}`"),
            ("a, '--dir=~/x'", "a", "`{env.HOME}`"),
            ("a, '${S3_URL:-x}'", "a", "`{env.S3_URL}`"),
            ("a, '$(POD)'", "a", "`{env.POD}`"),
            ("a", "Bearer ${TOKEN}", "`{env.TOKEN}`"),
            ("a", "Bearer {env.WHITEWATER_UNSET}", "WHITEWATER_UNSET is not set"),
        ] {
            let printed = warnings(command, header);
            assert!(printed.contains(advice), "{command} {header}: {printed}");
        }
        for command in ["/bin/sh, -ec, 'a $HOME'", "a, '$1', '^b$', '{$set: 1}'"] {
            assert_eq!(warnings(command, "{env.PATH}"), "", "{command}");
        }
    }
}
