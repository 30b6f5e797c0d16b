//! The data of a shard: all changes, in their order.

use record::Nanos;

#[derive(Debug, Clone, Default, PartialEq)]
pub(crate) enum Content {
    #[default]
    Absent,
    Text(String),
    /// The holder, when the lock expires, and the last token.
    Lock(Option<String>, Nanos, u64),
    List(Vec<String>),
}

#[derive(Debug, Clone)]
pub(crate) struct Change {
    pub at: Nanos,
    pub key: String,
    pub content: Content,
}

#[derive(Debug, Clone, Default)]
pub(crate) struct Log(pub Vec<Change>);

impl Log {
    /// The number of changes up to this time.
    pub(crate) fn length_at(&self, time: Nanos) -> usize {
        self.0.partition_point(|change| change.at <= time)
    }

    /// What a key held at this time.
    pub(crate) fn get(&self, key: &str, time: Nanos) -> Content {
        let last = self.0[..self.length_at(time)].iter().rfind(|change| change.key == key);
        last.map(|change| change.content.clone()).unwrap_or_default()
    }

    pub(crate) fn go_back_to(&mut self, time: Nanos) {
        self.0.truncate(self.length_at(time));
    }
}
