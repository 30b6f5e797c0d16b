//! When the node has last synced each file and directory.

use std::collections::HashMap;

use crate::engine::crash::{Inode, Sequence};

/// The points at which successful syncs began. What becomes durable in any other way does not count.
#[derive(Default)]
pub(super) struct Syncs {
    /// The last sync of each inode; or, with `false`, its creation, since a new file may get the inode of a removed one.
    own: HashMap<Inode, (Sequence, bool)>,
    all: Option<Sequence>,
}

impl Syncs {
    pub(super) fn create(&mut self, inode: Inode, at: Sequence) {
        self.own.insert(inode, (at, false));
    }

    /// Of one inode, or of all. Syncs may end in another order than they began.
    pub(super) fn sync(&mut self, inode: Option<Inode>, at: Sequence) {
        match inode {
            Some(inode) => {
                let own = self.own.entry(inode).or_default();
                *own = (at, true).max(*own);
            }
            None => self.all = self.all.max(Some(at)),
        }
    }

    pub(super) fn last(&self, inode: Inode) -> Option<Sequence> {
        let (at, is_sync) = self.own.get(&inode).copied().unwrap_or_default();
        self.all.filter(|all| *all > at).or(is_sync.then_some(at))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_new_file_has_none_of_the_syncs_from_before_its_creation() {
        let (mut syncs, file, other) = (Syncs::default(), (0, 1), (0, 2));
        syncs.sync(Some(file), 4);
        syncs.sync(Some(file), 2);
        assert_eq!((syncs.last(file), syncs.last(other)), (Some(4), None));
        syncs.create(file, 8);
        syncs.sync(None, 6);
        assert_eq!((syncs.last(file), syncs.last(other)), (None, Some(6)));
        syncs.sync(None, 10);
        assert_eq!(syncs.last(file), Some(10));
    }
}
