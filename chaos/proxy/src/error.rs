//! Errors of the fault proxies.

use std::io;

use hosts::place::AgentError;

/// Why a call to a fault proxy failed.
///
/// After an error from a call that changes something, assume that the change is *not* in force.
#[derive(Debug, thiserror::Error)]
pub enum ProxyError {
    /// No proxy has that name.
    #[error("there is no proxy named `{proxy}`")]
    ProxyNotFound {
        /// The requested name.
        proxy: String,
    },
    /// Another proxy has that name.
    #[error(
        "a proxy named `{proxy}` already exists; if a killed run left it behind, delete it with `chaos heal` and that run's folder"
    )]
    ProxyExists {
        /// The name that is taken.
        proxy: String,
    },
    /// The proxy has no toxic of that name.
    #[error("proxy `{proxy}` has no toxic named `{toxic}`")]
    ToxicNotFound {
        proxy: String,
        /// The requested toxic.
        toxic: String,
    },
    /// The proxy already has a toxic of that name.
    #[error("proxy `{proxy}` already has a toxic named `{toxic}`; update or remove it first")]
    ToxicExists {
        proxy: String,
        /// The name that is taken.
        toxic: String,
    },
    /// The toxic type does not exist.
    #[error(
        "unknown toxic type `{given}`; choose latency, bandwidth, slow_close, timeout, reset_peer, slicer \
         or limit_data"
    )]
    UnknownToxicType {
        /// The requested type.
        given: String,
    },
    /// The stream is neither `upstream` nor `downstream`.
    #[error("unknown stream `{given}`; choose upstream or downstream")]
    UnknownStream {
        /// The requested stream.
        given: String,
    },
    /// An argument is invalid. Nothing was changed.
    #[error("{what}")]
    Invalid {
        /// Which value, what is wrong with it, and what is allowed.
        what: String,
    },
    /// The listen address cannot be used.
    #[error(
        "proxy `{proxy}` cannot listen on {listen}; choose a free local address, or port 0 for any free port"
    )]
    Listen {
        proxy: String,
        /// The listen address of the proxy.
        listen: String,
        /// The operating system's error.
        #[source]
        source: io::Error,
    },
    /// The remote server did not respond.
    #[error(
        "no response from the toxiproxy server at {server} ({why}); start one there (`toxiproxy-server -port …`), \
         correct the address, or leave it out to use the embedded proxy"
    )]
    Unreachable {
        /// The server's address.
        server: String,
        /// The client library's error.
        why: String,
    },
    /// The remote server rejected the call.
    #[error("toxiproxy at {server} refused to {action}: HTTP status {status}: {body}")]
    Refused {
        /// The server's address.
        server: String,
        /// The request, as a verb phrase.
        action: String,
        /// The HTTP status.
        status: u16,
        /// The error message in the response.
        body: String,
    },
    /// The remote server accepted a change, but does not show it afterwards.
    #[error(
        "toxiproxy at {server} accepted the request to {action}, but now reports {found}; the change is not in force"
    )]
    NotInForce {
        /// The server's address.
        server: String,
        /// The request, as a verb phrase.
        action: String,
        /// The state found instead.
        found: String,
    },
    /// The response does not follow Toxiproxy's API.
    #[error(
        "{server} sent an invalid response to the request to {action} ({what}); check that it is a toxiproxy server"
    )]
    Garbled {
        /// The server's address.
        server: String,
        /// The request, as a verb phrase.
        action: String,
        /// What is wrong with the response.
        what: String,
    },
    /// The client library panicked; the panic was caught.
    #[error(
        "the toxiproxy client panicked on the request to {action}: {why}; check that {server} is still running"
    )]
    ClientPanicked {
        /// The server's address.
        server: String,
        /// The request, as a verb phrase.
        action: String,
        /// The panic's message.
        why: String,
    },
    /// The agent on another host did not carry out the call.
    #[error(transparent)]
    Agent(AgentError),
    /// The fault proxy was shut down before or during the call.
    #[error("the fault proxy has been shut down")]
    ShutDown,
}
