//! gRPC as the transport of a store file's requests.
//!
//! A request is bound to its types once (`binding`). After that, fields are written straight into the message and read straight from
//! the answer (`message`). An operation of one call is interpreted where its answer arrives; only one of several calls takes a task.

mod binding;
mod draft;
mod message;
#[cfg(test)]
mod tests;
mod types;

use std::collections::BTreeMap;
use std::io;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, OnceLock, PoisonError};
use std::time::{Duration, Instant};

use rustls::pki_types::ServerName;
use storefile::model::{Exchange, Operation, Purpose};
use storefile::{Placeholders, StoreFile};
use tonic::Code;

use super::conversation::{Conversation, Interpretation};
use super::response::Response;
use super::{NO_REQUEST, SendError, Shared, Step, Subject, Values};
use crate::declared::answer::NodeReport;
use crate::store::Settings;
use crate::wire::{Answer, CallError, CallId, Connection, Interpreter, Options, Reply, Request, Security};
use binding::{Binding, Bound};
pub use draft::{draft_of_file, draft_of_node};
pub(super) use message::{AnswerType, Message};
use types::{Types, TypesError};

/// The time for a node to describe its services before a load.
const REFLECTION_TIMEOUT: Duration = Duration::from_secs(5);

/// Whether a status says no more than that the time of a call is up.
pub(super) fn is_timeout(code: Code) -> bool {
    matches!(code, Code::Cancelled | Code::DeadlineExceeded)
}

/// What a client has learnt for its calls.
#[derive(Debug, Default)]
pub(super) struct Calls {
    /// For each of [`Operation::ALL`].
    bindings: [OnceLock<Binding>; Operation::ALL.len()],
    /// The security of the connections so far, by address.
    contacts: Mutex<BTreeMap<String, Security>>,
}

impl Shared {
    fn binding(&self, purpose: Purpose) -> &OnceLock<Binding> {
        let position = Operation::ALL.iter().position(|one| purpose == Purpose::Operation(*one));
        &self.calls.bindings[position.expect("a client only converses about its operations")]
    }

    /// Ends a conversation, for the target.
    fn finish(
        &self,
        subject: &Subject,
        conversation: &Conversation,
        interpretation: Interpretation,
    ) -> Result<Answer, CallError> {
        let result = self.result(subject, conversation, interpretation);
        result.map(Answer::of).map_err(|status| CallError::Status(Box::new(status)))
    }

    /// Makes the calls of any conversation, and binds it first if need be.
    async fn converse(
        &self,
        wire: &Connection,
        subject: &Subject,
        mut conversation: Conversation,
        limit: Duration,
    ) -> Result<Answer, CallError> {
        let (cell, values) = (self.binding(conversation.purpose), |name: &str| self.value(subject, name));
        let binding = match cell.get() {
            Some(binding) => binding,
            None => match bind(self.placeholders.file, &conversation, wire, &values, limit).await {
                Ok(binding) => cell.get_or_init(|| binding),
                // The node responds, and `check_calls` names the mistake.
                Err(TypesError::File(_)) if !matches!(subject, Subject::Call(_)) => {
                    return Ok(Answer::of(NodeReport::default().encode()));
                }
                Err(error) => return Err(CallError::not_sent(&error.to_string())),
            },
        };
        let interpretation = converse(binding, &mut conversation, wire, &values, limit, None).await?;
        self.finish(subject, &conversation, interpretation)
    }

    /// Binds the calls of the file before a load. If no node describes its types, the load says that none responds.
    pub(super) async fn check_calls(&self) -> Result<(), String> {
        let file = self.placeholders.file;
        tls(file, "", Security::default())?;
        let values = |name: &str| self.placeholders.value(0, name);
        // Reflection only describes the port at which it is asked.
        for port in 0..file.ports.len() {
            let port_of =
                |exchange: &Exchange| exchange.port.as_ref().and_then(|name| file.port_number(name));
            let calls = Vec::from_iter(
                all_calls(file).filter(|(_, exchange)| port_of(exchange).unwrap_or(0) == port),
            );
            let exchanges = Vec::from_iter(calls.iter().map(|(_, exchange)| *exchange));
            let Some(types) = self.types_at(port, &exchanges, &values).await? else { continue };
            for (purpose, exchange) in calls {
                let binding = Binding::new(file, purpose, exchange, &types, &values)?;
                if purpose != Purpose::Start {
                    self.binding(purpose).get_or_init(|| binding);
                }
            }
            if port == 0 {
                binding::check_shared_rules(file, &types)?;
            }
        }
        Ok(())
    }

    /// The types for these calls, from the first node that responds at this port.
    async fn types_at(
        &self,
        port: usize,
        exchanges: &[&Exchange],
        values: Values<'_>,
    ) -> Result<Option<Types>, String> {
        let file = self.placeholders.file;
        for (number, node) in self.nodes.iter().enumerate() {
            let address = if port == 0 { Some(&node.endpoint) } else { node.addresses.get(port) };
            let Some(address) = address.filter(|_| !exchanges.is_empty() && file.takes_clients(number))
            else {
                continue;
            };
            let known =
                self.calls.contacts.lock().unwrap_or_else(PoisonError::into_inner).get(address).cloned();
            let wire = connect(address, tls(file, address, known.unwrap_or_default())?, REFLECTION_TIMEOUT);
            match Types::of(file, exchanges, &wire, values, REFLECTION_TIMEOUT).await {
                Ok(types) => return Ok(Some(types)),
                Err(TypesError::File(mistake)) => return Err(mistake),
                Err(TypesError::Node(_)) => {}
            }
        }
        Ok(None)
    }
}

impl Interpreter for Shared {
    fn security(&self, address: &str, given: Security) -> Security {
        // `check_calls` reports files that cannot be read, before any operation.
        let security = tls(self.placeholders.file, address, given.clone()).unwrap_or(given);
        let mut contacts = self.calls.contacts.lock().unwrap_or_else(PoisonError::into_inner);
        contacts.insert(address.to_owned(), security.clone());
        security
    }

    fn start(
        self: Arc<Self>,
        wire: &Connection,
        request: Request,
        timeout: Duration,
        reply: Reply,
    ) -> CallId {
        let Some((subject, mut conversation)) = self.begin(request, wire.address()) else {
            return CallId::spawned(async { Err(CallError::not_sent(NO_REQUEST)) }, reply);
        };
        let only = self.binding(conversation.purpose).get().and_then(Binding::only_call);
        let encoded = only
            .and_then(|bound| Some((bound.method, bound.encode(&|name| self.value(&subject, name)).ok()?)));
        let Some((method, message)) = encoded else {
            let wire = wire.clone();
            let calls = async move { self.converse(&wire, &subject, conversation, timeout).await };
            return CallId::spawned(calls, reply);
        };
        let interpret = move |result, at| {
            let binding = self.binding(conversation.purpose).get().expect("it was bound before the call");
            let result = response(binding.of(conversation.exchange), result).and_then(|response| {
                let ended = interpret(&mut conversation, &response, &|name| self.value(&subject, name));
                self.finish(&subject, &conversation, ended.expect("no other request can follow"))
            });
            reply.send(result, at);
        };
        wire.start(
            method,
            Some(timeout),
            |out| out.extend_from_slice(&message),
            Reply::Function(Box::new(interpret)),
        )
    }
}

/// The result of a call as a response, unless the node has given none.
fn response(bound: &Bound, result: Result<Answer, CallError>) -> Result<Response, CallError> {
    match result {
        Ok(answer) => Ok(Response::of_message(Arc::clone(&bound.output), answer.into_body())),
        Err(CallError::Status(status)) => Ok(Response::of_error(*status)),
        Err(error) => Err(error),
    }
}

/// Like [`Conversation::interpret`]. A timeout that no rule names keeps its code, and is not held against the rules.
fn interpret(
    conversation: &mut Conversation,
    response: &Response,
    values: Values<'_>,
) -> Option<Interpretation> {
    let mut interpretation = conversation.interpret(response, values)?;
    if let (None, Err(error)) = (interpretation.rule, &mut interpretation.result)
        && is_timeout(response.grpc_code())
    {
        (error.code, error.message) = (response.status.into(), response.text().into_owned());
    }
    Some(interpretation)
}

/// Makes the calls of a conversation. With `steps`, they are kept there to be shown.
async fn converse(
    binding: &Binding,
    conversation: &mut Conversation,
    wire: &Connection,
    values: Values<'_>,
    limit: Duration,
    mut steps: Option<&mut Vec<Step>>,
) -> Result<Interpretation, CallError> {
    let (began, mut left, mut is_first) = (Instant::now(), limit, true);
    loop {
        // An earlier call may have changed something.
        let unsent =
            move |reason: &str| if is_first { CallError::not_sent(reason) } else { CallError::lost(reason) };
        let bound = binding.of(conversation.exchange);
        let message = bound.encode(&|name| conversation.value(name, values)).map_err(|why| unsent(&why))?;
        if let Some(steps) = &mut steps {
            steps.push(Step { request: bound.shown(&message), response: String::new(), body: String::new() });
        }
        let result = wire.call(bound.method, Some(left), |out| out.extend_from_slice(&message)).await;
        let response = response(bound, result).map_err(|error| match error {
            CallError::NotSent { reason } => unsent(&reason),
            error => error,
        })?;
        if let Some(step) = steps.as_mut().and_then(|steps| steps.last_mut()) {
            (step.response, step.body) = (response.shown(), response.text().into_owned());
        }
        if let Some(interpretation) = interpret(conversation, &response, values) {
            return Ok(interpretation);
        }
        (left, is_first) = (limit.saturating_sub(began.elapsed()), false);
    }
}

async fn bind(
    file: &'static StoreFile,
    conversation: &Conversation,
    wire: &Connection,
    values: Values<'_>,
    limit: Duration,
) -> Result<Binding, TypesError> {
    let types = Types::of(file, &[conversation.exchange], wire, values, limit).await?;
    Binding::new(file, conversation.purpose, conversation.exchange, &types, values).map_err(TypesError::File)
}

/// [`send`](super::send()) for gRPC.
pub(super) async fn send(
    file: &'static StoreFile,
    conversation: &mut Conversation,
    address: &str,
    values: Values<'_>,
    limit: Duration,
    steps: &mut Vec<Step>,
) -> Result<Interpretation, SendError> {
    let wire = connect(address, tls(file, address, Security::default()).map_err(SendError::File)?, limit);
    let binding = bind(file, conversation, &wire, values, limit).await.map_err(|error| match error {
        TypesError::File(mistake) => SendError::File(mistake),
        TypesError::Node(reason) => SendError::Connect(io::Error::other(reason)),
    })?;
    // A value that does not fit its field is a mistake of the file, and no trouble with the connection.
    binding
        .of(conversation.exchange)
        .encode(&|name| conversation.value(name, values))
        .map_err(SendError::File)?;
    converse(&binding, conversation, &wire, values, limit, Some(steps)).await.map_err(|error| match error {
        CallError::NotSent { reason } => SendError::Connect(io::Error::other(reason)),
        CallError::Lost { reason } => SendError::Lost(io::Error::other(reason)),
        error => SendError::Protocol(error.to_string()),
    })
}

fn connect(address: &str, security: Security, limit: Duration) -> Connection {
    Connection::secured(
        address,
        Options { connect_timeout: limit, keep_alive: limit, waiting_max: 1 },
        security,
    )
}

/// Adds the TLS of the file, unless the user has given one.
fn tls(file: &StoreFile, address: &str, given: Security) -> Result<Security, String> {
    let tls = file.client.grpc.as_ref().and_then(|grpc| grpc.tls.as_ref());
    let Some(tls) = tls.filter(|_| given.tls.is_none()) else {
        return Ok(given);
    };
    let wrong = |error: &dyn std::fmt::Display| format!("`tls` ({}): {error}", file.cite(tls.location()));
    let path = |name: &String| file.here().join(types::from_here(name));
    let identity = tls.cert.as_ref().map(path).zip(tls.key.as_ref().map(path));
    let identity = identity.as_ref().map(|(cert, key)| (cert.as_path(), key.as_path()));
    let security = given.with_tls(&path(&tls.ca), identity).map_err(|error| wrong(&error))?;
    let Some(name) = &tls.server_name else {
        return Ok(security);
    };
    Ok(security.with_server_name(address, ServerName::try_from(name.clone()).map_err(|error| wrong(&error))?))
}

/// The first call of each conversation of a file.
fn all_calls(file: &'static StoreFile) -> impl Iterator<Item = (Purpose, &'static Exchange)> {
    let of_client = Operation::ALL.into_iter().filter_map(|operation| {
        Some((Purpose::Operation(operation), &file.client.grpc.as_ref()?.exchange(operation)?.value))
    });
    let others = file.all_ready().flat_map(|ready| &ready.grpc);
    let others = others.chain(file.setup.iter().flat_map(|setup| setup.requests()));
    let others = others.chain(file.operator_requests().flat_map(|request| &request.grpc));
    of_client
        .chain(others.filter(|exchange| exchange.is_grpc()).map(|exchange| (Purpose::Start, &exchange.value)))
}

/// Finds the mistakes that need no node: in the certificates, and in the calls if `.proto` files have their types.
pub(crate) fn check_files(file: &'static StoreFile, settings: &Settings) -> Result<(), String> {
    tls(file, "", Security::default())?;
    if !types::has_files(file) {
        return Ok(());
    }
    let (types, placeholders) = (Types::of_store(file)?, Placeholders::without_nodes(file, settings));
    for (purpose, exchange) in all_calls(file) {
        Binding::new(file, purpose, exchange, &types, &|name| placeholders.value(0, name))?;
    }
    binding::check_shared_rules(file, &types)
}

/// The `.proto` files of a store file with their imports, and its certificates, by their paths from its directory.
pub fn referenced_files(file: &StoreFile) -> Vec<PathBuf> {
    let tls = file.client.grpc.iter().flat_map(|grpc| &grpc.tls);
    let certificates = tls.flat_map(|tls| [&tls.ca].into_iter().chain(&tls.cert).chain(&tls.key));
    let protos = Types::of_store(file).map(|types| types.paths).unwrap_or_default();
    protos.into_iter().chain(certificates.map(|name| types::from_here(name).to_owned())).collect()
}
