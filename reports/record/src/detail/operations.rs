//! The operations that a page draws.
//!
//! Failed and unknown operations are kept first. Successful ones are sampled, every n-th, and the page reports the rate.

use std::collections::HashMap;

use super::packed::Packer;
use crate::{Event, EventKind, Function, Nanos};

/// Maximum number of operations in a page.
pub const OPERATIONS_MAX: usize = 100_000;

/// Maximum number of failed and unknown operations in a page. The rest of the page is left to successful ones.
const FAILURES_MAX: usize = OPERATIONS_MAX / 10 * 9;

/// Resolution of times in a page, in nanoseconds.
const TIME_RESOLUTION: Nanos = 10_000;

/// Maximum rows of the chart; with more clients, some share a row.
const ROWS_MAX: u32 = 200;

/// Maximum number of names of keys, and of nodes, in a page. All further ones become `(other)`.
const NAMES_MAX: usize = 1000;

/// The operations of a history.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Operations {
    /// Sorted by start time.
    pub all: Vec<Drawn>,
    /// Key names, indexed by [`Drawn::key`].
    pub keys: Vec<String>,
    /// Node names, indexed by [`Drawn::node`]; the first is empty and means that no node is known.
    pub nodes: Vec<String>,
    /// Number of rows in the chart.
    pub rows: u32,
    /// Number of operations in the history.
    pub total: u64,
    /// Sampling of successful operations: one in this many is kept.
    pub one_in: u64,
    /// Whether the end of the history could not be read.
    pub cut: bool,
}

/// One operation in the chart.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Drawn {
    /// Start time.
    pub start: Nanos,
    /// End time; absent if the operation never ended.
    pub end: Option<Nanos>,
    /// Client id in the history.
    pub process: u64,
    /// Row in the chart.
    pub row: u32,
    /// Kind of operation.
    pub f: Function,
    /// Outcome.
    pub kind: EventKind,
    /// Index into [`Operations::keys`].
    pub key: u32,
    /// Index into [`Operations::nodes`], of the node that responded.
    pub node: u32,
}

/// Collects operations from history events, which may come from a live run. An event costs tens of nanoseconds. Memory is
/// bounded by twice [`OPERATIONS_MAX`] operations.
#[derive(Debug)]
pub struct OperationCollector {
    clients: Clients,
    kept: Vec<Drawn>,
    keys: Names,
    nodes: Names,
    rows: Rows,
    /// How many operations in `kept` have not succeeded.
    kept_failures: usize,
    total: u64,
    one_in: u64,
}

impl Default for OperationCollector {
    fn default() -> Self {
        let mut nodes = Names::default();
        nodes.index_of("");
        OperationCollector {
            clients: Clients::default(),
            kept: Vec::new(),
            kept_failures: 0,
            keys: Names::default(),
            nodes,
            rows: Rows::default(),
            total: 0,
            one_in: 1,
        }
    }
}

impl OperationCollector {
    /// Adds the next event.
    pub fn event(&mut self, event: &Event) {
        let client = self.clients.of(event.process);
        if event.kind == EventKind::Invoke {
            let row = *client.row.get_or_insert_with(|| self.rows.take());
            let unended = client.open.replace(Drawn {
                start: event.time,
                end: None,
                process: event.process,
                row: row % ROWS_MAX,
                f: event.f,
                kind: EventKind::Info,
                key: self.keys.index_of(&event.key),
                node: 0,
            });
            if let Some(unended) = unended {
                self.keep(unended);
            }
            return;
        }
        let Some(mut drawn) = client.open.take() else {
            return;
        };
        drawn.end = Some(event.time.max(drawn.start));
        drawn.kind = event.kind;
        if event.kind == EventKind::Info {
            // A client id is not reused after an unknown outcome, so its row is free.
            self.rows.free.extend(client.row.take());
            self.clients.forget(event.process);
        }
        if let Some(node) = &event.node {
            drawn.node = self.nodes.index_of(node);
        }
        self.keep(drawn);
    }

    fn keep(&mut self, drawn: Drawn) {
        self.total += 1;
        match drawn.kind {
            EventKind::Ok if self.total.is_multiple_of(self.one_in) => {}
            EventKind::Ok => return,
            _ if self.kept_failures == FAILURES_MAX => return,
            _ => self.kept_failures += 1,
        }
        self.kept.push(drawn);
        if self.kept.len() > 2 * OPERATIONS_MAX {
            self.drop_half_of_ok();
        }
    }

    /// Drops every second successful operation.
    fn drop_half_of_ok(&mut self) {
        let mut keep_ok = false;
        self.kept.retain(|drawn| {
            keep_ok ^= drawn.kind == EventKind::Ok;
            drawn.kind != EventKind::Ok || keep_ok
        });
        self.one_in *= 2;
    }

    /// The collected operations; `None` if there were none.
    pub fn finish(mut self) -> Option<Operations> {
        let mut open = self.clients.take_open();
        open.sort_by_key(|drawn| (drawn.start, drawn.process));
        open.into_iter().for_each(|drawn| self.keep(drawn));
        while self.kept.len() > OPERATIONS_MAX {
            self.drop_half_of_ok();
        }
        self.kept.sort_by_key(|drawn| (drawn.start, drawn.process));
        (self.total > 0).then(|| Operations {
            all: self.kept,
            keys: self.keys.names,
            nodes: self.nodes.names,
            rows: self.rows.used.min(ROWS_MAX),
            total: self.total,
            one_in: self.one_in,
            cut: false,
        })
    }
}

impl Operations {
    /// Whether every operation of the run was kept.
    pub fn is_complete(&self) -> bool {
        self.all.len() as u64 == self.total && !self.cut
    }

    /// The number of failed and unknown operations, if it has reached the limit, so that later ones may be missing.
    pub fn failures_at_limit(&self) -> Option<usize> {
        let failures = self.all.iter().filter(|drawn| drawn.kind != EventKind::Ok);
        Some(failures.count()).filter(|count| *count >= FAILURES_MAX)
    }

    /// The packed operations, column by column: start (difference to the previous one), duration + 1 (0 if it never
    /// ended), row, client, kind (function and outcome), key, node. Times are in units of `TIME_RESOLUTION`.
    pub fn packed(&self) -> String {
        let mut packer = Packer::default();
        packer.push(self.all.len() as u64);
        let mut previous = 0;
        for drawn in &self.all {
            packer.push(drawn.start / TIME_RESOLUTION - previous);
            previous = drawn.start / TIME_RESOLUTION;
        }
        for drawn in &self.all {
            packer.push(drawn.end.map_or(0, |end| (end - drawn.start) / TIME_RESOLUTION + 1));
        }
        let columns: [fn(&Drawn) -> u64; 5] = [
            |drawn| u64::from(drawn.row),
            |drawn| drawn.process,
            |drawn| index_in(&Function::ALL, drawn.f) * 4 + index_in(&OUTCOMES, drawn.kind),
            |drawn| u64::from(drawn.key),
            |drawn| u64::from(drawn.node),
        ];
        for column in columns {
            self.all.iter().for_each(|drawn| packer.push(column(drawn)));
        }
        packer.finish()
    }
}

/// Outcomes by the number that the page's script uses.
const OUTCOMES: [EventKind; 3] = [EventKind::Ok, EventKind::Fail, EventKind::Info];

fn index_in<T: PartialEq>(all: &[T], one: T) -> u64 {
    all.iter().position(|other| *other == one).unwrap_or(0) as u64
}

/// Interns names, in order of appearance.
#[derive(Debug, Default)]
struct Names {
    names: Vec<String>,
    indices: HashMap<String, u32, foldhash::fast::RandomState>,
}

impl Names {
    fn index_of(&mut self, name: &str) -> u32 {
        if let Some(index) = self.indices.get(name) {
            return *index;
        }
        if self.names.len() + 1 == NAMES_MAX {
            self.names.push("(other)".into());
        }
        if self.names.len() == NAMES_MAX {
            return NAMES_MAX as u32 - 1;
        }
        let index = self.names.len() as u32;
        self.names.push(name.to_owned());
        self.indices.insert(name.to_owned(), index);
        index
    }
}

/// Allocates rows of the chart, and reuses free ones.
#[derive(Debug, Default)]
struct Rows {
    free: Vec<u32>,
    used: u32,
}

impl Rows {
    fn take(&mut self) -> u32 {
        self.free.pop().unwrap_or_else(|| {
            self.used += 1;
            self.used - 1
        })
    }
}

/// A client, with the operation that it has in flight.
#[derive(Debug, Default)]
struct Client {
    row: Option<u32>,
    open: Option<Drawn>,
}

/// Clients by id. Ids usually count up from zero, so a vector holds the small ones, which is faster than a hash map.
#[derive(Debug, Default)]
struct Clients {
    by_id: Vec<Client>,
    others: HashMap<u64, Client>,
}

/// Ids below this are stored in the vector.
const VECTOR_IDS: u64 = 1 << 16;

impl Clients {
    fn of(&mut self, process: u64) -> &mut Client {
        if process >= VECTOR_IDS {
            return self.others.entry(process).or_default();
        }
        let id = process as usize;
        if self.by_id.len() <= id {
            self.by_id.resize_with(id + 1, Client::default);
        }
        &mut self.by_id[id]
    }

    /// Removes a client whose id is not used again.
    fn forget(&mut self, process: u64) {
        if process >= VECTOR_IDS {
            self.others.remove(&process);
        }
    }

    /// Takes the operations that never ended.
    fn take_open(&mut self) -> Vec<Drawn> {
        let all = self.by_id.iter_mut().chain(self.others.values_mut());
        all.filter_map(|client| client.open.take()).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::super::packed::unpack;
    use super::*;
    use crate::Value;

    fn event(process: u64, kind: EventKind, time: Nanos) -> Event {
        Event {
            process,
            kind,
            f: Function::Write,
            key: format!("k{}", process % 3),
            value: Value::Absent,
            time,
            index: None,
            node: (kind == EventKind::Ok).then(|| "n1".to_owned()),
            term: None,
            error: None,
        }
    }

    fn collected(events: impl IntoIterator<Item = Event>) -> Operations {
        let mut collector = OperationCollector::default();
        events.into_iter().for_each(|event| collector.event(&event));
        collector.finish().unwrap()
    }

    #[test]
    fn the_row_of_a_client_with_an_unknown_outcome_is_reused() {
        use EventKind::{Info, Invoke, Ok};
        let operations = collected([
            event(1, Invoke, 0),
            event(2, Invoke, 5),
            event(1, Info, 50_000),
            event(3, Invoke, 60_000),
            event(3, Ok, 90_000),
        ]);
        let rows: Vec<(u64, u32, Option<Nanos>)> =
            operations.all.iter().map(|drawn| (drawn.process, drawn.row, drawn.end)).collect();
        assert_eq!(rows, [(1, 0, Some(50_000)), (2, 1, None), (3, 0, Some(90_000))]);
        assert_eq!((operations.rows, operations.total, operations.one_in), (2, 3, 1));
        let numbers = unpack(&operations.packed());
        assert_eq!(numbers[..7], [3, 0, 0, 6, 6, 0, 4]);
        assert_eq!(numbers.len(), 1 + 7 * 3);
    }

    #[test]
    fn failed_operations_survive_sampling() {
        let total = 5 * OPERATIONS_MAX as u64;
        let events = (0..total).flat_map(|n| {
            let kind = match n % 1000 {
                0 => EventKind::Fail,
                _ => EventKind::Ok,
            };
            [event(n % 7, EventKind::Invoke, n * 100), event(n % 7, kind, n * 100 + 50)]
        });
        let operations = collected(events);
        let failed = operations.all.iter().filter(|drawn| drawn.kind == EventKind::Fail);
        assert_eq!(failed.count() as u64, total / 1000);
        assert!(operations.all.len() <= OPERATIONS_MAX);
        assert!(operations.all.len() > OPERATIONS_MAX / 3, "{}", operations.all.len());
        assert_eq!((operations.total, operations.one_in), (total, 8));
    }

    #[test]
    fn more_failures_than_a_page_holds_leave_room_for_successful_operations() {
        let total = 5 * OPERATIONS_MAX as u64;
        let events = (0..total).flat_map(|n| {
            let kind = [EventKind::Ok, EventKind::Fail][n as usize % 2];
            [event(0, EventKind::Invoke, n * 100), event(0, kind, n * 100 + 50)]
        });
        let operations = collected(events);
        assert_eq!(operations.failures_at_limit(), Some(FAILURES_MAX));
        assert!((FAILURES_MAX + 1000..=OPERATIONS_MAX).contains(&operations.all.len()));
    }

    #[test]
    fn names_beyond_the_limit_share_one_entry() {
        let mut names = Names::default();
        let indices: Vec<u32> = (0..2000).map(|n| names.index_of(&format!("k{n}"))).collect();
        assert_eq!(names.names.len(), NAMES_MAX);
        assert_eq!((indices[0], indices[1999]), (0, NAMES_MAX as u32 - 1));
        assert_eq!(names.indices.len(), NAMES_MAX - 1);
    }
}
