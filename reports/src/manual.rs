//! Shell completions and manual pages, both generated from the `clap` definition.

use std::io;
use std::path::PathBuf;

use clap::{Args, Command, Subcommand};
use clap_complete::Shell;

/// Subcommands that every program of the project has.
#[derive(Debug, Subcommand)]
pub enum Manual {
    /// Print the completions for a shell: `source <(PROGRAM completions bash)`.
    Completions {
        /// Shell to generate for.
        shell: Shell,
    },
    /// Write manual pages, one per command.
    Man(ManArgs),
}

/// Arguments of `man`.
#[derive(Debug, Args)]
pub struct ManArgs {
    /// Output folder; `man -l FOLDER/PROGRAM.1` shows a page.
    folder: PathBuf,
}

impl Manual {
    /// Prints the completions or writes the pages for `command`.
    pub fn write(&self, mut command: Command) -> io::Result<()> {
        match self {
            Manual::Completions { shell } => {
                let name = command.get_name().to_owned();
                let mut text = Vec::new();
                clap_complete::generate(*shell, &mut command, name, &mut text);
                edges::streams::write(&text)
            }
            Manual::Man(ManArgs { folder }) => {
                let created = std::fs::create_dir_all(folder);
                let written = created.and_then(|()| clap_mangen::generate_to(command, folder));
                written.map_err(|error| {
                    io::Error::new(error.kind(), format!("cannot write to {}: {error}", folder.display()))
                })
            }
        }
    }
}
