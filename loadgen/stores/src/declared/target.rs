//! A store file as a target of the load generator: its client under the name of the store, with the means to start a cluster.

use std::sync::Arc;
use std::time::Duration;

use hosts::security::client::Security;
use record::{Nanos, Operation};
use storefile::{StoreFile, model};

use super::{builtin, parts, program, requests};
use crate::builtin::variants;
use crate::call::Call;
use crate::outcome::{Disposition, Obstacle};
use crate::store::{Settings, Topology};
use crate::target::{
    BoxFuture, ClientBreak, ClusterView, FileLaunch, Launch, LeaderService, LockClient, LockOptions,
    Malformed, NodeStatus, RangeClient, RangeOptions, Reply, Sharding, Target, TransactionClient,
    TransactionOptions,
};
use crate::wire::{Carrier, Codec, Interpreter, Login, Method, RpcStatus};

/// The client of a store file, with these settings. Fails if one is unknown or invalid.
pub fn target(file: &'static StoreFile, settings: &Settings) -> Result<Arc<dyn Target>, String> {
    file.remember_secrets(settings);
    let given = parts::checked(file, settings)?;
    let settings = file.settings_with(&given)?;
    let client = match &file.client.builtin {
        Some(name) => builtin::client(file, name, &settings)?,
        None if file.client.requests().is_some() => requests::client(file, &settings),
        // The file has been checked: its client is a program.
        None => program::client(file, &settings),
    };
    Ok(with_client(file, given, client))
}

/// The store of a file with these settings, behind a client that is already made.
pub fn with_client(file: &'static StoreFile, settings: Settings, client: Arc<dyn Target>) -> Arc<dyn Target> {
    Arc::new(Declared {
        file,
        launch: FileLaunch {
            file: file.for_load(),
            settings,
            // Only built-in clients learn from a node whom it follows.
            has_leader: file.client.builtin.is_some()
                && file.shards.is_none()
                && file.operations().contains(&model::Operation::Status)
                && client.launch().is_none_or(|launch| launch.has_leader()),
            reports_software: false,
        },
        client,
    })
}

#[derive(Debug)]
struct Declared {
    file: &'static StoreFile,
    launch: FileLaunch,
    client: Arc<dyn Target>,
}

impl Target for Declared {
    fn scheme(&self) -> &'static str {
        &self.file.name
    }

    fn with_settings(&self, settings: &Settings) -> Result<Arc<dyn Target>, String> {
        target(self.file, settings)
    }

    fn launch(&self) -> Option<Box<dyn Launch>> {
        Some(Box::new(self.launch.clone()))
    }

    fn supports(&self, operation: Operation) -> bool {
        let is_declared = match operation {
            Operation::Cas => self.can_swap() || self.can_create(),
            Operation::Delete => self.file.operations().contains(&model::Operation::Delete),
            _ => true,
        };
        is_declared && self.client.supports(operation)
    }

    fn can_create(&self) -> bool {
        self.file.operations().contains(&model::Operation::Create)
    }

    fn can_swap(&self) -> bool {
        self.file.operations().contains(&model::Operation::Cas)
    }

    fn has_shards(&self) -> bool {
        self.file.shards.is_some()
    }

    fn for_cluster(&self, cluster: &ClusterView) -> Option<Arc<dyn Target>> {
        if !cluster.kept.is_empty() {
            let (mut cluster, mut settings) = (cluster.clone(), self.launch.settings.clone());
            settings.append(&mut cluster.kept);
            let target = target(self.file, &settings).expect("the set-up has checked what it has kept");
            return target.for_cluster(&cluster).or(Some(target));
        }
        Some(Arc::new(Declared {
            file: self.file,
            launch: self.launch.clone(),
            client: self.client.for_cluster(cluster)?,
        }))
    }

    fn start_client(&self, timeout: Duration) -> BoxFuture<'_, Result<(), String>> {
        self.client.start_client(timeout)
    }

    fn named_leader(&self) -> Option<&str> {
        self.client.named_leader()
    }

    fn find_leader_service<'a>(
        &'a self,
        addresses: &'a [String],
        security: &'a Security,
    ) -> BoxFuture<'a, Result<LeaderService, String>> {
        Box::pin(async move {
            let found = self.client.find_leader_service(addresses, security).await?;
            Ok(found.within(|client| Declared { file: self.file, launch: self.launch.clone(), client }))
        })
    }

    fn restart_client(&self) -> BoxFuture<'_, bool> {
        self.client.restart_client()
    }

    fn client_breaks(&self) -> Vec<ClientBreak> {
        self.client.client_breaks()
    }

    fn client_processes(&self) -> Vec<u32> {
        self.client.client_processes()
    }

    fn client_cpu(&self) -> Nanos {
        self.client.client_cpu()
    }

    fn carrier(&self, address: &str) -> Option<Arc<dyn Carrier>> {
        self.client.carrier(address)
    }

    fn interpreter(&self) -> Option<Arc<dyn Interpreter>> {
        self.client.interpreter()
    }

    fn locks(&self, address: &str, options: &LockOptions) -> Option<Box<dyn LockClient>> {
        self.client.locks(address, options)
    }

    fn ranges(&self, address: &str, options: &RangeOptions) -> Option<Box<dyn RangeClient>> {
        self.client.ranges(address, options)
    }

    fn transactions(
        &self,
        address: &str,
        options: &TransactionOptions,
    ) -> Option<Box<dyn TransactionClient>> {
        self.client.transactions(address, options)
    }

    fn codec(&self, credential: Option<&str>) -> Option<Box<dyn Codec>> {
        self.client.codec(credential)
    }

    fn asks_for_tls(&self) -> bool {
        self.client.asks_for_tls()
    }

    fn method(&self, call: &Call) -> Method {
        self.client.method(call)
    }

    fn encode(&self, call: &Call, body: &mut Vec<u8>) {
        self.client.encode(call, body);
    }

    fn encode_serializable(&self, call: &Call, body: &mut Vec<u8>) {
        self.client.encode_serializable(call, body);
    }

    fn answer<'a>(&self, call: &Call, body: &'a [u8]) -> Result<Reply<'a>, Malformed> {
        self.client.answer(call, body)
    }

    fn disposition(&self, status: &RpcStatus) -> Disposition {
        self.client.disposition(status)
    }

    fn obstacle(&self, status: &RpcStatus) -> Obstacle {
        self.client.obstacle(status)
    }

    fn leader_hint<'a>(&self, status: &'a RpcStatus) -> (Option<&'a str>, Option<&'a str>) {
        self.client.leader_hint(status)
    }

    fn gives_leader_hints(&self) -> bool {
        self.client.gives_leader_hints()
    }

    fn sharding(&self) -> Option<&dyn Sharding> {
        self.client.sharding()
    }

    fn probe(&self) -> Method {
        self.client.probe()
    }

    fn encode_probe(&self, body: &mut Vec<u8>) {
        self.client.encode_probe(body);
    }

    fn probed(&self, body: &[u8]) -> Result<NodeStatus, Malformed> {
        self.client.probed(body)
    }

    fn incarnation(&self, body: &[u8]) -> Option<String> {
        self.client.incarnation(body)
    }

    fn credential(&self, token: &str) -> (&'static str, String) {
        self.client.credential(token)
    }

    fn login(&self) -> Option<&'static Login> {
        self.client.login()
    }

    fn credential_errors(&self) -> &'static [&'static str] {
        self.client.credential_errors()
    }

    fn only_leaders_write(&self) -> bool {
        self.client.only_leaders_write() || variants::topology(self.file) == Some(Topology::SinglePrimary)
    }

    fn overlooks_closes(&self) -> bool {
        self.client.overlooks_closes()
    }
}
