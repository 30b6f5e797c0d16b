//! Additional clients, for features that the load does not use.

pub use harness::clients::{Clients, ClientsConfig, EventSink, FinishedSessions};

// A trait has no alias, and the re-export of one cannot be deprecated.
#[doc(hidden)]
pub use crate::clients::EventSink as Notebook;

#[deprecated(since = "0.2.0", note = "use `ClientsConfig`")]
#[doc(hidden)]
pub type Crew = crate::clients::ClientsConfig;

#[deprecated(since = "0.2.0", note = "use `FinishedSessions`")]
#[doc(hidden)]
pub type Calm = crate::clients::FinishedSessions;
