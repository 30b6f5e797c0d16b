//! Exact linearizability of texts whose pieces are unique. A piece is the argument of a put or an append.
//!
//! A read then shows which put the text started with and which appends followed, in order. So a text is equivalent to a register
//! whose values are the texts that were read: an observed append is a compare-and-swap from one text to the next, and an unobserved
//! one writes a unique value. That is decided in O(n log n) ([`zones`]), besides the time for parsing the texts, however many calls
//! are open at once.
//!
//! Pieces must be recognisable anywhere in a text: none may be a prefix of another.

use std::borrow::Cow;
use std::collections::HashMap;

use foldhash::fast::FixedState;

use super::text::Op;
use crate::general::{Call, NEVER, SearchResult};
use crate::register::{self, ABSENT, Action, ValueId};
use crate::unique::UniqueWrites;
use crate::zones;

/// Decides whether the calls are linearizable; `None` if the pieces are not unique.
pub(super) fn check(calls: &[Call<Op<'_>>]) -> Option<SearchResult> {
    let pieces = Pieces::of(calls)?;
    if pieces.explain(calls, NEVER).is_ok() {
        return Some(SearchResult::Linearizable);
    }
    // A history that is not linearizable up to one time is not linearizable up to any later time, so bisection finds the first end.
    let mut ends: Vec<(i64, usize)> =
        calls.iter().zip(0..).map(|(call, number)| (call.end, number)).collect();
    ends.sort_unstable();
    ends.truncate(ends.partition_point(|(end, _)| *end != NEVER));
    let first = ends.partition_point(|(end, _)| pieces.explain(calls, *end).is_ok());
    // Such an end exists, since the whole history is not linearizable.
    let (end, number) = *ends.get(first)?;
    let at_once = ends[first..].iter().take_while(|(other, _)| *other == end);
    let read = at_once.map(|(_, number)| *number).find(|number| matches!(calls[*number].op, Op::Get(_)));
    Some(SearchResult::NotLinearizable { stuck_at: read.unwrap_or(number) })
}

/// Whether [`check`] can decide these calls.
pub(super) fn are_unique(calls: &[Call<Op<'_>>]) -> bool {
    Pieces::of(calls).is_some()
}

/// The calls that contradict each other once the one at `stuck_at` has completed; `None` if the pieces are not unique.
pub(super) fn conflict(calls: &[Call<Op<'_>>], stuck_at: usize) -> Option<Vec<usize>> {
    let mut conflict = Pieces::of(calls)?.explain(calls, calls[stuck_at].end).err()?;
    conflict.sort_unstable();
    conflict.dedup();
    Some(conflict)
}

/// All pieces in order, each with the number of its call.
struct Pieces<'a>(Vec<(&'a [u8], usize)>);

/// The texts that started with the same put, or with the initial empty text.
#[derive(Default)]
struct Lineage<'a> {
    /// The longest text.
    text: &'a [u8],
    /// The call that returned the longest text.
    read: usize,
    /// The end of each piece in the text, with the register value that stands for the text up to there.
    ends: Vec<(usize, ValueId)>,
}

/// The action of each call on the register of texts.
struct Actions {
    of: Vec<Option<Action>>,
    values: ValueId,
}

impl<'a> Pieces<'a> {
    fn of(calls: &[Call<Op<'a>>]) -> Option<Pieces<'a>> {
        let mut pieces: Vec<(&[u8], usize)> = Vec::new();
        for (number, call) in calls.iter().enumerate() {
            if let Op::Put(piece) | Op::Append(piece) = call.op {
                pieces.push((piece.as_bytes(), number));
            }
        }
        pieces.sort_unstable();
        let unclear = pieces.first().is_some_and(|(first, _)| first.is_empty())
            || pieces.windows(2).any(|pair| pair[1].0.starts_with(pair[0].0));
        (!unclear).then_some(Pieces(pieces))
    }

    /// The piece at the start of `text`, and the call that wrote it.
    fn piece_at_start(&self, text: &[u8]) -> Option<(&'a [u8], usize)> {
        // In sorted order, everything between a piece and a text that starts with it also starts with it.
        let after = self.0.partition_point(|(piece, _)| *piece <= text);
        let &(piece, number) = self.0[..after].last()?;
        text.starts_with(piece).then_some((piece, number))
    }

    /// Checks that the history up to `time` is linearizable; otherwise returns calls that contradict each other.
    fn explain(&self, calls: &[Call<Op<'a>>], time: i64) -> Result<(), Vec<usize>> {
        let invoked = |call: &Call<Op<'a>>| call.start <= time;
        let completed = |call: &Call<Op<'a>>| call.end <= time && !call.is_unknown();
        let actions = self.actions(calls, invoked, completed)?;
        let ops = (0..).zip(calls).zip(&actions.of).filter_map(|((operation, call), action)| {
            Some(register::Op {
                operation,
                action: (*action)?,
                start: call.start,
                end: if completed(call) { call.end } else { NEVER },
                index: None,
            })
        });
        let writes = UniqueWrites { ops: Cow::Owned(ops.collect()), values: actions.values, by_index: false };
        let call = |number: usize| writes.ops[number].operation as usize;
        zones::check(&writes)
            .map_err(|contradiction| contradiction.operations().into_iter().map(call).collect())
    }

    /// The action of each call. Fails with the reads that returned unwritten pieces or that disagree on the order.
    fn actions(
        &self,
        calls: &[Call<Op<'a>>],
        invoked: impl Fn(&Call<Op<'a>>) -> bool,
        completed: impl Fn(&Call<Op<'a>>) -> bool,
    ) -> Result<Actions, Vec<usize>> {
        let mut lineages: HashMap<Option<usize>, Lineage<'a>, FixedState> = HashMap::default();
        for (read, call) in calls.iter().enumerate().filter(|(_, call)| completed(call)) {
            if let Op::Get(seen) = call.op {
                let origin = self.origin(calls, seen).ok_or_else(|| vec![read])?;
                let lineage = lineages.entry(origin).or_default();
                let longer = seen.len() >= lineage.text.len();
                let (short, long) =
                    if longer { (lineage.text, seen.as_bytes()) } else { (seen.as_bytes(), lineage.text) };
                if !long.starts_with(short) {
                    return Err(vec![read, lineage.read]);
                }
                lineage.text = long;
                lineage.read = if longer { read } else { lineage.read };
            }
        }
        let mut actions = Actions { of: vec![None; calls.len()], values: ABSENT + 1 };
        for (origin, lineage) in &mut lineages {
            let wrong = |piece: Option<usize>| std::iter::once(lineage.read).chain(piece).collect::<Vec<_>>();
            self.number_states(calls, *origin, lineage.text, &mut actions, &invoked)
                .map(|ends| lineage.ends = ends)
                .map_err(wrong)?;
        }
        for (number, call) in calls.iter().enumerate().filter(|(_, call)| invoked(call)) {
            actions.of[number] = match call.op {
                Op::Get(seen) if completed(call) => {
                    let ends = self.origin(calls, seen).map(|origin| &lineages[&origin].ends);
                    let value = ends.and_then(|ends| {
                        let at = ends.binary_search_by_key(&seen.len(), |(end, _)| *end);
                        Some(ends[at.ok()?].1)
                    });
                    Some(Action::Read(value.ok_or_else(|| vec![number])?))
                }
                Op::Get(_) => None,
                // No read shows this piece, so the call writes a unique value.
                Op::Put(_) | Op::Append(_) => {
                    actions.of[number].or_else(|| Some(Action::Write(actions.new_value())))
                }
            };
        }
        Ok(actions)
    }

    /// The put with which a text started; `Some(None)` if it started empty.
    #[allow(clippy::option_option)]
    fn origin(&self, calls: &[Call<Op<'a>>], text: &str) -> Option<Option<usize>> {
        if text.is_empty() {
            return Some(None);
        }
        let (_, number) = self.piece_at_start(text.as_bytes())?;
        Some(matches!(calls[number].op, Op::Put(_)).then_some(number))
    }

    /// Numbers the texts along a lineage as register values, and sets the action of each call. Fails with the call whose piece cannot be
    /// there, if there is one.
    fn number_states(
        &self,
        calls: &[Call<Op<'a>>],
        origin: Option<usize>,
        text: &[u8],
        actions: &mut Actions,
        invoked: &impl Fn(&Call<Op<'a>>) -> bool,
    ) -> Result<Vec<(usize, ValueId)>, Option<usize>> {
        let mut ends = Vec::new();
        let (mut at, mut value) = (0, ABSENT);
        if origin.is_none() {
            ends.push((0, ABSENT));
        }
        while at < text.len() {
            let (piece, number) = self.piece_at_start(&text[at..]).ok_or(None)?;
            let fresh = actions.new_value();
            let action = match calls[number].op {
                Op::Put(_) if at == 0 => Action::Write(fresh),
                Op::Append(_) => Action::Swap(value, fresh),
                // A put can only be at the start.
                Op::Put(_) | Op::Get(_) => return Err(Some(number)),
            };
            // A piece cannot be read before its call was invoked, nor appear twice.
            if !invoked(&calls[number]) || actions.of[number].replace(action).is_some() {
                return Err(Some(number));
            }
            at += piece.len();
            value = fresh;
            ends.push((at, value));
        }
        Ok(ends)
    }
}

impl Actions {
    fn new_value(&mut self) -> ValueId {
        self.values += 1;
        self.values - 1
    }
}
