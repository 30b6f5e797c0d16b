//! A time series with a size limit. At the limit, every other entry is dropped, and from then on half as many new
//! entries are kept. The entries stay evenly spaced and include the first.

#[derive(Debug)]
pub(super) struct BoundedSeries<T> {
    entries: Vec<T>,
    limit: usize,
    stride: u64,
    pushed: u64,
    newest: Option<T>,
}

impl<T> BoundedSeries<T> {
    /// `limit` is the maximum number of entries, at least two.
    pub(super) fn new(limit: usize) -> BoundedSeries<T> {
        assert!(limit >= 2, "a list of {limit} entries cannot be thinned");
        BoundedSeries { entries: Vec::new(), limit, stride: 1, pushed: 0, newest: None }
    }

    pub(super) fn push(&mut self, entry: T) {
        let number = self.pushed;
        self.pushed += 1;
        if !number.is_multiple_of(self.stride) {
            self.newest = Some(entry);
            return;
        }
        // Leave room for the newest entry, which is always kept.
        if self.entries.len() + 1 >= self.limit {
            let mut index = 0;
            self.entries.retain(|_| {
                index += 1;
                index % 2 == 1
            });
            self.stride *= 2;
            if !number.is_multiple_of(self.stride) {
                self.newest = Some(entry);
                return;
            }
        }
        self.newest = None;
        self.entries.push(entry);
    }

    /// Number of entries pushed so far.
    pub(super) fn pushed(&self) -> u64 {
        self.pushed
    }

    /// The current interval between kept entries.
    pub(super) fn stride(&self) -> u64 {
        self.stride
    }

    /// The kept entries and the newest one.
    pub(super) fn into_entries(mut self) -> Vec<T> {
        self.entries.extend(self.newest);
        self.entries
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn entries_are_limited_evenly_spaced_and_include_both_ends() {
        for limit in [2, 3, 4, 7, 10, 11] {
            for pushed in 0..200_u64 {
                let mut list = BoundedSeries::new(limit);
                (0..pushed).for_each(|number| list.push(number));
                let (stride, count) = (list.stride(), list.pushed());
                let entries = list.into_entries();
                assert!(entries.len() <= limit, "{limit} {pushed}: {entries:?}");
                assert_eq!(count, pushed);
                assert_eq!(entries.first().copied(), (pushed > 0).then_some(0));
                assert_eq!(entries.last().copied(), pushed.checked_sub(1));
                let but_last = &entries[..entries.len().saturating_sub(1)];
                assert!(but_last.windows(2).all(|pair| pair[1] - pair[0] == stride));
            }
        }
    }

    #[test]
    fn a_long_series_uses_at_least_half_of_the_limit() {
        let mut list = BoundedSeries::new(1000);
        (0..1_000_000).for_each(|number| list.push(number));
        assert!(list.into_entries().len() >= 499);
    }
}
