//! Buffers the writes to a migrating shard in order, for the `atomic-slot` strategy.
//!
//! After the first round of a copy, only recent writes remain to be sent, and finding them by
//! scanning the shard is wasteful. The source's leader therefore keeps them in memory. For example,
//! if the target's cursor is at version 6 and the buffer holds 5 to 8, the next batch is 6 to 8.
//!
//! The buffer is only an optimization. If it lacks the next write, as after a change of leader or
//! an overflow, the copy falls back to scanning. The [crate documentation](crate) defines versions,
//! rounds and cursors.

use super::chunk::{CopyCursor, NextItems};
use super::data::is_next_version;
use alloc::collections::VecDeque;
use alloc::vec::Vec;
use shardlab_storage::Item;

/// On overflow the buffer resets and the copy continues from the shard itself.
const MAX_STREAM_BYTES: u64 = 1 << 20;

/// The latest writes to one shard that its target has not acknowledged.
#[derive(Clone, Debug, Default)]
pub struct WriteStream {
    /// Consecutive writes without gaps. A version combines a timestamp with the shard's write
    /// counter. `is_next_version(expected, actual)` requires equal counters, but allows `actual` a
    /// later timestamp.
    items: VecDeque<Item>,
    bytes: u64,
}

impl WriteStream {
    /// Appends a write. After a gap or an overflow, the buffer starts again with this write.
    pub fn push(&mut self, item: &Item) {
        let is_contiguous = self
            .items
            .back()
            .is_none_or(|last| is_next_version(last.version.0 + 1, item.version.0));
        if !is_contiguous || self.bytes + item.bytes() > MAX_STREAM_BYTES {
            *self = Self::default();
        }
        self.bytes += item.bytes();
        self.items.push_back(item.clone());
    }

    /// Drops the writes below `version`, which the target has.
    pub fn truncate_before(&mut self, version: u64) {
        while let Some(item) = self.items.pop_front_if(|item| item.version.0 < version) {
            self.bytes -= item.bytes();
        }
    }

    /// Up to `max_bytes` of writes after the cursor (at least one write), and the advanced cursor.
    /// `None` if the next write is not buffered, or a scan of the shard has yet to finish.
    #[must_use]
    pub fn next_batch(&self, cursor: &CopyCursor, max_bytes: u64) -> Option<NextItems> {
        let first = self.items.partition_point(|item| item.version.0 < cursor.from_version);
        let is_contiguous = is_next_version(cursor.from_version, self.items.get(first)?.version.0);
        if !cursor.is_between_rounds() || !is_contiguous {
            return None;
        }
        let mut remaining = max_bytes;
        let mut batch = Vec::new();
        for item in self.items.iter().skip(first) {
            if !batch.is_empty() && item.bytes() > remaining {
                break;
            }
            remaining = remaining.saturating_sub(item.bytes());
            batch.push(item.clone());
        }
        let last_version = batch.last()?.version.0;
        // The target now has the shard as of `to_version`, and the copy resumes at `from_version`.
        let end = CopyCursor {
            from_version: last_version + 1,
            to_version: last_version,
            last_key: None,
            ..*cursor
        };
        Some(NextItems { items: batch, end })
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
    fn yields_only_contiguous_writes() {
        let mut stream = WriteStream::default();
        for version in 5..9 {
            stream.push(&item(version));
        }
        let cursor = |from| CopyCursor {
            round: 1,
            from_version: from,
            to_version: from - 1,
            ..CopyCursor::default()
        };
        let NextItems { items, end } =
            stream.next_batch(&cursor(6), 1).expect("version 6 should be buffered");
        assert_eq!((items.len(), end.from_version), (1, 7));
        assert_eq!(stream.next_batch(&cursor(6), 1_000).map(|next| next.items.len()), Some(3));
        assert_eq!(stream.next_batch(&cursor(4), 1_000), None);
        assert_eq!(stream.next_batch(&cursor(9), 1_000), None);
        // A gap discards earlier writes.
        stream.push(&item(12));
        assert_eq!(stream.next_batch(&cursor(6), 1_000), None);
        stream.truncate_before(13);
        assert_eq!((stream.items.len(), stream.bytes), (0, 0));
    }
}
