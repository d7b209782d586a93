//! What the log of a replicated database is about: each transaction that was committed is one entry.

use super::message::Outcome;
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::sync::Arc;
use alloc::vec::Vec;
use shardlab_base::hash::Fold;
use shardlab_raft::app::App;
use shardlab_raft::{Index, entry::Payload};

/// What a transaction has left: its rows, each with what it holds now.
pub type Left = Vec<(Arc<str>, Option<i64>)>;

/// A transaction that is committed once this stands in the log.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Commit {
    /// Its rows.
    pub rows: Left,
    /// If it is that of a session: what is told of it, and the number of the step there.
    pub told: Option<(Rc<Outcome>, u32)>,
}

/// What all transactions have led to.
#[derive(Clone, Debug, Default)]
pub struct Table {
    /// The rows.
    pub rows: BTreeMap<Arc<str>, i64>,
    /// The last step of each session that has committed something: who asks again is told the same.
    pub steps: BTreeMap<Arc<str>, u32>,
    /// Somebody has opened the database before.
    pub ran: bool,
}

/// The rows of a database as what a log is about.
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
