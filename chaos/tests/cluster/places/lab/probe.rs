//! The probes of a container, which Podman does not send: `grpc.health.v1`, as Kubernetes speaks it.

use serde_json::Value;
use tonic_health::pb::HealthCheckRequest;
use tonic_health::pb::health_check_response::ServingStatus;
use tonic_health::pb::health_client::HealthClient;

use super::raft::endpoint;
use super::{Lab, wait_until_empty};

const PROBES: [&str; 3] = ["startupProbe", "livenessProbe", "readinessProbe"];

impl Lab {
    /// Waits until all probes of a container succeed. `container` is its description for Kubernetes.
    pub(crate) fn wait_until_ready(&self, container: &Value, address: &str) {
        wait_until_empty(|| {
            let failing =
                PROBES.into_iter().filter(|probe| !self.is_serving(address, &container[*probe]["grpc"]));
            failing.map(|probe| format!("the {probe} at {address} fails")).collect()
        });
    }

    fn is_serving(&self, address: &str, probe: &Value) -> bool {
        let port = probe["port"].as_u64().expect("a probe with gRPC has a port");
        let node = endpoint(address, port);
        // Without a name, the whole node is meant.
        let service = probe["service"].as_str().unwrap_or_default().to_owned();
        let status = self.wait_inside(async {
            let mut client = HealthClient::new(node.connect().await.ok()?);
            let response = client.check(HealthCheckRequest { service }).await.ok()?;
            Some(response.into_inner().status())
        });
        status == Some(ServingStatus::Serving)
    }
}
