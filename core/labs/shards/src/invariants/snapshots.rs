//! Checks that snapshot reads are correct and repeatable.
//!
//! The checker keeps its own history of every committed write, which splits and garbage collection
//! do not affect. It compares each read with that history. It also remembers the reads, because a
//! later write can make one wrong in hindsight.
//!
//! For example, a read as of 90 ms finds x = 1. If x = 2 then commits with the timestamp 40 ms, the
//! same read would now return 2, which is a violation. Trace events are identified by their
//! sequence number, `seq`.

use crate::data::MvccTimestamp;
use crate::store::SnapshotRead;
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::cow_log::CowLog;
use shardlab_runtime::client::Outcome;
use shardlab_storage::{CowMap, Item, Key, Keyed, Value};

#[derive(Clone, Debug)]
struct CommittedWrite {
    commit_ts: MvccTimestamp,
    item: Item,
}

/// The writes to one key, in commit order.
#[derive(Clone, Debug)]
struct KeyHistory {
    key: Key,
    writes: Vec<CommittedWrite>,
}

impl Keyed for KeyHistory {
    fn key(&self) -> &Key {
        &self.key
    }
}

impl KeyHistory {
    fn visible_at(&self, read_ts: MvccTimestamp) -> Option<&Item> {
        let mut newest_first = self.writes.iter().rev();
        let last = newest_first.find(|write| write.commit_ts <= read_ts)?;
        (last.item.value != Value::Tombstone).then_some(&last.item)
    }
}

/// A snapshot read that was not refused.
#[derive(Clone, Debug)]
pub(super) struct AnsweredRead {
    read: Rc<SnapshotRead>,
    seq: u32,
    /// The highest timestamp of this read and all earlier ones, which bounds a backward search.
    max_read_ts: MvccTimestamp,
}

/// A read that disagrees with the committed writes.
#[derive(Clone, Debug)]
pub(super) struct SnapshotViolation {
    pub(super) message: Rc<str>,
    /// The `seq` of the read, and of the write that later committed into its snapshot. If there is
    /// no such write, both are the read's.
    pub(super) events: [u32; 2],
}

/// The writes and snapshot reads of one cluster, and the first violation among them.
#[derive(Clone, Debug, Default)]
pub(super) struct SnapshotChecker {
    writes: CowMap<KeyHistory>,
    pub(super) reads: CowLog<AnsweredRead>,
    /// Reads that covered a key which had been written. Only these count as evidence, because even
    /// a store that ignores timestamps finds nothing under any other key.
    pub(super) reads_of_written_keys: u64,
    /// Reads that were refused, because their versions had been garbage-collected.
    pub(super) refused_reads: u64,
    pub(super) violation: Option<SnapshotViolation>,
}

fn format_value(item: Option<&Item>) -> String {
    item.map_or_else(|| String::from("nothing"), |item| item.value.format())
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
        let found = unmatched.next_if(|item| item.key == history.key);
        let expected = history.visible_at(read_ts);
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
            .get_or_insert_with(key, || KeyHistory { key: key.clone(), writes: Vec::new() });
        // Writing the same value again at the same timestamp changes no snapshot.
        let is_repeated = history
            .writes
            .last()
            .is_some_and(|last| last.commit_ts == commit_ts && last.item.value == item.value);
        history.writes.push(CommittedWrite { commit_ts, item: item.clone() });
        if is_repeated {
            return;
        }
        // Search the answered reads, newest first, until all remaining ones have lower timestamps.
        let newest_first = self.reads.iter_from(0).rev();
        let mut candidates = newest_first.take_while(|answered| answered.max_read_ts >= commit_ts);
        let invalidated = candidates
            .find(|answered| answered.read.read_ts >= commit_ts && answered.read.covers(key));
        if let Some(answered) = invalidated {
            let (read_ts, write_ts) =
                (answered.read.read_ts.to_duration(), commit_ts.to_duration());
            let key = key.text();
            let message =
                format!("{key} was read as of {read_ts}, and then written as of {write_ts}").into();
            self.violation
                .get_or_insert(SnapshotViolation { message, events: [answered.seq, seq] });
        }
    }

    /// Compares a read with the writes so far, and remembers it for later ones.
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
            self.violation
                .get_or_insert(SnapshotViolation { message: message.into(), events: [seq, seq] });
        }
        let max_read_ts = self
            .reads
            .last()
            .map_or(read.read_ts, |previous| read.read_ts.max(previous.max_read_ts));
        self.reads.push(AnsweredRead { read: read.clone(), seq, max_read_ts });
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
