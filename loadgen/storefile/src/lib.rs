//! Internal: the YAML file that describes a store. Everything here may change with any release, except the format of the file.
//!
//! A [`StoreFile`] is valid, and lives as long as the process: clients, observers and verdicts refer to its texts. [`guarantees`] has
//! what a store promises, by its file or by its manual.

mod adapter;
mod check;
mod claim;
mod facts;
mod file;
pub mod guarantees;
pub mod model;
mod nodes;
mod options;
mod placeholders;
mod schema;
mod secrets;

pub use adapter::Adapter;
pub use claim::Claim;
pub use facts::Port;
pub use file::{FileError, StoreFile};
pub use options::{PassedSetting, Settings, yaml_switch};
pub use placeholders::{ARGUMENTS, NodeValues, Placeholders};
pub use schema::schema;
