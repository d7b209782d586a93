//! The Raft state machine of a replicated database: a table of committed rows, to which each log
//! entry applies the writes of one transaction. Concurrency control has already happened on the
//! leader (`replica.rs`), so applying an entry cannot fail. The crate root defines the terms.

use super::message::StepOutcome;
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::sync::Arc;
use alloc::vec::Vec;
use shardlab_base::hash::StableHasher;
use shardlab_raft::app::App;
use shardlab_raft::{Index, entry::Payload};

/// Simulated encoded size of a row value or sequence number.
pub(crate) const VALUE_BYTES: u64 = 8;
const COMMIT_HEADER_BYTES: u64 = 8;

/// The final value that a transaction gave to one row.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct RowWrite {
    pub row: Arc<str>,
    /// `None` for a deletion.
    pub value: Option<i64>,
}

impl RowWrite {
    /// The simulated size of the write on disk.
    pub(crate) fn bytes(&self) -> u64 {
        self.row.len() as u64 + VALUE_BYTES
    }

    pub(crate) fn apply_to(&self, rows: &mut BTreeMap<Arc<str>, i64>) {
        match self.value {
            Some(value) => rows.insert(self.row.clone(), value),
            None => rows.remove(&self.row),
        };
    }
}

/// The writes of one or more commits, in the order in which they apply.
pub type RowWrites = Vec<RowWrite>;

/// The log entry of one committed transaction.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct CommitRecord {
    pub rows: RowWrites,
    /// `None` unless the commit is a session's.
    pub session_step: Option<CommitStep>,
}

/// The step with which a session committed. It is logged so that a later leader can report the
/// outcome and recognize a retransmission.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct CommitStep {
    pub outcome: Rc<StepOutcome>,
    /// The step's sequence number within its session.
    pub seq: u32,
}

/// The state that results from applying the log.
#[derive(Clone, Debug, Default)]
pub struct ReplicatedTable {
    pub rows: BTreeMap<Arc<str>, i64>,
    /// Sequence number of each session's last commit step, to recognize retransmissions.
    pub dedup_table: BTreeMap<Arc<str>, u32>,
    /// Whether the first log entry, which writes the scenario's initial rows, has been applied.
    pub initialized: bool,
}

/// The Raft application that applies `CommitRecord`s to a `ReplicatedTable`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct TableApp;

impl Payload for TableApp {
    type Command = Rc<CommitRecord>;
    type State = Rc<ReplicatedTable>;

    fn command_bytes(commit: &Rc<CommitRecord>) -> u64 {
        COMMIT_HEADER_BYTES + commit.rows.iter().map(RowWrite::bytes).sum::<u64>()
    }

    fn state_bytes(table: &Rc<ReplicatedTable>) -> u64 {
        let names = table.rows.keys().chain(table.dedup_table.keys());
        names.map(|name| name.len() as u64 + VALUE_BYTES).sum()
    }

    fn state_digest(table: &Rc<ReplicatedTable>) -> u64 {
        let rows: Vec<(&Arc<str>, &i64)> = table.rows.iter().collect();
        StableHasher::of(&rows)
    }
}

impl App for TableApp {
    type Output = Rc<CommitRecord>;
    type Options = ();

    fn initial_state() -> Rc<ReplicatedTable> {
        Rc::default()
    }

    fn apply(
        table: &mut Rc<ReplicatedTable>,
        _: Index,
        commit: &Rc<CommitRecord>,
        (): &(),
    ) -> Rc<CommitRecord> {
        let table = Rc::make_mut(table);
        table.initialized = true;
        for write in &commit.rows {
            write.apply_to(&mut table.rows);
        }
        if let Some(CommitStep { outcome, seq }) = &commit.session_step {
            table.dedup_table.insert(outcome.session.clone(), *seq);
        }
        commit.clone()
    }
}
