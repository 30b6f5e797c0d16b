//! The command line of `chaos`.

pub use harness::cli::main;
