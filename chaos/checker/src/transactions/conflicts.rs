//! The writes whose order the history does not show, and the reads that depend on that order.
//!
//! These are all writes of registers. Of lists, they are the appends that nobody read, whose order matters only to snapshot isolation.

use hashbrown::HashMap;
use record::Nanos;

use super::graph::Graph;
use super::versions::Versions;
use crate::groups::Groups;
use crate::history::transactions::NONE;

/// A read or write of an *object*: a set of writes to one key that must be put in order.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Access {
    pub(super) object: u32,
    /// The id of the version that is read or made. For lists it is always 0, and has no readers.
    pub(super) version: u32,
}

/// What an order of the transactions has to respect besides the graph. Transactions are nodes of that graph.
pub(super) struct Conflicts {
    /// By transaction and sorted: its last write of each object, and its read of each that does not return its own write.
    pub(super) writes: Groups<Access>,
    pub(super) reads: Groups<Access>,
    /// By version: the transactions that read it, and the one that made it or [`NONE`].
    pub(super) readers: Groups<u32>,
    pub(super) writers: Vec<u32>,
    /// By object: its key, and its initial version.
    pub(super) keys: Vec<u32>,
    pub(super) initial: Vec<u32>,
    /// By transaction: the time by which it has probably committed.
    pub(super) deadlines: Vec<Nanos>,
}

impl Conflicts {
    /// The conflicts of registers, in a history without an internal inconsistency. Each key is an object.
    pub(super) fn of_registers(versions: &Versions<'_>) -> Conflicts {
        let history = versions.history;
        let write_count = history.writes.items().len();
        let mut writes = Groups::with_capacity(history.len(), write_count);
        let mut reads = Groups::with_capacity(history.len(), history.steps.len() - write_count);
        let (mut own_writes, mut own_reads) = (Vec::new(), Vec::new());
        let mut writers = vec![NONE; versions.count()];
        for transaction in history.numbers() {
            for step in history.steps_of(transaction).iter().filter(|_| versions.is_committed(transaction)) {
                let object = step.key;
                let made = step.written().and_then(|value| versions.made_by(object, value));
                let Some(number) = made.or_else(|| versions.read_by(step)) else {
                    continue;
                };
                let (version, write) = (versions.id(object, number), versions.write(object, number));
                if made.is_some() && write.is_some_and(|write| !write.is_intermediate) {
                    own_writes.push(Access { object, version });
                    writers[version as usize] = transaction;
                } else if write.is_none_or(|write| write.transaction != transaction) {
                    own_reads.push(Access { object, version });
                }
            }
            for (all, own) in [(&mut writes, &mut own_writes), (&mut reads, &mut own_reads)] {
                own.sort_unstable();
                own.dedup();
                all.push(own.drain(..));
            }
        }
        let keys: Vec<u32> = history.key_numbers().collect();
        let initial = keys.iter().map(|key| versions.id(*key, 0)).collect();
        let end = |transaction| history.transaction(transaction).end;
        Conflicts::new(end, writes, reads, writers, keys, initial)
    }

    /// The conflicts of lists, in a graph that is restricted to its components. Transactions in different `components` can run one
    /// after the other, so an object is the unread appends to one key within one component.
    pub(super) fn of_lists(versions: &Versions<'_>, graph: &Graph, components: &[u32]) -> Conflicts {
        let (mut writes, mut keys) = (Vec::new(), Vec::new());
        for key in versions.history.key_numbers() {
            let writers = versions.unordered(key).iter().filter_map(|writer| graph.node_of(*writer));
            let placed = writers.map(|writer| (components[writer as usize], writer));
            let mut sizes: HashMap<u32, (u32, Option<u32>)> = HashMap::new();
            for (component, _) in placed.clone() {
                sizes.entry(component).or_default().0 += 1;
            }
            for (component, writer) in placed {
                if let Some((2.., object)) = sizes.get_mut(&component) {
                    let object = *object.get_or_insert_with(|| {
                        keys.push(key);
                        keys.len() as u32 - 1
                    });
                    writes.push((writer, Access { object, version: 0 }));
                }
            }
        }
        let initial = vec![0; keys.len()];
        // Objects are numbered by key, so those of each transaction are sorted.
        let writes = Groups::collect(graph.transactions as usize, |groups| {
            writes.iter().for_each(|(writer, access)| groups.push(*writer, *access));
        });
        let reads = Groups::collect(graph.transactions as usize, |_| {});
        let end = |node| versions.history.transaction(graph.member(node)).end;
        Conflicts::new(end, writes, reads, vec![NONE], keys, initial)
    }

    fn new(
        end: impl Fn(u32) -> Nanos,
        writes: Groups<Access>,
        reads: Groups<Access>,
        writers: Vec<u32>,
        keys: Vec<u32>,
        initial: Vec<u32>,
    ) -> Conflicts {
        let readers = Groups::collect(writers.len(), |readers| {
            for reader in 0..reads.count() as u32 {
                reads.of(reader).iter().for_each(|read| readers.push(read.version, reader));
            }
        });
        let mut deadlines = Vec::from_iter((0..writes.count() as u32).map(&end));
        for (version, writer) in (0..).zip(&writers).filter(|(_, writer)| **writer != NONE) {
            let reads = readers.of(version).iter().map(|reader| end(*reader));
            deadlines[*writer as usize] = reads.fold(deadlines[*writer as usize], Nanos::min);
        }
        Conflicts { writes, reads, readers, writers, keys, initial, deadlines }
    }

    /// Whether the order of all writes that matter is known.
    pub(super) fn is_empty(&self) -> bool {
        self.keys.is_empty()
    }
}

/// The access to an object among the sorted accesses of a transaction.
#[inline]
pub(super) fn find(accesses: &[Access], object: u32) -> Option<&Access> {
    let at = accesses.binary_search_by_key(&object, |access| access.object).ok()?;
    Some(&accesses[at])
}
