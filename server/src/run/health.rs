//! `grpc.health.v1`: the process is serving as soon as it runs, the key-value service while a leader is known. Neither
//! is once the node is stopping. `List` is unimplemented, because tonic-health does not have it.

use std::pin::Pin;

use proto::raft::key_value_service_server::SERVICE_NAME;
use tokio::sync::watch;
use tokio_stream::{Stream, StreamExt as _};
use tonic::{Code, Request, Response, Status};
use tonic_health::ServingStatus;
use tonic_health::pb::health_check_response::ServingStatus as ReportedStatus;
use tonic_health::pb::health_server::{Health, HealthServer};
use tonic_health::pb::{HealthCheckRequest, HealthCheckResponse};
use tonic_health::server::{HealthReporter, HealthService};

/// The service that clients check before they send requests.
const KEY_VALUES: &str = SERVICE_NAME;

/// The health service, and the publisher that updates it.
pub(super) fn service() -> (HealthPublisher, HealthServer<impl Health>) {
    let reporter = HealthReporter::new();
    let service = HealthService::from_health_reporter(reporter.clone());
    (HealthPublisher(reporter), HealthServer::new(HealthEndpoint(service)))
}

/// Publishes the health of a node.
#[derive(Clone)]
pub(super) struct HealthPublisher(HealthReporter);

impl HealthPublisher {
    /// Publishes whether a leader is known.
    pub(super) async fn publish(self, mut leader_known: watch::Receiver<bool>) {
        loop {
            let status = if *leader_known.borrow_and_update() {
                ServingStatus::Serving
            } else {
                ServingStatus::NotServing
            };
            self.0.set_service_status(KEY_VALUES, status).await;
            if leader_known.changed().await.is_err() {
                return;
            }
        }
    }

    /// Reports all services as not serving, because the node is stopping.
    pub(super) async fn stop(&self) {
        for service in ["", KEY_VALUES] {
            self.0.set_service_status(service, ServingStatus::NotServing).await;
        }
    }

    /// Ends the streams of watching clients.
    pub(super) async fn end_watches(mut self) {
        for service in ["", KEY_VALUES] {
            self.0.clear_service_status(service).await;
        }
    }
}

struct HealthEndpoint(HealthService);

type Changes = Pin<Box<dyn Stream<Item = Result<HealthCheckResponse, Status>> + Send>>;

#[tonic::async_trait]
impl Health for HealthEndpoint {
    async fn check(
        &self,
        request: Request<HealthCheckRequest>,
    ) -> Result<Response<HealthCheckResponse>, Status> {
        self.0.check(request).await
    }

    type WatchStream = Changes;

    /// Watching an unknown service reports `SERVICE_UNKNOWN` and keeps the stream open, as the protocol demands. An
    /// error would only make clients retry.
    async fn watch(
        &self,
        request: Request<HealthCheckRequest>,
    ) -> Result<Response<Self::WatchStream>, Status> {
        let watched = self.0.watch(request).await;
        if watched.as_ref().is_err_and(|error| error.code() == Code::NotFound) {
            let unknown = HealthCheckResponse { status: ReportedStatus::ServiceUnknown.into() };
            let node = self.0.watch(Request::new(HealthCheckRequest::default())).await?;
            let until_the_end = node.into_inner().filter(|_| false);
            let changes = tokio_stream::once(Ok(unknown)).chain(until_the_end);
            return Ok(Response::new(Box::pin(changes)));
        }
        Ok(watched?.map(|changes| Box::pin(changes) as Changes))
    }
}
