//! Checks whether sagas can carry on from a promoted standby of their table.
//!
//! A standby is an asynchronous copy, so it may lack the latest progress. For example, if a step
//! commits just before the source is lost, the copy still says that the step is due, and the worker
//! runs it again. Every transition on the copy looks legal, so only a comparison of the two tables
//! reveals the problem.

use super::{Progress, ProgressColumns, SagaSpec, State};
use crate::Tables;
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_sql::Value;
use shardlab_sql::txn::Timestamp;

/// The redirection of a saga's statements to a standby.
#[derive(Clone, Debug)]
pub(super) struct Failover {
    /// The name of the standby's table.
    pub(super) copy: Rc<str>,
    /// The latest commit before the redirection.
    pub(super) snapshot: Timestamp,
}

impl Failover {
    /// Whether the copy took over with the last progress of every saga that had begun on the
    /// source.
    pub(super) fn kept_progress(&self, spec: &SagaSpec, tables: Tables<'_>) -> bool {
        let source = sagas_at(spec, tables, &spec.table, Timestamp::MAX);
        let copy = sagas_at(spec, tables, &self.copy, self.snapshot);
        let initial = Progress { step: 0, state: State::Running };
        source.zip(copy).is_some_and(|(source, copy)| {
            source.iter().all(|(key, progress)| *progress == *copy.get(key).unwrap_or(&initial))
        })
    }
}

/// The progress of the sagas by their keys, because the copy has its own row IDs.
fn sagas_at(
    spec: &SagaSpec,
    tables: Tables<'_>,
    name: &str,
    snapshot: Timestamp,
) -> Option<BTreeMap<Vec<Value>, Progress>> {
    let (table, rows) = tables.at(name, snapshot)?;
    let columns = ProgressColumns::of(table)?;
    let key_names = ["id"].into_iter().chain(spec.shard_key.as_deref());
    let key_positions: Vec<usize> =
        key_names.filter_map(|name| table.column_position(name)).collect();
    let sagas = rows.into_iter().filter_map(|row| {
        let key: Vec<Value> = key_positions.iter().map(|position| row[*position].clone()).collect();
        Some((key, columns.progress(row)?))
    });
    Some(sagas.collect())
}
