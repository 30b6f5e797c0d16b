//! The live screen of a run, with a progress bar or plain lines where it is not available.
//!
//! Guarantees: a report costs the caller one small copy and one message, which is dropped if the drawing thread is
//! behind. The thread draws at most four frames a second. The terminal is restored however the run ends, even by a
//! panic or a signal. The screen is off where it would not be seen ([`DisplayMode::choose`]). All output goes to
//! standard error, so results can be piped. The screen does not control the run: its stop key sends this process the
//! same signal as Ctrl-C.
//!
//! [`Live`] shows any [`Picture`]; this crate's picture shows a [`Snapshot`] and is wrapped by [`Display`].
//!
//! Keys: `q` and Ctrl-C stop the run; `p` pauses the display; Ctrl-Z suspends the process. When the run is being stopped, plain lines
//! replace the screen, so that messages stay readable. They also do while the process is in the background.

pub(crate) mod bar;
mod display;
mod history;
mod keys;
mod live;
mod mode;
pub(crate) mod rate;
mod snapshot;
mod terminal;
pub mod text;
mod view;

pub use display::Display;
pub use live::{Closed, Live, Picture};
pub use mode::{ColorMode, DisplayMode, DisplayPreferences, ScreenMode, TerminalEnvironment};
pub use snapshot::{EndpointRow, LagRow, LatencyRow, OperationRow, OutcomeRow, Snapshot};
