//! Counts the requests in flight on each connection, for a store that answers the requests of a connection in order.
//!
//! A request takes the least busy connection. So it waits behind as few others as possible, and the requests that follow a batch of answers
//! share its connection, and one system call. Taking and returning a connection take constant time.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

#[derive(Debug)]
pub(super) struct Occupancy(Mutex<Ranking>);

/// The connections, sorted by their number of requests. Among equals, the one that has answered last is at the end and is taken first, so
/// that no more connections are opened than are needed at the same time.
#[derive(Debug)]
struct Ranking {
    order: Vec<usize>,
    /// The entry of each connection, by its number.
    places: Vec<Place>,
    /// `ends[n]` connections have at most `n` requests.
    ends: Vec<usize>,
}

#[derive(Debug, Clone, Copy)]
struct Place {
    /// The index of the connection in `order`.
    position: usize,
    requests: usize,
}

/// Counts as a request on a connection, until it is dropped.
#[derive(Debug)]
pub(super) struct Lease {
    occupancy: Arc<Occupancy>,
    pub(super) number: usize,
}

impl Occupancy {
    /// The connections from 0 to `count`, all of them idle. There must be at least one.
    pub(super) fn new(count: usize) -> Arc<Occupancy> {
        let place = |position| Place { position, requests: 0 };
        Arc::new(Occupancy(Mutex::new(Ranking {
            order: (0..count).rev().collect(),
            places: (0..count).rev().map(place).collect(),
            ends: vec![count],
        })))
    }

    /// Takes a connection with the fewest requests. `is_free` tells whether a connection without requests can be used at once: an abandoned
    /// request may still block it. Such a connection is taken only if all others are busy or blocked too.
    pub(super) fn lease(self: &Arc<Self>, is_free: impl Fn(usize) -> bool) -> Lease {
        let mut ranking = self.ranking();
        let fewest = ranking.places[ranking.order[0]].requests;
        let last = ranking.ends[fewest] - 1;
        if fewest == 0
            && let Some(free) = ranking.order[..=last].iter().rposition(|number| is_free(*number))
        {
            ranking.swap(free, last);
        }
        let number = ranking.order[last];
        ranking.places[number].requests += 1;
        ranking.ends[fewest] = last;
        if ranking.ends.len() == fewest + 1 {
            ranking.ends.push(last + 1);
        }
        let occupancy = Arc::clone(self);
        Lease { occupancy, number }
    }

    fn ranking(&self) -> MutexGuard<'_, Ranking> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Ranking {
    fn swap(&mut self, one: usize, other: usize) {
        self.order.swap(one, other);
        for position in [one, other] {
            self.places[self.order[position]].position = position;
        }
    }
}

impl Drop for Lease {
    fn drop(&mut self) {
        let mut ranking = self.occupancy.ranking();
        ranking.places[self.number].requests -= 1;
        let Place { position, requests } = ranking.places[self.number];
        let end = ranking.ends[requests];
        ranking.swap(position, end);
        ranking.ends[requests] += 1;
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    /// The number of the connection that a request gets, and gives back at once.
    fn taken(occupancy: &Arc<Occupancy>, held_up: &[usize]) -> usize {
        occupancy.lease(|number| !held_up.contains(&number)).number
    }

    #[test]
    fn the_connection_that_was_used_last_is_taken_first() {
        let occupancy = Occupancy::new(3);
        assert_eq!([taken(&occupancy, &[]), taken(&occupancy, &[])], [0, 0]);
        let [first, second, third] = [(); 3].map(|()| occupancy.lease(|_| true));
        drop((third, first, second));
        assert_eq!(taken(&occupancy, &[]), 1);
    }

    #[test]
    fn a_connection_that_is_held_up_is_passed_over() {
        let occupancy = Occupancy::new(3);
        assert_eq!(taken(&occupancy, &[0]), 1);
        assert_eq!(taken(&occupancy, &[0, 1]), 2);
        assert_eq!(taken(&occupancy, &[0, 1, 2]), 2);
        assert_eq!(taken(&occupancy, &[]), 2);
    }

    proptest! {
        #![proptest_config(testkit::properties(256))]

        #[test]
        fn a_request_gets_a_connection_with_the_fewest(
            count in 1..6_usize,
            steps in prop::collection::vec((0..3, any::<prop::sample::Index>(), any::<u8>()), 0..200),
        ) {
            let (occupancy, mut leases) = (Occupancy::new(count), Vec::<Lease>::new());
            for (step, which, held_up) in steps {
                if step == 0 && !leases.is_empty() {
                    leases.swap_remove(which.index(leases.len()));
                    continue;
                }
                let is_free = |number: usize| held_up >> number & 1 == 0;
                let rank = |number| {
                    let requests = leases.iter().filter(|lease| lease.number == number).count();
                    (requests, requests == 0 && !is_free(number))
                };
                let lease = occupancy.lease(is_free);
                prop_assert_eq!(Some(rank(lease.number)), (0..count).map(rank).min());
                leases.push(lease);
            }
        }
    }
}
