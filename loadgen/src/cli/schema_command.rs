//! `loadgen schema`: prints the published JSON Schemas.

use clap::Args;

use crate::export::schema::{Document, schema};

#[derive(Debug, Args)]
pub(super) struct SchemaArgs {
    /// Document to describe.
    #[arg(value_enum, default_value = "load")]
    document: Document,
}

pub(super) fn print(args: &SchemaArgs) {
    edges::streams::print(format!("{:#}\n", schema(args.document)));
}
