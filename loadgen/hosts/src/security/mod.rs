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

/// The algorithms of every TLS connection that this suite makes.
#[expect(deprecated, reason = "the provider with post-quantum algorithms takes minutes to build")]
pub fn provider() -> rustls::crypto::CryptoProvider {
    rustls::crypto::ring::default_provider()
}
