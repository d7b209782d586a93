//! Runs a statement that has substatements, such as writing CTEs (see `bind::substatement`).
//!
//! A substatement must run exactly once, on its own, before its rows can be used. Whenever planning
//! requests one, that one runs and planning starts over with its rows as constants. For example,
//! `WITH gone AS (DELETE FROM a RETURNING id) INSERT INTO b SELECT id FROM gone` first runs the
//! DELETE, and then plans the INSERT again with the deleted IDs.
//!
//! As in PostgreSQL, unreferenced writing CTEs follow the main statement in reverse order, no part
//! reads another's writes, a row is modified at most once, and foreign key actions come last.

use super::plan::{Continuation, as_row_id};
use super::write::RowChanges;
use crate::gateway::state::JobState;
use crate::gateway::transactions::transaction::Transaction;
use crate::gateway::{Reply, SessionContext};
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_sql_query::bind::{
    Substatement, SubstatementMode, SubstatementRequest, SubstatementResult, Substatements,
    writing_cte,
};
use shardlab_sql_query::catalog::Table;
use shardlab_sql_syntax::statement::Statement;
use shardlab_sql_value::error::Span;
use shardlab_sql_value::{SqlError, SqlResult, SqlState, limits};

/// The progress of a statement with substatements, each identified by its span in the SQL text.
#[derive(Clone, Debug, Default)]
pub(crate) struct CompoundStatement {
    /// The transaction's last sequence number before the statement.
    pub(crate) start_seq: u32,
    /// The started substatements, innermost last.
    running: Vec<RunningPart>,
    /// The rows of the substatements that have finished.
    results: Vec<SubstatementResult>,
    /// The writing CTEs that have not started. Any that remain after the main statement run then.
    writing_ctes: Vec<(Span, Rc<Statement>)>,
    /// The main statement's reply, kept while unreferenced CTEs run.
    main_reply: Reply,
    /// By table name, the IDs of the rows that earlier parts wrote and later parts must not modify.
    written: BTreeMap<String, BTreeSet<i64>>,
}

/// A substatement that has started and not finished.
#[derive(Clone, Debug)]
struct RunningPart {
    id: Span,
    /// The statement that awaits its rows; `None` for a CTE that nothing refers to.
    consumer: Option<Rc<Statement>>,
}

impl CompoundStatement {
    fn start(&mut self, id: Span, consumer: Option<Rc<Statement>>) -> SqlResult<()> {
        if self.running.iter().any(|part| part.id == id) {
            let message = "recursive query must not contain data-modifying statements";
            return Err(SqlError::at(SqlState::InvalidRecursion, id, message));
        }
        let count = self.running.len() + self.results.len();
        if count == limits::MAX_SUBSTATEMENTS {
            let message = format!("statement has more than {count} writing or locking subqueries");
            return Err(SqlError::at(SqlState::StatementTooComplex, id, message));
        }
        self.writing_ctes.retain(|(other, _)| *other != id);
        self.running.push(RunningPart { id, consumer });
        Ok(())
    }

    /// Records the reply of the running part, and returns the statement to plan next.
    fn advance(&mut self, reply: Reply) -> SqlResult<Option<Rc<Statement>>> {
        match self.running.pop() {
            Some(RunningPart { id, consumer }) => {
                self.results.push(SubstatementResult { id, rows: reply.rows.into() });
                if consumer.is_some() {
                    return Ok(consumer);
                }
            }
            None => self.main_reply = reply,
        }
        let Some((id, write)) = self.writing_ctes.pop() else { return Ok(None) };
        self.start(id, /* consumer */ None)?;
        Ok(Some(write))
    }
}

impl Transaction {
    fn compound_mut(&mut self) -> &mut CompoundStatement {
        self.compound.get_or_insert_with(|| {
            CompoundStatement { start_seq: self.last_seq, ..CompoundStatement::default() }.into()
        })
    }

    pub(crate) fn is_in_substatement(&self) -> bool {
        self.compound.as_ref().is_some_and(|compound| !compound.running.is_empty())
    }

    /// Whether an earlier part of the running statement has written the row.
    pub(super) fn statement_wrote(&self, table: &Table, row_id: i64) -> bool {
        self.compound
            .as_ref()
            .and_then(|compound| compound.written.get(&table.name))
            .is_some_and(|row_ids| row_ids.contains(&row_id))
    }

    pub(super) fn record_statement_writes(&mut self, table: &Table, changes: &RowChanges) {
        let Some(compound) = &mut self.compound else { return };
        let written = compound.written.entry(table.name.clone()).or_default();
        written.extend(changes.deleted_locations.iter().map(|location| location.row_id));
        written.extend(changes.inserted.iter().filter_map(|row| row.last().map(as_row_id)));
    }

    /// Continues after one part of a compound statement has finished.
    pub(crate) fn finish_substatement(&mut self, reply: Reply) -> SqlResult<JobState> {
        Ok(match self.compound_mut().advance(reply)? {
            Some(statement) => JobState::Plan(statement),
            None => JobState::Done(self.compound.take().unwrap_or_default().main_reply),
        })
    }
}

impl SessionContext<'_> {
    /// Plans `statement`, or else the first substatement whose rows it lacks.
    pub(crate) fn plan_next_part(&mut self, statement: &Rc<Statement>) -> SqlResult<JobState> {
        let (txn, ctes) = (&mut self.session.txn, statement.ctes());
        if txn.compound.is_none() {
            for (index, cte) in ctes.iter().enumerate() {
                if let Some(write) = writing_cte(ctes, index) {
                    txn.compound_mut().writing_ctes.push((cte.name.span, write));
                }
            }
        }
        let mode = match **statement {
            Statement::Explain(..) => SubstatementMode::Explain,
            Statement::OnShard(..) => SubstatementMode::Reject,
            _ => SubstatementMode::Run,
        };
        let results = txn.compound.as_ref().map_or_default(|compound| compound.results.clone());
        // The binder finds the known results in the working catalog, and leaves there its request
        // for one that is missing.
        self.gateway.catalog.substatements =
            Substatements { mode, results, ..Substatements::default() };
        let used_memory = self.session.memory.used();
        let planned = self.plan_statement(statement);
        let requested =
            core::mem::take(&mut self.gateway.catalog.substatements).requested.into_inner();
        let (Ok(_), Some(SubstatementRequest { id, substatement })) = (&planned, requested) else {
            return planned;
        };
        // The statement will be planned again, once the substatement has run.
        drop(planned);
        self.session.memory.restore(used_memory);
        self.session.txn.compound_mut().start(id, Some(Rc::clone(statement)))?;
        match substatement {
            Substatement::Write(write) => Ok(JobState::Plan(write)),
            Substatement::Read { plan, column_info, locking: Some(locking) } => {
                self.plan_locking_select(*plan, &column_info, locking)
            }
            Substatement::Read { plan, column_info, locking: None } => {
                let read = self.plan_read(*plan, &column_info, /* is_explain */ false)?;
                Ok(JobState::Read(read.into(), Continuation::Return(Vec::new())))
            }
        }
    }
}
