//! Detects an agent of another version, whose requests and results may mean something else.
//!
//! `chaos` copies or mounts itself, so this only happens if its file is replaced meanwhile, or if a host starts another one.

use tonic::Response;
use tonic::metadata::MetadataValue;

const KEY: &str = "chaos-version";
const OWN: &str = env!("CARGO_PKG_VERSION");
/// The version of agents that do not state theirs.
const UNSTATED: &str = "0.1.0";

/// An agent's response, which states its version.
pub(crate) fn with_version<T>(message: T) -> Response<T> {
    let mut response = Response::new(message);
    response.metadata_mut().insert(KEY, MetadataValue::from_static(OWN));
    response
}

/// Fails unless the response comes from an agent of this version.
pub(super) fn check<T>(response: &Response<T>) -> Result<(), String> {
    let stated = response.metadata().get(KEY);
    match stated.map_or(UNSTATED, |version| version.to_str().unwrap_or("unknown")) {
        OWN => Ok(()),
        other => {
            Err(format!("its agent has version {other}, but this program has {OWN}: use the same version"))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_agent_of_another_version_is_refused_with_both_versions() {
        let refusal = |other: &str| {
            Err(format!("its agent has version {other}, but this program has {OWN}: use the same version"))
        };
        let mut response = with_version(());
        assert_eq!(check(&response), Ok(()));
        response.metadata_mut().insert(KEY, MetadataValue::from_static("9.0.0"));
        assert_eq!(check(&response), refusal("9.0.0"));
        assert_eq!(check(&Response::new(())), refusal("0.1.0"));
    }
}
