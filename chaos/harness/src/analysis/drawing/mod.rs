//! The part of the generator of episodes that knows only the shape of its data: it makes choices, and puts steps together.

mod choice;
mod draft;
mod value;

pub(crate) use self::choice::{Topic, Weighted, decide};
pub(crate) use self::draft::Draft;
pub(crate) use self::value::Value;
