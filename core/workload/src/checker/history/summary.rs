//! Remembers which retired writes each row may still show. `windows` defines *retired*.
//!
//! A row may keep a version for an hour, so a window needs writers that ended long before it. The
//! summary has the writes that no retired commit has replaced, which is usually one for each row. A
//! list shows all its appends, so those all stay.
//!
//! For example, T3 writes a row, T5 replaces that version, and both are retired. A window that uses
//! the row gets T5 back, with only its accesses to the window's rows. Leaving accesses out removes
//! dependencies and adds none, so it cannot cause a false alarm.

use super::{Attempt, Freshness};
use crate::Access;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::{rc::Rc, vec::Vec};
use shardlab_check::isolation::TxnOutcome;
use shardlab_storage::{CowTree, OrderedStore};

/// A row of a dataset.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct RowId {
    key: u64,
    dataset: &'static str,
}

impl RowId {
    pub(super) fn of(dataset: &'static str, access: &Access) -> Self {
        let (Access::Read { key, .. }
        | Access::Write { key }
        | Access::ReadList { key, .. }
        | Access::Append { key }) = access;
        Self { key: *key, dataset }
    }
}

/// A retired attempt's write to one row. `txn` is also the version that it stored.
#[derive(Clone, Copy, Debug)]
struct RetiredWrite {
    txn: u64,
    phase: usize,
    begin_seq: u32,
    end_seq: u32,
    outcome: TxnOutcome,
    /// The version that the attempt read before it wrote.
    replaced: Option<u64>,
}

/// The retired writes that one row may still show.
#[derive(Clone, Debug, Default)]
struct RowSummary {
    writes: Rc<[RetiredWrite]>,
    is_list: bool,
    /// The highest version that was dropped although its outcome is unknown. Such a write has
    /// probably failed, but might still commit.
    in_doubt_through: u64,
}

/// The summary's knowledge of a version whose writer is not in the window.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum VersionStatus {
    /// The summary has the write, so a read of it can be checked as usual.
    Retained,
    /// The version may be that of a dropped write with an unknown outcome, so a read of it is
    /// neither right nor wrong for certain.
    InDoubt,
    /// A retired commit has replaced the version, or it was never committed.
    Obsolete,
}

/// The retired writes that later attempts may still read.
#[derive(Clone, Debug, Default)]
pub(super) struct Summary {
    rows: CowTree<RowId, RowSummary>,
}

impl Summary {
    /// Adds the writes of `attempt`, and drops those that they replace.
    pub(super) fn retire(&mut self, dataset: &'static str, attempt: &Attempt) {
        let Attempt { txn, phase, begin_seq, outcome, .. } = *attempt;
        if outcome == TxnOutcome::Aborted {
            return;
        }
        let accesses = &attempt.effects.accesses;
        for (position, access) in accesses.iter().enumerate() {
            if !super::is_write(access) {
                continue;
            }
            let id = RowId::of(dataset, access);
            let replaced = accesses[..position].iter().rev().find_map(|earlier| match *earlier {
                Access::Read { key, version } if key == id.key => Some(version),
                _ => None,
            });
            let mut row = self.rows.get(&id).map_or_default(|(_, row)| row.clone());
            row.is_list = matches!(access, Access::Append { .. });
            let end_seq = attempt.last_seq();
            row.insert(RetiredWrite { txn, phase, begin_seq, end_seq, outcome, replaced });
            self.rows.put((id, row));
        }
    }

    pub(super) fn status(&self, id: RowId, version: u64) -> VersionStatus {
        match self.rows.get(&id) {
            Some((_, row)) if row.has_version(version) => VersionStatus::Retained,
            Some((_, row)) if version <= row.in_doubt_through => VersionStatus::InDoubt,
            _ => VersionStatus::Obsolete,
        }
    }

    /// The retired attempts whose writes `rows` may show, with only their accesses to those rows.
    pub(super) fn writers_of(&self, rows: &BTreeSet<RowId>) -> Vec<Attempt> {
        let mut writers = BTreeMap::new();
        for (id, row) in rows.iter().filter_map(|id| self.rows.get(id)) {
            for write in row.writes.iter() {
                let writer = writers.entry(write.txn).or_insert_with(|| write.empty_attempt());
                let (accesses, key) = (&mut Rc::make_mut(&mut writer.effects).accesses, id.key);
                accesses.extend(write.replaced.map(|version| Access::Read { key, version }));
                accesses.push(if row.is_list {
                    Access::Append { key }
                } else {
                    Access::Write { key }
                });
            }
        }
        writers.into_values().collect()
    }
}

impl RowSummary {
    fn has_version(&self, version: u64) -> bool {
        self.writes.iter().any(|write| write.txn == version)
    }

    /// A commit replaces the version that it has read, and those that were written before it began.
    fn insert(&mut self, new: RetiredWrite) {
        if self.has_version(new.txn) {
            return;
        }
        let mut writes = self.writes.to_vec();
        if !self.is_list && new.outcome == TxnOutcome::Committed {
            writes.retain(|old| new.replaced != Some(old.txn));
            writes.retain(|old| {
                let is_earlier = old.end_seq < new.begin_seq;
                if is_earlier && old.outcome == TxnOutcome::Unknown {
                    self.in_doubt_through = self.in_doubt_through.max(old.txn);
                }
                !is_earlier
            });
        }
        writes.push(new);
        self.writes = writes.into();
    }
}

impl RetiredWrite {
    fn empty_attempt(&self) -> Attempt {
        Attempt {
            phase: self.phase,
            txn: self.txn,
            begin_seq: self.begin_seq,
            horizon_seq: self.begin_seq,
            freshness: Freshness::Current,
            end_seq: Some(self.end_seq),
            outcome: self.outcome,
            effects: Rc::default(),
            wrong_result: None,
        }
    }
}
