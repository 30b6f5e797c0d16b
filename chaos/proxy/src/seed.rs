//! Seeds for the randomness of toxics.

use rand::SeedableRng as _;
use rand_chacha::ChaCha8Rng;

use super::stage::InstalledToxic;

/// Seeds the randomness of one connection: the same seed, proxy, connection number and toxic always give the same
/// numbers.
#[derive(Debug, Clone, Copy)]
pub(super) struct ConnectionSeed {
    pub(super) seed: u64,
    pub(super) proxy: u64,
    pub(super) connection: u64,
}

impl ConnectionSeed {
    pub(super) fn rng(&self, installed: &InstalledToxic) -> ChaCha8Rng {
        let toxic = fnv1a(
            installed
                .toxic
                .name
                .bytes()
                .chain([installed.toxic.stream as u8])
                .chain(installed.revision.to_le_bytes()),
        );
        let mut seed = [0; 32];
        for (word, bytes) in
            [self.seed, self.proxy, self.connection, toxic].into_iter().zip(seed.as_chunks_mut::<8>().0)
        {
            bytes.copy_from_slice(&word.to_le_bytes());
        }
        ChaCha8Rng::from_seed(seed)
    }
}

/// The Fowler–Noll–Vo hash, which turns a name into part of a seed. It is the same on every platform.
pub(super) fn fnv1a(bytes: impl IntoIterator<Item = u8>) -> u64 {
    bytes
        .into_iter()
        .fold(0xcbf2_9ce4_8422_2325, |hash, byte| (hash ^ u64::from(byte)).wrapping_mul(0x0100_0000_01b3))
}
