//! The option `--evidence`.

use clap::Args;
use clap::builder::{PossibleValuesParser, TypedValueParser};
use record::EvidenceLevel;

#[derive(Debug, Clone, Copy, Default, Args)]
pub(super) struct EvidenceArgs {
    /// What the verdict may rest on [default: all, or the level of a recorded run].
    ///
    /// `history`: the values that clients saw. `service`: also whether nodes crash and whether they serve in time, which every store
    /// shows. `all`: also indexes in responses, samples of nodes, and the state of simulated nodes.
    #[arg(long = "evidence", id = "evidence", value_name = "LEVEL", value_parser = parser())]
    pub(super) level: Option<EvidenceLevel>,
}

pub(super) fn parser() -> impl TypedValueParser<Value = EvidenceLevel> {
    let names = PossibleValuesParser::new(EvidenceLevel::LEVELS.map(EvidenceLevel::as_str));
    names.map(|name| EvidenceLevel::parse(&name).expect("only the names of levels are possible"))
}
