//! The observations of the writers: what each side acknowledged, what it failed, and how fast.

use super::choice::{Operation, WriteKind};
use super::statements::TableWrites;
use super::{Side, WriteCounts};
use std::collections::BTreeSet;
use std::time::{Duration, Instant};

/// The time that one write took, and the side that acknowledged it, if any.
pub(super) struct Wait {
    pub started: Instant,
    pub ended: Instant,
    pub side: Option<Side>,
}

#[derive(Default)]
pub(super) struct WriteLog {
    pub on_source: WriteCounts,
    pub on_target: WriteCounts,
    /// Writes that found their row in another state than the last acknowledged write left it in.
    pub lost_writes: u64,
    /// Values that a sequence returned twice.
    pub repeated_ids: u64,
    /// Descriptions of the errors that no generated value explains.
    pub errors: BTreeSet<String>,
    pub waits: Vec<Wait>,
    acknowledged_kinds: BTreeSet<(Side, WriteKind)>,
}

impl WriteLog {
    /// The longest wait that overlaps a period.
    pub(super) fn longest_wait(&self, from: Instant, until: Instant) -> Duration {
        let overlapping =
            self.waits.iter().filter(|wait| wait.started < until && wait.ended > from);
        overlapping.map(|wait| wait.ended - wait.started).max().unwrap_or_default()
    }

    /// The side that acknowledged the last write, or `default` if none did.
    pub(super) fn last_side(&self, default: Side) -> Side {
        let acknowledged = self.waits.iter().filter(|wait| wait.side.is_some());
        acknowledged.max_by_key(|wait| wait.ended).and_then(|wait| wait.side).unwrap_or(default)
    }

    /// Describes the kinds of write that `origin` has acknowledged, but the other side has not. Key
    /// updates are left out, because they are made only on the source.
    pub(super) fn unproven_writes(&self, origin: Side, tables: &[TableWrites]) -> Vec<String> {
        let is_unproven = |&&(side, kind): &&(Side, WriteKind)| {
            side == origin
                && kind.operation != Operation::KeyUpdate
                && !self.acknowledged_kinds.contains(&(origin.other(), kind))
        };
        let describe = |(_, kind): &(Side, WriteKind)| {
            let (destination, write) =
                (origin.other(), tables[kind.table].describe(kind.operation));
            format!("the {destination} acknowledged no {write}, although the {origin} did")
        };
        self.acknowledged_kinds.iter().filter(is_unproven).map(describe).collect()
    }

    pub(super) fn count_acknowledged(&mut self, side: Side, kind: WriteKind) {
        self.acknowledged_kinds.insert((side, kind));
        let counts = self.counts(side);
        match kind.operation {
            Operation::Insert => counts.inserts += 1,
            Operation::Update => counts.updates += 1,
            Operation::KeyUpdate => counts.key_updates += 1,
            Operation::Delete => counts.deletes += 1,
        }
    }

    pub(super) fn merge(&mut self, other: Self) {
        self.on_source.add(other.on_source);
        self.on_target.add(other.on_target);
        self.lost_writes += other.lost_writes;
        self.repeated_ids += other.repeated_ids;
        self.errors.extend(other.errors);
        self.waits.extend(other.waits);
        self.acknowledged_kinds.extend(other.acknowledged_kinds);
    }

    pub(super) fn counts(&mut self, side: Side) -> &mut WriteCounts {
        if side == Side::Source { &mut self.on_source } else { &mut self.on_target }
    }
}
