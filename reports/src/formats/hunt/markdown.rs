//! A hunt as Markdown, for a GitHub job summary.

use std::path::Path;

use record::{Find, HUNT_PAGE, Hunt, format};

use crate::formats::suite::{escaped, one_line};
use crate::view::hunt as view;

/// Space for the line that counts omitted finds.
const REST_BYTES: usize = 100;

/// The verdict and the numbers of the hunt in `folder`, and as many of its finds as fit into this number of bytes. Ends with an empty
/// line, so that more text can follow.
pub(crate) fn markdown_within(hunt: &Hunt, folder: &Path, bytes_max: usize) -> String {
    let (headline, statements) = view::headline(hunt);
    let (name, word) = (escaped(&view::name(hunt)), headline.word.to_lowercase());
    let mut text = format!("### {name}: {word}\n\n{}\n\n", escaped(&headline.reason));
    for statement in &statements {
        text += &format!("- {}\n", escaped(statement));
    }
    text += if statements.is_empty() { "" } else { "\n" };
    text += "| | |\n|---|---|\n";
    for (label, value) in numbers(hunt, folder) {
        text += &format!("| {label} | {} |\n", escaped(&value));
    }
    text += "\n";
    if let Some(command) = view::resume_command(hunt, folder) {
        text += &format!("To go on:\n\n{}", code(&command));
    }
    for (number, one) in hunt.finds.iter().enumerate() {
        let details = find(number + 1, one, folder);
        if text.len() + details.len() + REST_BYTES > bytes_max {
            return text + &format!("… and {}.\n\n", format::count(hunt.finds.len() - number, "more find"));
        }
        text += &details;
    }
    text
}

fn numbers(hunt: &Hunt, folder: &Path) -> Vec<(&'static str, String)> {
    let counts = &hunt.counts;
    let time = format!("{} of {}", format::duration(hunt.duration), format::duration(hunt.planned));
    let mut rows = vec![("time", time)];
    rows.extend(view::counted_shards(hunt).map(|shards| ("shards", format!("{shards} counted"))));
    rows.extend((counts.runs() > 0).then(|| ("runs", view::outcomes(hunt))));
    rows.push(("episodes", format::grouped(counts.episodes)));
    rows.extend(view::faults(hunt).map(|text| ("faults", text)));
    rows.extend(view::chores(hunt).map(|text| ("chores", text)));
    rows.extend(view::assertions(hunt).map(|text| ("assertions", text)));
    rows.extend(view::time_spent(hunt).map(|text| ("time spent", text)));
    rows.push(("situations", format!("{} reached", view::situations(hunt))));
    rows.extend(counts.missed().map(|one| ("never reached", one.about.clone())));
    rows.extend(counts.unreachable().map(|(one, why)| ("not possible", format!("{} ({why})", one.about))));
    rows.push(("page", folder.join(HUNT_PAGE).display().to_string()));
    rows.extend(view::explain(hunt).map(|command| ("help", command.to_string())));
    rows
}

fn find(number: usize, find: &Find, folder: &Path) -> String {
    let word = view::of_find(find).word.to_lowercase();
    let (title, frequency) = (escaped(&view::title(find)), view::frequency(find));
    let mut text = format!("**{number}. {word}**: {title}; {frequency}\n\n- {}\n", escaped(&find.reason));
    let mut command = String::new();
    for (label, fact) in view::facts(find, folder) {
        match label {
            "repeat" => command = format!("To repeat it:\n\n{}", code(&fact)),
            _ => text += &format!("- **{label}:** {}\n", escaped(&fact)),
        }
    }
    text + "\n" + &command
}

/// An indented code block cannot be closed by its content.
fn code(command: &str) -> String {
    format!("    {}\n\n", one_line(command))
}
