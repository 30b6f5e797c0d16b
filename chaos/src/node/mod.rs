//! The process of a node.

pub(crate) mod child;
pub(crate) mod cleanup_guard;
pub(crate) mod external;
pub(crate) mod files;
pub(crate) mod freezer;

pub use freezer::Freezer;
