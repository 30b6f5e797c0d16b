//! The embedded proxies inside of an agent: the other end of `on_hosts`.

use hosts::sockets::Callers;
use record::with_causes;
use serde_json::Value;
use tonic::Status;

use super::request::handle;
use super::{Embedded, ProxyError};
use crate::agent::Proxies;

/// An empty proxy server for an agent. Its proxies admit only `callers`.
pub fn for_agent(callers: Callers, seed: u64) -> Box<dyn Proxies> {
    Box::new(Embedded::admitting(callers, seed))
}

#[tonic::async_trait]
impl Proxies for Embedded {
    async fn handle(&self, request: Value) -> Result<Value, Status> {
        let request = serde_json::from_value(request).map_err(|error| {
            Status::invalid_argument(format!("the agent cannot read this request: {error}"))
        })?;
        handle(self, request).await.map_err(|error| match error {
            ProxyError::ProxyNotFound { .. } => Status::not_found(error.to_string()),
            error => Status::failed_precondition(with_causes(&error)),
        })
    }

    async fn close(&self) {
        self.shutdown().await;
    }
}
