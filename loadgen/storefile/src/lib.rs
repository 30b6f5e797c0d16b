//! Internal: the YAML file that describes a store. Everything here may change with any release, except the format of the file.
//!
//! A [`StoreFile`] is valid, and lives as long as the process: clients, observers and verdicts refer to its texts.

mod check;

mod facts;
mod file;
pub mod model;
mod nodes;
mod options;
mod placeholders;
mod schema;
mod secrets;

pub use facts::Port;
pub use file::{FileError, StoreFile};
pub use hosts::{encoding, template};
pub use options::{PassedSetting, Settings, yaml_switch};
pub use placeholders::{ARGUMENTS, NodeValues, Placeholders};
pub use schema::schema;
