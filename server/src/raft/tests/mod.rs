//! Tests of the core alone: single situations and thousands of random schedules.

mod checklist;
mod cluster;
mod contradictions;
mod elections;
mod membership;
mod model;
mod paper;
mod purity;
mod random;
mod reads;
mod recovery;
mod reelection;
mod replication;
mod script;
mod snapshots;
mod stale;
mod stall;
mod transfer;
mod violations;
