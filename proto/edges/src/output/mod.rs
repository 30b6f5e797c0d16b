//! Files and directories that commands write.
//!
//! | a path that names | is |
//! |---|---|
//! | a regular file, or nothing yet | replaced atomically, with the same permissions, even if the machine crashes |
//! | a symbolic link | followed; the link stays |
//! | a pipe or a device | written into, as a shell does with `>` |
//! | `-` or `/dev/stdout` | standard output, which then [carries nothing else](crate::streams) |
//! | `/dev/stderr` or `/dev/fd/N` | appended to, because the shell has opened it already |
//!
//! A command checks its [`Destination`]s and [directories](check_directory) before it starts anything.

mod destination;
mod file;
mod staged;
#[cfg(test)]
mod tests;
mod unfinished;

pub use destination::{Destination, check_directory};
pub use file::OutputFile;
pub use staged::StagedFile;
