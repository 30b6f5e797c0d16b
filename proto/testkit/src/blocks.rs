//! The blocks of code on a page of the manual.

use std::path::{Component, Path};
use std::{fs, io};

/// A fenced block of Markdown.
#[derive(Debug)]
pub struct Block {
    /// What follows the opening fence; empty if the block has no language.
    pub language: String,
    /// Its lines, without the indentation of the fence.
    pub text: String,
}

impl Block {
    /// The blocks of a page, in their order.
    pub fn all_of(page: &str) -> Vec<Block> {
        let (mut lines, mut blocks) = (page.lines(), Vec::new());
        while let Some(line) = lines.next() {
            let Some((indent, language)) = line.split_once("```") else { continue };
            if indent.trim().is_empty() {
                let inside = lines.by_ref().take_while(|line| line.trim() != "```");
                let text = inside.flat_map(|line| [line.strip_prefix(indent).unwrap_or(line), "\n"]);
                blocks.push(Block { language: language.to_owned(), text: text.collect() });
            }
        }
        blocks
    }

    /// Saves the block in a folder, as the reader does, if its first line is a comment with nothing but the name of a file.
    pub fn save_if_named(&self, folder: &Path) -> io::Result<()> {
        let words = Vec::from_iter(self.text.lines().take(1).flat_map(str::split_whitespace));
        let ["#" | "//", name] = words[..] else { return Ok(()) };
        let name = Path::new(name);
        if !name.components().all(|part| matches!(part, Component::Normal(_))) {
            return Ok(());
        }
        let file = folder.join(name);
        fs::create_dir_all(file.parent().unwrap_or(folder))?;
        fs::write(file, &self.text)
    }
}
