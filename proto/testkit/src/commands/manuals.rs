//! Finds the commands that the manuals show for a program.

use std::fs;
use std::io;
use std::path::Path;

use crate::Block;

/// The arguments of each command of `program` in a block of a manual, up to a `--` or an operator of the shell. The files that the manuals
/// have their reader save go to `folder`, because some commands read them while they are parsed.
///
/// `console` blocks are left to `chaos/tests/cluster/manual.rs`, which runs them.
pub(super) fn commands_of(program: &str, folder: &Path) -> io::Result<Vec<Vec<String>>> {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
    let mut pages = vec![fs::read_to_string(root.join("README.md"))?];
    for directory in [".github", "chaos/docs"] {
        read_pages(&root.join(directory), &mut pages)?;
    }
    // Two pages may have a file of the same name.
    pages.sort();
    let mut commands = Vec::new();
    for block in pages.iter().flat_map(|page| Block::all_of(page)) {
        block.save_if_named(folder)?;
        if matches!(block.language.as_str(), "" | "sh") {
            commands
                .extend(block.text.replace("\\\n", " ").lines().filter_map(|line| arguments(line, program)));
        }
    }
    Ok(commands)
}

fn read_pages(directory: &Path, pages: &mut Vec<String>) -> io::Result<()> {
    for entry in fs::read_dir(directory)? {
        let path = entry?.path();
        if path.extension().is_some_and(|extension| extension == "md") {
            pages.push(fs::read_to_string(path)?);
        }
    }
    Ok(())
}

fn arguments(line: &str, program: &str) -> Option<Vec<String>> {
    let words = shlex::split(line)?.into_iter();
    // A prompt and variables may precede the program.
    let mut words = words.skip_while(|word| word == "$" || word.contains('='));
    let is_argument = |word: &String| word != "--" && !word.starts_with(['|', '&', '<', '>']);
    (words.next()? == program).then(|| words.take_while(is_argument).collect())
}
