//! Ordered buffer of writes since a copy began. It lives in the source leader's memory; a new
//! leader starts empty.

use super::copy::Mark;
use super::data::is_next;
use alloc::collections::VecDeque;
use alloc::vec::Vec;
use shardlab_storage::Item;

/// On overflow the buffer resets and the copy continues from the shard itself.
const STREAM_MAX: u64 = 1 << 20;

#[derive(Clone, Debug, Default)]
pub struct Stream {
    /// Consecutive versions without gaps.
    items: VecDeque<Item>,
    bytes: u64,
}

impl Stream {
    pub fn push(&mut self, item: &Item) {
        let follows =
            self.items.back().is_none_or(|last| is_next(last.version.0 + 1, item.version.0));
        if !follows || self.bytes + item.bytes() > STREAM_MAX {
            *self = Self::default();
        }
        self.bytes += item.bytes();
        self.items.push_back(item.clone());
    }

    pub fn forget_before(&mut self, version: u64) {
        while let Some(item) = self.items.pop_front_if(|item| item.version.0 < version) {
            self.bytes -= item.bytes();
        }
    }

    /// About `bytes` of writes after the cursor, and the advanced cursor. `None` if the next write
    /// is not buffered.
    #[must_use]
    pub fn behind(&self, copy: &Mark, bytes: u64) -> Option<(Vec<Item>, Mark)> {
        let first = self.items.partition_point(|item| item.version.0 < copy.from);
        let follows = is_next(copy.from, self.items.get(first)?.version.0);
        if copy.round == 0 || copy.cursor.is_some() || !follows {
            return None;
        }
        let mut room = bytes;
        let mut next = Vec::new();
        for item in self.items.iter().skip(first) {
            if !next.is_empty() && item.bytes() > room {
                break;
            }
            room = room.saturating_sub(item.bytes());
            next.push(item.clone());
        }
        let upto = next.last()?.version.0;
        Some((next, Mark { from: upto + 1, upto, cursor: None, ..*copy }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use shardlab_storage::{Key, Value, Version};

    fn item(version: u64) -> Item {
        Item { key: Key::new("x"), version: Version(version), value: Value::Text("v".into()) }
    }

    #[test]
    fn a_copy_gets_each_write_in_order_or_nothing() {
        let mut stream = Stream::default();
        for version in 5..9 {
            stream.push(&item(version));
        }
        let copy = |from| Mark { round: 1, from, upto: from - 1, ..Mark::default() };
        let (items, upto) = stream.behind(&copy(6), 1).expect("it has them");
        assert_eq!((items.len(), upto.from), (1, 7));
        assert_eq!(stream.behind(&copy(6), 1_000).map(|(items, _)| items.len()), Some(3));
        assert_eq!(stream.behind(&copy(4), 1_000), None);
        assert_eq!(stream.behind(&copy(9), 1_000), None);
        // A gap discards earlier writes.
        stream.push(&item(12));
        assert_eq!(stream.behind(&copy(6), 1_000), None);
        stream.forget_before(13);
        assert_eq!((stream.items.len(), stream.bytes), (0, 0));
    }
}
