//! Remembers where in the trace the entries at the end of each log were appended.
//!
//! The page shows the tail of every log, and explains an entry from the events around its append.
//! In an idle group or on a crashed node, that may have been an hour ago, which is too far back to
//! search the trace for it.

use crate::system::kv::Kv;
use crate::view::inspect::MAX_VISIBLE_ENTRIES;
use alloc::collections::BTreeMap;
use core::ops::RangeInclusive;
use shardlab_base::NodeId;
use shardlab_base::cow_log::CowLog;
use shardlab_raft::{Entry, Index};

/// The entries that the trace event `seq` added to a log.
#[derive(Clone, Debug)]
struct Append {
    indexes: RangeInclusive<u64>,
    terms: RangeInclusive<u32>,
    seq: u32,
}

/// The latest appends of each node, oldest first.
#[derive(Clone, Debug, Default)]
pub(crate) struct RecentAppends(BTreeMap<NodeId, CowLog<Append>>);

impl RecentAppends {
    pub(crate) fn record(&mut self, node: NodeId, seq: u32, after: Index, entries: &[Entry<Kv>]) {
        let (Some(first), Some(last)) = (entries.first(), entries.last()) else { return };
        let appends = self.0.entry(node).or_default();
        // Drop the oldest third in one go. That leaves twice as many appends as the page shows
        // entries, because truncating a log's tail brings older entries back into view.
        if appends.len() == 3 * MAX_VISIBLE_ENTRIES {
            appends.drop_front(MAX_VISIBLE_ENTRIES);
        }
        let indexes = after.next().0..=after.0 + entries.len() as u64;
        appends.push(Append { indexes, terms: first.term.0..=last.term.0, seq });
    }

    /// The earliest remembered event that appended the entry to some log.
    pub(crate) fn first_seq(&self, index: u64, term: u32) -> Option<u32> {
        let appends = self.0.values().flat_map(|appends| appends.iter_from(0));
        let matching = appends
            .filter(|append| append.indexes.contains(&index) && append.terms.contains(&term));
        matching.map(|append| append.seq).min()
    }
}
