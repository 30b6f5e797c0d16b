//! Finds the commands that the manuals show for a program.

use std::fs;
use std::io;
use std::path::Path;

/// The arguments of each command of `program` in a block of a manual, up to a `--` or an operator of the shell.
pub(super) fn commands_of(program: &str) -> io::Result<Vec<Vec<String>>> {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
    let mut pages = vec![fs::read_to_string(root.join("README.md"))?];
    for directory in [".github", "chaos", "loadgen", "proto", "reports", "server"] {
        read_pages(&root.join(directory), &mut pages)?;
    }
    let mut commands = Vec::new();
    for page in pages {
        let page = page.replace("\\\n", " ");
        let blocks = page.split("```").skip(1).step_by(2);
        let blocks = blocks.filter_map(|block| block.split_once('\n'));
        let of_shell = blocks.filter(|(language, _)| matches!(*language, "" | "sh" | "console"));
        commands
            .extend(of_shell.flat_map(|(_, text)| text.lines().filter_map(|line| arguments(line, program))));
    }
    Ok(commands)
}

fn read_pages(directory: &Path, pages: &mut Vec<String>) -> io::Result<()> {
    for entry in fs::read_dir(directory)? {
        let entry = entry?;
        let path = entry.path();
        if entry.file_type()?.is_dir() && entry.file_name() != "target" {
            read_pages(&path, pages)?;
        } else if path.extension().is_some_and(|extension| extension == "md") {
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
