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
    /// The first violation's message, and the trace sequence numbers of the read and of the write
    /// that later committed into its snapshot. If there is no such write, both are the read's.
    pub(super) violation: Option<(Rc<str>, [u32; 2])>,
}

fn format_value(item: Option<&Item>) -> String {
    item.map_or_else(|| String::from("nothing"), |it| it.value.format())
}

impl SnapshotChecker {
    /// Records a write that committed at the timestamp encoded in its version.
    pub(super) fn record_write(&mut self, item: &Item, seq: u32) {
        self.record_write_at(item, MvccTimestamp::from_version(item.version), seq);
    }

    pub(super) fn record_write_at(&mut self, item: &Item, commit_ts: MvccTimestamp, seq: u32) {
        let key = &item.key;
        self.writes
            .get_or_insert_with(key, || KeyHistory { key: key.clone(), items: Vec::new() })
            .items
            .push((commit_ts, item.clone()));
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
        let mismatch = |writes: &KeyHistory, found: Option<&Item>| {
            let (key, at, expected) =
                (writes.key.text(), read.read_ts.to_duration(), writes.visible_at(read.read_ts));
            (expected != found).then(|| {
                format!(
                    "a read of {key} as of {at} returned {}, expected {}",
                    format_value(found),
                    format_value(expected)
                )
            })
        };
        let violation = match &read.outcome {
            Outcome::Found(item) => self.writes.get(key).and_then(|it| mismatch(it, Some(item))),
            Outcome::Absent => self.writes.get(key).and_then(|it| mismatch(it, None)),
            Outcome::Rows(rows) => {
                // `iter_in_text_order` iterates in key order, starting at the scan's first key.
                let mut scanned = self
                    .writes
                    .iter_in_text_order(key.text())
                    .take_while(|it| read.covers(&it.key));
                scanned.find_map(|it| mismatch(it, rows.get(&it.key)))
            }
            _ => return,
        };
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
