//! The environment variables that steer random tests.

use std::env::{self, VarError};

const SEED: &str = "WHITEWATER_SEED";
const ROUNDS: &str = "WHITEWATER_ROUNDS";

/// The seed of a test that must pass with every seed: `WHITEWATER_SEED`, or a new one in each run. It is printed.
pub fn seed() -> u64 {
    // 32 bits, so that a test can increment the seed without overflow.
    seed_or(getrandom::u32().expect("the kernel provides random numbers").into())
}

/// The seed of a statistical test, which fails with a few seeds by design: `WHITEWATER_SEED`, or `usual`. It is printed.
pub fn seed_or(usual: u64) -> u64 {
    let seed = number(SEED, env::var(SEED)).unwrap_or(usual);
    println!("{SEED}={seed}");
    seed
}

/// The configuration of a property test, whose cases follow from [`seed`].
#[cfg(feature = "properties")]
pub fn properties(cases: u32) -> proptest::test_runner::Config {
    use proptest::test_runner::{Config, RngSeed};
    Config {
        cases,
        rng_seed: RngSeed::Fixed(seed()),
        // The seed repeats a failure; no file is needed.
        failure_persistence: None,
        ..Config::default()
    }
}

/// How many rounds a test runs: `WHITEWATER_ROUNDS`, or `usual`.
pub fn rounds(usual: u64) -> u64 {
    number(ROUNDS, env::var(ROUNDS)).unwrap_or(usual)
}

/// Panics if the variable is set to something else than a number: the test would not be the one that was asked for.
fn number(name: &str, value: Result<String, VarError>) -> Option<u64> {
    let text = match value {
        Ok(text) => text,
        Err(VarError::NotPresent) => return None,
        Err(VarError::NotUnicode(text)) => text.to_string_lossy().into_owned(),
    };
    let number = text.parse();
    Some(number.unwrap_or_else(|_| panic!("{name} must be a whole number, such as 7, not `{text}`")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_variable_is_a_number_or_absent() {
        assert_eq!(number(SEED, Ok("7".to_owned())), Some(7));
        assert_eq!(number(SEED, Err(VarError::NotPresent)), None);
    }

    #[test]
    #[should_panic(expected = "WHITEWATER_SEED must be a whole number, such as 7, not `0x7`")]
    fn anything_else_is_refused() {
        number(SEED, Ok("0x7".to_owned()));
    }
}
