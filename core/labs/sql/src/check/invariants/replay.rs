//! Describes the work of checking one scripted query or transaction.
//!
//! A result cannot be checked when it arrives, because some shard may still have to apply a commit
//! that the statement saw. `results` therefore records the statements and their outcomes as a
//! [`Replay`]. Once the history is complete up to the replay's horizon, `reference` runs the
//! statements again on a single-node database that holds the same snapshot.
//!
//! For example, `begin; update t set v = 0; select sum(v) from t; commit` becomes one replay of two
//! steps, because the query must see the update. Its horizon is the commit timestamp, so that the
//! rows which the shards committed can be compared too. A lone query needs only its snapshot.

use super::client_state::Prepared;
use super::commits::CommitChecker;
use crate::system::event::{StatementOutcome, StatementResult};
use alloc::rc::Rc;
use alloc::vec;
use alloc::vec::Vec;
use shardlab_base::Time;
use shardlab_sql::Reply;
use shardlab_sql::parse::statement::Statement;
use shardlab_sql::txn::{Timestamp, TxnId};

/// A scripted statement with the outcome that its client saw.
#[derive(Clone, Debug)]
pub(super) struct Step {
    /// The trace event of the statement's completion.
    pub(super) seq: u32,
    pub(super) started_at: Time,
    pub(super) statement: Rc<Statement>,
    /// Set for EXECUTE.
    pub(super) prepared: Option<Rc<Prepared>>,
    pub(super) outcome: Rc<StatementOutcome>,
}

impl Step {
    /// The statement itself, or the one that it executes.
    fn template(&self) -> &Statement {
        self.prepared.as_ref().map_or(&*self.statement, |prepared| &prepared.template)
    }

    pub(super) fn is_plain_query(&self) -> bool {
        matches!(self.template(), Statement::Query(query) if query.is_read_only())
    }

    /// Whether the statement is a query that neither wrote a row nor aborted its transaction. It
    /// may have locked rows.
    pub(super) fn is_successful_read(&self) -> bool {
        self.outcome.result.reply().is_some()
            && matches!(self.template(), Statement::Query(query) if !query.has_writing_cte())
    }
}

/// Statements to run in one transaction on the reference.
#[derive(Clone, Debug, Default)]
pub(super) struct Replay {
    pub(super) steps: Vec<Step>,
    /// Set if the steps include all writes of a committed transaction.
    pub(super) commit: Option<Commit>,
    pub(super) snapshot: Timestamp,
    /// The catalog with which the first query or write was planned.
    pub(super) catalog_version: Timestamp,
    /// The snapshot was taken no earlier than this.
    pub(super) earliest: Time,
}

/// The committed transaction whose written rows a replay must reproduce.
#[derive(Clone, Copy, Debug)]
pub(super) struct Commit {
    pub(super) txn: TxnId,
    pub(super) timestamp: Timestamp,
}

impl Replay {
    /// Whether all statements started before `cutoff`.
    pub(super) fn is_older_than(&self, cutoff: Time) -> bool {
        self.steps.last().is_none_or(|step| step.started_at < cutoff)
    }

    /// The history must be complete up to this timestamp.
    pub(super) fn horizon(&self) -> Timestamp {
        self.commit.map_or(self.snapshot, |commit| commit.timestamp)
    }
}

/// Turns a successful CREATE TABLE AS into its query, with the new table's rows as the result.
pub(super) fn table_fill(step: &Step, commits: &CommitChecker) -> Option<Replay> {
    let Statement::CreateTable(create) = &*step.statement else { return None };
    // Declared columns would convert the values.
    let is_plain = create.columns.is_empty() && !create.with_no_data;
    let query = create.query.as_deref()?;
    if !is_plain || !query.is_read_only() {
        return None;
    }
    let reply = step.outcome.result.reply()?;
    let trace = &step.outcome.trace;
    let snapshot = trace.snapshot?;
    let created_at = trace.commit.as_ref()?.timestamp;
    let created = commits.history.view(created_at, created_at)?;
    let table = created.table_created_at(trace.txn?)?;
    let rows =
        table.rows_at(created_at).into_iter().map(|row| row[..row.len() - 1].into()).collect();
    let result = StatementResult::Done(Reply { rows, ..reply.clone() });
    let step = Step {
        statement: Rc::new(Statement::Query(query.clone())),
        outcome: Rc::new(StatementOutcome { result, ..(*step.outcome).clone() }),
        ..step.clone()
    };
    let (catalog_version, earliest) = (trace.catalog_version, step.started_at);
    Some(Replay { steps: vec![step], commit: None, snapshot, catalog_version, earliest })
}

/// Whether a statement that is not replayed can write rows.
pub(super) fn may_write_rows(statement: &Statement) -> bool {
    match statement {
        Statement::Explain(options, inner) => {
            options.analyze && !matches!(&**inner, Statement::Query(query) if query.is_read_only())
        }
        Statement::CreateTable(create) => create.query.is_some(),
        Statement::OnShard(_, inner) => !matches!(**inner, Statement::Query(_)),
        Statement::CopyIn(_) => true,
        _ => false,
    }
}
