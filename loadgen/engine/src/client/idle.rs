//! The idle connections to a store that answers the requests of a connection one after the other.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// Numbers of the connections that no request holds. The one that was used last is at the end and is taken first, so
/// that no more connections are opened than are needed at the same time.
#[derive(Debug)]
pub(super) struct IdleConnections(Mutex<VecDeque<usize>>);

/// A connection that is held for one request, and given back when this is dropped.
#[derive(Debug)]
pub(super) struct Lease {
    idle: Arc<IdleConnections>,
    pub(super) number: usize,
}

impl IdleConnections {
    /// The connections from 0 to `count`, all of them idle.
    pub(super) fn new(count: usize) -> Arc<IdleConnections> {
        Arc::new(IdleConnections(Mutex::new((0..count).rev().collect())))
    }

    /// Takes the idle connection that was used last. `is_free` tells whether one can be used at once: a request that was
    /// given up may still hold it up. Such a connection comes last from then on.
    pub(super) fn lease(self: &Arc<Self>, is_free: impl Fn(usize) -> bool) -> Option<Lease> {
        let mut numbers = self.numbers();
        for _ in 0..numbers.len() {
            let number = numbers.pop_back()?;
            if is_free(number) {
                let idle = Arc::clone(self);
                return Some(Lease { idle, number });
            }
            numbers.push_front(number);
        }
        None
    }

    fn numbers(&self) -> MutexGuard<'_, VecDeque<usize>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Drop for Lease {
    fn drop(&mut self) {
        self.idle.numbers().push_back(self.number);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The number of the connection that a request gets, and gives back at once.
    fn taken(idle: &Arc<IdleConnections>, held_up: &[usize]) -> Option<usize> {
        let lease = idle.lease(|number| !held_up.contains(&number));
        lease.map(|lease| lease.number)
    }

    #[test]
    fn the_connection_that_was_used_last_is_taken_first() {
        let idle = IdleConnections::new(3);
        assert_eq!([taken(&idle, &[]), taken(&idle, &[])], [Some(0), Some(0)]);
        let leases = [(); 3].map(|()| idle.lease(|_| true));
        assert_eq!(taken(&idle, &[]), None);
        let [first, second, third] = leases;
        drop((third, first, second));
        assert_eq!(taken(&idle, &[]), Some(1));
    }

    #[test]
    fn a_connection_that_is_held_up_comes_last() {
        let idle = IdleConnections::new(3);
        assert_eq!(taken(&idle, &[0]), Some(1));
        assert_eq!(taken(&idle, &[1]), Some(2));
        assert_eq!(taken(&idle, &[0, 1, 2]), None);
        assert_eq!(taken(&idle, &[]), Some(2));
    }
}
