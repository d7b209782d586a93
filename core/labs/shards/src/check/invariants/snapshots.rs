//! Checks that snapshot reads are correct and repeatable.
//!
//! The checker keeps its own history of the committed writes, which splits and garbage collection
//! do not affect. It compares each read with that history. It also remembers the reads, because a
//! later write can make one wrong in hindsight.
//!
//! For example, a read as of 90 ms finds x = 1. If x = 2 then commits with the timestamp 40 ms, the
//! same read would now return 2, which is a violation. Trace events are identified by their
//! sequence number, `seq`.
//!
//! The checker forgets reads and superseded writes below its own *horizon*, which follows simulated
//! time instead of the store's garbage collection. A store that collects too early is therefore
//! still caught. An operation that would need something forgotten is counted as unchecked.

use crate::system::data::MvccTimestamp;
use crate::system::store::SnapshotRead;
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::cow_log::CowLog;
use shardlab_base::{Duration, Time};
use shardlab_runtime::client::Outcome;
use shardlab_storage::{CowMap, Item, Key, Keyed, Value};

/// How much longer than the store the checker keeps versions, to allow for slow clocks.
const RETENTION_MARGIN: Duration = Duration::seconds(60);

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
    is_pruned: bool,
}

impl Keyed for KeyHistory {
    fn key(&self) -> &Key {
        &self.key
    }
}

impl KeyHistory {
    /// Drops the writes that no read at or above `horizon` can see.
    fn prune(&mut self, horizon: MvccTimestamp) {
        let old_writes = self.writes.iter().take_while(|write| write.commit_ts < horizon).count();
        if old_writes > 1 {
            self.writes.drain(..old_writes - 1);
            self.is_pruned = true;
        }
    }

    fn is_forgotten_at(&self, read_ts: MvccTimestamp) -> bool {
        self.is_pruned && self.writes.iter().all(|write| write.commit_ts > read_ts)
    }

    fn visible_at(&self, read_ts: MvccTimestamp) -> Option<&Item> {
        let mut newest_first = self.writes.iter().rev();
        let last = newest_first.find(|write| write.commit_ts <= read_ts)?;
        (last.item.value != Value::Tombstone).then_some(&last.item)
    }
}

/// A snapshot read that was not refused.
#[derive(Clone, Debug)]
struct AnsweredRead {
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
    reads: CowLog<AnsweredRead>,
    /// The time for which the store is configured to keep old versions.
    pub(super) retention: Duration,
    horizon: MvccTimestamp,
    /// The highest timestamp of a read that has been dropped from `reads`.
    forgotten_read_ts: Option<MvccTimestamp>,
    pub(super) checked_reads: usize,
    /// Reads and writes whose timestamps lay in the forgotten part of the history.
    pub(super) unchecked_operations: u64,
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
    /// Forgets the reads below the new horizon. A key's writes are pruned when it is next written.
    pub(super) fn advance_horizon(&mut self, now: Time) {
        self.horizon = MvccTimestamp::before(now, self.retention + RETENTION_MARGIN);
        while let Some(oldest) = self.reads.get(0).filter(|read| read.max_read_ts < self.horizon) {
            self.forgotten_read_ts = self.forgotten_read_ts.max(Some(oldest.max_read_ts));
            self.reads.drop_front(1);
        }
    }

    /// Records a write that committed at the timestamp encoded in its version.
    pub(super) fn record_write(&mut self, item: &Item, seq: u32) {
        let commit_ts = MvccTimestamp::from_version(item.version);
        let key = &item.key;
        let history = self.writes.get_or_insert_with(key, || KeyHistory {
            key: key.clone(),
            writes: Vec::new(),
            is_pruned: false,
        });
        history.prune(self.horizon);
        // Writing the same value again at the same timestamp changes no snapshot.
        let is_repeated = history
            .writes
            .last()
            .is_some_and(|last| last.commit_ts == commit_ts && last.item.value == item.value);
        history.writes.push(CommittedWrite { commit_ts, item: item.clone() });
        if is_repeated {
            return;
        }
        self.unchecked_operations += u64::from(Some(commit_ts) <= self.forgotten_read_ts);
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
        let violation = if covered.iter().any(|history| history.is_forgotten_at(read.read_ts)) {
            self.unchecked_operations += 1;
            None
        } else {
            self.checked_reads += 1;
            self.reads_of_written_keys += u64::from(!covered.is_empty());
            first_mismatch(&covered, found, read.read_ts)
        };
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

    fn written_at(second: u64) -> Item {
        Item { version: Version(second * 1_000_000_000), ..item("b") }
    }

    /// A read of `b` as of `second` that finds the write of `found_second`.
    fn read_at(second: u64, found_second: u64) -> Rc<SnapshotRead> {
        Rc::new(SnapshotRead {
            shard: ShardId(0),
            operation: Op::get(Key::new("b")),
            read_ts: MvccTimestamp(second * 1_000),
            outcome: Outcome::Found(Rc::new(written_at(found_second))),
            horizon: MvccTimestamp(0),
        })
    }

    #[test]
    fn violations_are_found_after_pruning() {
        let mut checker = SnapshotChecker::default();
        for second in 1..=600 {
            checker.advance_horizon(Time(second * 1_000_000));
            checker.record_write(&written_at(second), 0);
            checker.check_read(&read_at(second, second), 0);
        }
        assert!(checker.reads.len() < 70);
        assert!(checker.writes.iter().all(|history| history.writes.len() < 70));
        checker.check_read(&read_at(5, 5), 0);
        assert!(checker.violation.is_none());
        assert_eq!((checker.checked_reads, checker.unchecked_operations), (600, 1));

        let mut with_lost_version = checker.clone();
        with_lost_version.check_read(&read_at(590, 600), 0);
        assert!(with_lost_version.violation.is_some());
        checker.record_write(&written_at(590), 0);
        assert!(checker.violation.is_some(), "the write commits into a snapshot that was read");
    }
}
