//! TLS certificates and tokens for connections to nodes.

mod certificate;
mod chain;
pub mod client;
mod secret;
mod token;
mod trust;
pub mod wire;

pub use secret::{MASK, Secret, split_login};
pub use token::{Renewal, Token};
pub use trust::{SYSTEM, Verify};
