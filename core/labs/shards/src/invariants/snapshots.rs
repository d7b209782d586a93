//! Snapshot read checker. A read must match the writes up to its timestamp. Once it is answered, no
//! write to a key that it covered may commit at or below that timestamp.
//!
//! The checker retains every committed write, so range splits and garbage collection do not affect
//! it. Trace events are identified by their sequence number, `seq`.

use crate::data::MvccTimestamp;
use crate::store::SnapshotRead;
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::cow_log::CowLog;
use shardlab_runtime::client::Outcome;
use shardlab_storage::{CowMap, Item, Key, Keyed, Value};

/// Writes in commit order, with their commit timestamps.
#[derive(Clone, Debug)]
struct KeyHistory {
    key: Key,
    items: Vec<(MvccTimestamp, Item)>,
}

impl Keyed for KeyHistory {
    fn key(&self) -> &Key {
        &self.key
    }
}

impl KeyHistory {
    fn visible_at(&self, read_ts: MvccTimestamp) -> Option<&Item> {
        let mut newest_first = self.items.iter().rev();
        let last = newest_first.find(|(commit_ts, _)| *commit_ts <= read_ts).map(|(_, item)| item);
        last.filter(|it| it.value != Value::Tombstone)
    }
}

#[derive(Clone, Debug, Default)]
pub(super) struct SnapshotChecker {
    writes: CowMap<KeyHistory>,
    /// Each answered read, the sequence number of its trace event, and the highest timestamp of
    /// that read and all earlier ones.
    pub(super) reads: CowLog<(Rc<SnapshotRead>, u32, MvccTimestamp)>,
    /// Reads that covered a key which had been written. Only these count as evidence, because even
    /// a store that ignores timestamps finds nothing under any other key.
    pub(super) reads_of_written_keys: u64,
    /// Reads that were refused, because their versions had been garbage-collected.
    pub(super) refused_reads: u64,
    /// The first violation's message, and the trace sequence numbers of the read and of the write
    /// that later committed into its snapshot. If there is no such write, both are the read's.
    pub(super) violation: Option<(Rc<str>, [u32; 2])>,
}

fn format_value(item: Option<&Item>) -> String {
    item.map_or_else(|| String::from("nothing"), |it| it.value.format())
}

/// Compares the items that a read `found` with the histories of the keys that it covered. Both are
/// in key order.
fn first_mismatch(
    covered: &[&KeyHistory],
    found: &[Item],
    read_ts: MvccTimestamp,
) -> Option<String> {
    let describe = |key: &Key, found: Option<&Item>, expected: Option<&Item>| {
        let (key, at) = (key.text(), read_ts.to_duration());
        let (found, expected) = (format_value(found), format_value(expected));
        format!("a read of {key} as of {at} returned {found}, expected {expected}")
    };
    let mut unmatched = found.iter().peekable();
    for history in covered {
        if unmatched.peek().is_some_and(|item| item.key.text() < history.key.text()) {
            break;
        }
        let (found, expected) =
            (unmatched.next_if(|item| item.key == history.key), history.visible_at(read_ts));
        if found != expected {
            return Some(describe(&history.key, found, expected));
        }
    }
    // An item is left over if its key was never written, or is not one that the read asked for.
    unmatched.next().map(|item| describe(&item.key, Some(item), None))
}

impl SnapshotChecker {
    /// Records a write that committed at the timestamp encoded in its version.
    pub(super) fn record_write(&mut self, item: &Item, seq: u32) {
        let commit_ts = MvccTimestamp::from_version(item.version);
        let key = &item.key;
        let history = self
            .writes
            .get_or_insert_with(key, || KeyHistory { key: key.clone(), items: Vec::new() });
        // Writing the same value again at the same timestamp changes no snapshot.
        let is_repeated = history
            .items
            .last()
            .is_some_and(|(last_ts, last)| *last_ts == commit_ts && last.value == item.value);
        history.items.push((commit_ts, item.clone()));
        if is_repeated {
            return;
        }
        // Search the answered reads, newest first, until all remaining ones have lower timestamps.
        let mut candidate_reads =
            self.reads.iter_from(0).rev().take_while(|(.., max_read_ts)| *max_read_ts >= commit_ts);
        if let Some((read, read_seq, _)) =
            candidate_reads.find(|(it, ..)| it.read_ts >= commit_ts && it.covers(key))
        {
            let (key, at, read) = (key.text(), commit_ts.to_duration(), read.read_ts.to_duration());
            let message = format!("{key} was read as of {read}, and then written as of {at}");
            self.violation.get_or_insert((message.into(), [*read_seq, seq]));
        }
    }

    pub(super) fn check_read(&mut self, read: &Rc<SnapshotRead>, seq: u32) {
        let key = &read.operation.key;
        let found: &[Item] = match &read.outcome {
            Outcome::Found(item) => core::slice::from_ref(&**item),
            Outcome::Absent => &[],
            Outcome::Rows(rows) => &rows.items,
            _ => {
                self.refused_reads += 1;
                return;
            }
        };
        let covered: Vec<&KeyHistory> = match &read.outcome {
            Outcome::Rows(_) => {
                let from_start = self.writes.iter_in_text_order(key.text());
                from_start.take_while(|history| read.covers(&history.key)).collect()
            }
            _ => self.writes.get(key).into_iter().collect(),
        };
        self.reads_of_written_keys += u64::from(!covered.is_empty());
        let violation = first_mismatch(&covered, found, read.read_ts);
        if let Some(message) = violation {
            self.violation.get_or_insert((message.into(), [seq, seq]));
        }
        let max_read_ts = self
            .reads
            .last()
            .map_or(read.read_ts, |(.., max_read_ts)| read.read_ts.max(*max_read_ts));
        self.reads.push((read.clone(), seq, max_read_ts));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::configuration::ShardId;
    use alloc::vec;
    use shardlab_runtime::client::{Op, ScanRows};
    use shardlab_storage::Version;

    fn item(key: &str) -> Item {
        Item { key: Key::new(key), version: Version(1), value: Value::Text("v".into()) }
    }

    /// Whether the checker accepts the outcome, in a store in which only `b` was written.
    fn accepts(operation: Op, outcome: Outcome) -> bool {
        let mut checker = SnapshotChecker::default();
        checker.record_write(&item("b"), 0);
        let (read_ts, horizon) = (MvccTimestamp(5), MvccTimestamp(0));
        let read = SnapshotRead { shard: ShardId(0), operation, read_ts, outcome, horizon };
        checker.check_read(&Rc::new(read), 1);
        checker.violation.is_none()
    }

    #[test]
    fn key_that_was_never_written_must_not_be_found() {
        for (key, is_correct) in [("a", false), ("b", true)] {
            let outcome = Outcome::Found(Rc::new(item(key)));
            assert_eq!(accepts(Op::get(Key::new(key)), outcome), is_correct, "{key}");
        }
        for keys in [vec!["b"], vec![], vec!["a", "b"], vec!["b", "c"], vec!["b", "b"]] {
            let (from, items) = (Key::new("a"), keys.iter().copied().map(item).collect());
            let outcome = Outcome::Rows(ScanRows::new(&from, items, None, Vec::new()));
            assert_eq!(accepts(Op::scan(from, 9), outcome), keys == ["b"], "{keys:?}");
        }
    }
}
