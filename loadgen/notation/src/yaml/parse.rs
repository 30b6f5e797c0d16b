//! Reads and parses YAML. Parsing stops at the first mistake.

use std::borrow::Cow;
use std::io;
use std::path::Path;

use record::text_file;
use serde::de::DeserializeOwned;
use serde_saphyr::Error as YamlError;

use super::extensions::{self, WithoutExtensions};
use super::shape::{ErrorOf, wrong_shape};
use super::unknown_word::unknown_word;
use super::{Location, Problem};

const NO_BREAK_SPACE: char = '\u{a0}';

/// Reads a YAML file, and returns what `parse` makes of its text.
pub fn read_yaml<T, E>(path: &Path, parse: impl Fn(&str) -> Result<T, E>) -> io::Result<Result<T, E>> {
    let text = text_file::read(path)?;
    Ok(match parse(&text) {
        // Text from a web page may have no-break spaces, which YAML takes for letters.
        Err(_) if text.contains(NO_BREAK_SPACE) => parse(&text.replace(NO_BREAK_SPACE, " ")),
        parsed => parsed,
    })
}

/// Parses YAML of any type. Only its syntax and types are checked.
pub fn parse_yaml<T: DeserializeOwned>(text: &str) -> Result<T, Problem> {
    // A final `---` begins no document that matters.
    let body = text.trim_end().strip_suffix("---").filter(|body| body.ends_with('\n'));
    let mut text = Cow::Borrowed(body.unwrap_or(text));
    loop {
        let error = match parse_file(&text) {
            Ok(parsed) => return Ok(parsed),
            Err(error) => error,
        };
        if is_empty(&text) {
            return Err(Problem::error(None, "the file is empty, or has only comments")
                .note("write its fields as `field: value`, one in a line"));
        }
        let place = error.location().and_then(Location::of);
        let heading = place.map_or("", |place| line_of(place, &text).trim_start());
        let is_missed = |rest: &str| {
            is_empty(rest) || parse_file::<T>(rest).is_err_and(|next| is_about_missing(&next, heading))
        };
        match without_emptied_section(&error, &text).filter(|rest| !is_missed(rest)) {
            Some(rest) => text = Cow::Owned(rest),
            None => return Err(problem(&error, &text, &|text| parse_file::<T>(text).err())),
        }
    }
}

fn is_about_missing(error: &YamlError, heading: &str) -> bool {
    matches!(error.without_snippet(), YamlError::SerdeMissingField { field, .. } if heading.starts_with(&format!("{field}:")))
}

/// Only a type that refuses an extension gets the text without them: others may be no map, or take any key.
fn parse_file<T: DeserializeOwned>(text: &str) -> Result<T, Box<YamlError>> {
    parse_as(text).or_else(|error| match error.without_snippet() {
        YamlError::SerdeUnknownField { field, .. } if field.starts_with(extensions::PREFIX) => {
            parse_as(text).map(|WithoutExtensions(parsed)| parsed)
        }
        _ => Err(error),
    })
}

fn parse_as<T: DeserializeOwned>(text: &str) -> Result<T, Box<YamlError>> {
    let options = serde_saphyr::options! {
        with_snippet: false,
        // One anchor may have hundreds of aliases. The limits on values and their depth still bound what they expand to.
        budget: serde_saphyr::budget! { enforce_alias_anchor_ratio: false },
    };
    serde_saphyr::from_str_with_options(text, options).map_err(Box::new)
}

/// If the error is about a section whose entries are all commented out: the text with its heading commented out too. All lines keep their
/// numbers.
fn without_emptied_section(error: &YamlError, text: &str) -> Option<String> {
    let wants_entries = match error.without_snippet() {
        YamlError::Unexpected { expected, .. } => ["mapping start", "sequence start"].contains(expected),
        YamlError::SerdeInvalidType { expected, .. } => expected.starts_with("a list"),
        _ => false,
    };
    let place = error.location().and_then(Location::of).filter(|_| wants_entries)?;
    let lines = Vec::from_iter(text.split_inclusive('\n'));
    let (before, rest) = lines.split_at_checked(place.line.checked_sub(1)?)?;
    let (heading, after) = rest.split_first()?;
    let (name, value) = heading.trim().split_once(':')?;
    let is_comment = |line: &str| line.trim_start().starts_with('#');
    let margin = |line: &str| line.len() - line.trim_start().len();
    let mut following = after.iter().filter(|line| !line.trim().is_empty());
    let is_emptied = !name.contains([' ', '{', '[', '#'])
        // A map in the place of a list has the location of its first key, which is no heading.
        && (place.column > margin(heading) + 1 || !matches!(error.without_snippet(), YamlError::Unexpected { .. }))
        && (value.is_empty() || is_comment(value))
        && following.next().is_some_and(|line| is_comment(line))
        && following.find(|line| !is_comment(line)).is_none_or(|next| {
            // The entries of a list need no indentation.
            margin(next) + usize::from(next.trim_start().starts_with('-')) <= margin(heading)
        });
    is_emptied.then(|| format!("{}#{}", before.concat(), rest.concat()))
}

fn is_empty(text: &str) -> bool {
    let mut lines = text.lines().map(str::trim);
    lines.all(|line| line.starts_with('#') || ["", "---"].contains(&line))
}

/// Converts an error of the YAML library.
fn problem(error: &YamlError, text: &str, error_of: ErrorOf<'_>) -> Problem {
    let location = error.location().and_then(Location::of);
    let error = error.without_snippet();
    if let Some(problem) = wrong_shape(error, location, text, error_of) {
        return problem;
    }
    match error {
        YamlError::AliasError { error, .. } => {
            let problem = problem(error, text, &|_| None);
            Problem { place: problem.place.or(location), ..problem }
        }
        YamlError::SerdeUnknownField { field, expected, .. } => {
            unknown_word(location, format!("unknown field `{field}`"), field, expected)
        }
        YamlError::SerdeUnknownVariant { variant, expected, .. } => {
            let message = format!("`{variant}` is unknown");
            unknown_word(locate_value(location, variant, text), message, variant, expected)
        }
        YamlError::SerdeMissingField { field, .. } => {
            let location = location.map(|location| Location { length: 0, ..location });
            Problem::error(location, format!("missing field `{field}`"))
        }
        YamlError::DuplicateMappingKey { key, .. } => {
            let key = key.clone().unwrap_or_else(|| text_at(location, text));
            Problem::error(location, format!("`{key}` is given twice"))
        }
        YamlError::ExpectedMappingEndAfterEnumVariantValue { .. } => {
            Problem::error(location, "only one entry is possible here").note(
                "indent the fields of an entry further than its name; in a list, begin each entry with `- `",
            )
        }
        YamlError::MultipleDocuments { .. } => {
            Problem::error(location, "the file has several YAML documents")
                .note("remove the `---` between them, or give each a file of its own")
        }
        YamlError::UnknownAnchor { .. } => Problem::error(location, "no anchor with this name precedes it")
            .note("define it with `&name`, or put a text that begins with `*` in quotes"),
        YamlError::Budget { .. }
        | YamlError::AliasReplayLimitExceeded { .. }
        | YamlError::AliasExpansionLimitExceeded { .. }
        | YamlError::AliasReplayStackDepthExceeded { .. } => {
            Problem::error(location, "the file has too many values or aliases, or nests them too deeply")
        }
        other => {
            let message = other.render_with_formatter(&serde_saphyr::UserMessageFormatter);
            // Cut off the position at the end: the next line shows it anyway.
            let message = match message.rfind(" at line ") {
                Some(end) => message[..end].trim_end_matches([' ', ':', ',']).to_owned(),
                None => message,
            };
            let is_about_colon = message.contains("mapping values are not allowed");
            let advice =
                "put a text with `: ` in quotes; if this line is a field, indent it like its neighbours";
            Problem {
                notes: Vec::from_iter(is_about_colon.then(|| advice.to_owned())),
                ..Problem::error(location, message)
            }
        }
    }
}

fn line_of(location: Location, text: &str) -> &str {
    text.lines().nth(location.line.saturating_sub(1)).unwrap_or_default()
}

/// The text at a location.
fn text_at(location: Option<Location>, text: &str) -> String {
    let Some(location) = location else {
        return String::from("a value");
    };
    let rest = line_of(location, text).chars().skip(location.column.saturating_sub(1));
    match location.length {
        0 => rest.take_while(|c| c.is_alphanumeric() || *c == '_').collect(),
        length => rest.take(length).collect(),
    }
}

/// Moves from a key to its value, if that is on the same line: for some values the YAML library reports the location of
/// the key.
fn locate_value(location: Option<Location>, value: &str, text: &str) -> Option<Location> {
    let location = location?;
    let rest: String = line_of(location, text).chars().skip(location.column.saturating_sub(1)).collect();
    let Some(bytes) = rest.find(value) else {
        return Some(location);
    };
    let column = location.column + rest[..bytes].chars().count();
    Some(Location { column, length: value.chars().count(), ..location })
}

#[cfg(test)]
mod tests {
    use serde::Deserialize;

    use super::super::Spanned;
    use super::*;

    #[derive(Debug, Default, Deserialize)]
    #[serde(default, deny_unknown_fields)]
    struct File {
        size: Option<Spanned<u8>>,
        sizes: Vec<u8>,
        part: Part,
    }

    #[derive(Debug, Default, Deserialize)]
    #[serde(default, deny_unknown_fields)]
    struct Part {
        size: u8,
        sizes: Vec<u8>,
    }

    fn refusal(text: &str) -> (usize, String) {
        let problem = parse_yaml::<File>(text).unwrap_err();
        (problem.place.unwrap().line, problem.message)
    }

    #[test]
    fn a_section_whose_entries_are_comments_is_absent() {
        let file: File = parse_yaml("part: # why\n  sizes:\n\n  # - 1\nsizes:\n# - 2\nsize: 3\n").unwrap();
        let size = file.size.unwrap();
        assert_eq!((*size, size.location().unwrap().line), (3, 7));
        assert!(file.sizes.is_empty() && file.part.sizes.is_empty());
        // Without a comment, the entries may only lack their indentation.
        assert_eq!(refusal("part:\nsize: 3\n").0, 1);
        assert_eq!(refusal("part:\n  size:\n  # a comment\n").0, 2);
        assert_eq!(refusal("prat:\n  # size: 3\n").1, "unknown field `prat`");
        assert_eq!(refusal("part:\n  # size: 3\nsize: many\n").0, 3);
        assert_eq!(refusal("sizes:\n  wrong:\n    # size: 3\nsize: 3\n").0, 2);
        assert!(parse_yaml::<File>("size: 3\npart: |\n#a:\n#b\n").is_err());
        let long = format!("size: 3\npart:\n{}", "  # size: 3\n".repeat(100));
        assert_eq!(parse_yaml::<File>(&long).unwrap().part.size, 0);
    }

    #[test]
    fn keys_with_x_hold_anchors_at_the_top_only() {
        let aliases = ["*one"; 300].join(", ");
        let text =
            format!("x-a: &one 1\nx-b: &part {{ size: 2 }}\nsize: 3\npart: *part\nsizes: [{aliases}]\n");
        let file: File = parse_yaml(&text).unwrap();
        assert_eq!((file.part.size, file.sizes), (2, vec![1; 300]));
        assert_eq!(file.size.unwrap().location().unwrap().line, 3);
        assert_eq!(refusal("x-a: 1\nsise: 2\n"), (2, "unknown field `sise`".to_owned()));
        assert_eq!(refusal("part:\n  x-a: 1\n"), (2, "unknown field `x-a`".to_owned()));
    }

    #[test]
    fn aliases_cannot_expand_without_bound() {
        let levels =
            (1..12).map(|level| format!("x-{level}: &{level} [{}]\n", format!("*{}, ", level - 1).repeat(9)));
        let text = format!("x-0: &0 1\n{}", String::from_iter(levels));
        let problem = parse_yaml::<File>(&text).unwrap_err();
        assert!(problem.message.contains("too many values"), "{problem:?}");
    }
}
