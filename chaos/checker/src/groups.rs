//! Many short lists in one flat array (compressed sparse rows).

use std::ops::Range;

/// Items in numbered groups. Within a group, they keep the order in which they were added.
#[derive(Debug, Clone, Default)]
pub(crate) struct Groups<T> {
    /// Group `g` is `items[starts[g]..starts[g + 1]]`.
    starts: Vec<u32>,
    items: Vec<T>,
}

/// Receives the items of [`Groups::collect`].
pub(crate) struct Filler<T> {
    groups: Groups<T>,
    is_counting: bool,
}

impl<T> Filler<T> {
    #[inline]
    pub(crate) fn push(&mut self, group: u32, item: T) {
        let next = &mut self.groups.starts[group as usize + 1];
        if !self.is_counting {
            self.groups.items[*next as usize] = item;
        }
        *next += 1;
    }
}

impl<T: Copy + Default> Groups<T> {
    /// Calls `fill` twice, to count the items and to store them, so no item is ever held twice. Both calls must push the same items.
    ///
    /// # Panics
    ///
    /// With 2³² items or more.
    pub(crate) fn collect(count: usize, mut fill: impl FnMut(&mut Filler<T>)) -> Groups<T> {
        let mut filler =
            Filler { groups: Groups { starts: vec![0; count + 1], items: Vec::new() }, is_counting: true };
        fill(&mut filler);
        // Each count becomes the start of its group, one place too far. Storing the items moves it on to the start of the next group.
        let mut total = 0_u32;
        for start in &mut filler.groups.starts {
            let size = std::mem::replace(start, total);
            total = total.checked_add(size).expect("there are fewer than 2³² items");
        }
        filler.groups.items = vec![T::default(); total as usize];
        filler.is_counting = false;
        fill(&mut filler);
        filler.groups
    }

    /// Keeps only these groups, in ascending order, and numbers them anew. `map` gets the old group of each item, and replaces or drops it.
    pub(crate) fn retain(&mut self, groups: &[u32], mut map: impl FnMut(u32, T) -> Option<T>) {
        let mut starts = Vec::with_capacity(groups.len() + 1);
        let mut kept = 0;
        starts.push(0);
        for group in groups {
            for at in self.range(*group) {
                if let Some(item) = map(*group, self.items[at]) {
                    self.items[kept] = item;
                    kept += 1;
                }
            }
            starts.push(kept as u32);
        }
        self.starts = starts;
        self.items.truncate(kept);
        self.items.shrink_to_fit();
    }
}

impl<T> Groups<T> {
    /// No groups yet, but memory for so many, and for so many items.
    pub(crate) fn with_capacity(groups: usize, items: usize) -> Groups<T> {
        let mut starts = Vec::with_capacity(groups + 1);
        starts.push(0);
        let items = Vec::with_capacity(items);
        Groups { starts, items }
    }

    /// Adds a group after all others.
    pub(crate) fn push(&mut self, items: impl IntoIterator<Item = T>) {
        self.items.extend(items);
        let end = u32::try_from(self.items.len()).expect("there are fewer than 2³² items");
        self.starts.push(end);
    }

    /// The number of groups.
    pub(crate) fn count(&self) -> usize {
        self.starts.len().saturating_sub(1)
    }

    /// The place of a group in [`Groups::items`].
    #[inline]
    pub(crate) fn range(&self, group: u32) -> Range<usize> {
        self.starts[group as usize] as usize..self.starts[group as usize + 1] as usize
    }

    #[inline]
    pub(crate) fn of(&self, group: u32) -> &[T] {
        &self.items[self.range(group)]
    }

    pub(crate) fn of_mut(&mut self, group: u32) -> &mut [T] {
        let range = self.range(group);
        &mut self.items[range]
    }

    /// The items of all groups.
    #[inline]
    pub(crate) fn items(&self) -> &[T] {
        &self.items
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn items_keep_their_group_and_their_order() {
        let mut groups = Groups::collect(4, |groups| {
            for (group, item) in [(2, 'a'), (0, 'b'), (2, 'c'), (3, 'd'), (2, 'e')] {
                groups.push(group, item);
            }
        });
        let texts = |groups: &Groups<char>| -> Vec<String> {
            (0..groups.count() as u32).map(|group| groups.of(group).iter().collect()).collect()
        };
        assert_eq!(texts(&groups), ["b", "", "ace", "d"]);
        groups.retain(&[1, 2, 3], |_, item| (item != 'c').then(|| item.to_ascii_uppercase()));
        assert_eq!(texts(&groups), ["", "AE", "D"]);
    }
}
