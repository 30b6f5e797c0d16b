//! The live screen of `loadgen` and `chaos`, with a progress bar or plain lines where it would not be seen.
//!
//! ```text
//!  the run ──► Display ──► State ──► screen (a thread of its own), bar or lines
//! ```
//!
//! The run never waits for the screen to be drawn, only for a copy of the [`State`]. The terminal is restored however the run ends, even
//! by a panic or a signal. All output goes to standard error, so results can be piped.
//!
//! Keys: `q` and Ctrl-C send this process the signal that stops the run; `p` pauses the display; Ctrl-Z suspends the process. While the
//! run is being stopped, and in the background, plain lines replace the screen.

pub(crate) mod bar;
mod display;
mod keys;
mod live;
mod mode;
mod state;
mod terminal;
mod view;

pub use display::Display;
pub use mode::{ColorMode, DisplayPreferences, ScreenMode};
pub use state::{Stage, State};
