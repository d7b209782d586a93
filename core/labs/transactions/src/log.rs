//! The Raft state machine of a replicated database. Each committed transaction is one log entry.

use super::message::Outcome;
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::sync::Arc;
use alloc::vec::Vec;
use shardlab_base::hash::Fold;
use shardlab_raft::app::App;
use shardlab_raft::{Index, entry::Payload};

/// The final value of each written row; `None` for a deletion.
pub type Left = Vec<(Arc<str>, Option<i64>)>;

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Commit {
    pub rows: Left,
    /// For a scripted session, the outcome and sequence number of its commit step.
    pub told: Option<(Rc<Outcome>, u32)>,
}

#[derive(Clone, Debug, Default)]
pub struct Table {
    pub rows: BTreeMap<Arc<str>, i64>,
    /// Sequence number of each session's last commit step, to recognize retransmissions.
    pub steps: BTreeMap<Arc<str>, u32>,
    /// The initial rows have been written.
    pub ran: bool,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct Rows;

impl Payload for Rows {
    type Command = Rc<Commit>;
    type State = Rc<Table>;

    fn command_bytes(commit: &Rc<Commit>) -> u64 {
        8 + commit.rows.iter().map(|(name, _)| name.len() as u64 + 8).sum::<u64>()
    }

    fn state_bytes(table: &Rc<Table>) -> u64 {
        let names = table.rows.keys().chain(table.steps.keys());
        names.map(|name| name.len() as u64 + 8).sum()
    }

    fn state_digest(table: &Rc<Table>) -> u64 {
        let rows: Vec<(&Arc<str>, &i64)> = table.rows.iter().collect();
        Fold::of(&rows)
    }
}

impl App for Rows {
    type Output = Rc<Commit>;
    type Rules = ();

    fn fresh() -> Rc<Table> {
        Rc::default()
    }

    fn apply(table: &mut Rc<Table>, _: Index, commit: &Rc<Commit>, (): &()) -> Rc<Commit> {
        let table = Rc::make_mut(table);
        table.ran = true;
        for (name, value) in &commit.rows {
            match value {
                Some(value) => table.rows.insert(name.clone(), *value),
                None => table.rows.remove(name),
            };
        }
        if let Some((outcome, step)) = &commit.told {
            table.steps.insert(outcome.session.clone(), *step);
        }
        commit.clone()
    }
}
