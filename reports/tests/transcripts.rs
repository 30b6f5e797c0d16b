//! What the program says. The files are in `transcripts`.

use tempfile::TempDir;

use crate::several::two_sides;

testkit::transcripts!("reports" with sides: commands, compare, endings, export, lists, packed, site);

fn sides() -> (TempDir, [(&'static str, String); 1]) {
    let sides = two_sides(false);
    let variables = [("SIDES", sides.path().display().to_string())];
    (sides, variables)
}
