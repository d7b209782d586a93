//! Checks whether sagas can carry on from a promoted standby of their table.
//!
//! The standby's table, the *copy*, is updated asynchronously and may lack the latest progress. For
//! example, if a step commits just before the source is lost, the copy still says that the step is
//! due, and the worker runs it again. Every transition on the copy looks legal, so only a
//! comparison of the two tables reveals the problem.
//!
//! The parent module explains a saga's progress, and the crate root defines *standby*, *source* and
//! *row ID*.

use super::{Progress, ProgressColumns, SagaSpec, State};
use crate::{TableSnapshot, Tables};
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

/// A saga in the copy, which has given it a new row ID.
#[derive(Clone, Copy, Debug)]
pub(super) struct CopiedSaga {
    pub(super) row_id: i64,
    /// `None` if the source has no saga with the same key.
    pub(super) source_row_id: Option<i64>,
}

/// A saga's row in one of the two tables.
#[derive(Clone, Copy, Debug)]
struct SagaRow {
    row_id: i64,
    progress: Progress,
}

impl Failover {
    /// Whether the copy took over with the last progress of every saga that had begun on the
    /// source. A table that cannot be read gives no such assurance, so the answer is then false.
    pub(super) fn has_kept_progress(&self, spec: &SagaSpec, tables: Tables<'_>) -> bool {
        let source = sagas_at(spec, tables, &spec.table, Timestamp::MAX);
        let copy = sagas_at(spec, tables, &self.copy, self.snapshot);
        let initial = Progress { step: 0, state: State::Running };
        let (Some(source), Some(copy)) = (source, copy) else { return false };
        // A saga that the copy lacks has lost nothing if it had not begun.
        source.iter().all(|(key, saga)| {
            saga.progress == copy.get(key).map_or(initial, |copied| copied.progress)
        })
    }

    /// The sagas that are open in the copy. They only feed the metrics, so a table that cannot be
    /// read counts as empty.
    pub(super) fn open_sagas(&self, spec: &SagaSpec, tables: Tables<'_>) -> Vec<CopiedSaga> {
        let source = sagas_at(spec, tables, &spec.table, Timestamp::MAX).unwrap_or_default();
        let copy = sagas_at(spec, tables, &self.copy, Timestamp::MAX).unwrap_or_default();
        let open = copy.iter().filter(|(_, saga)| saga.progress.is_open());
        open.map(|(key, saga)| CopiedSaga {
            row_id: saga.row_id,
            source_row_id: source.get(key).map(|original| original.row_id),
        })
        .collect()
    }
}

/// The sagas of a table by their keys, because the copy has its own row IDs. `None` if the table or
/// its progress columns do not exist at `snapshot`.
fn sagas_at(
    spec: &SagaSpec,
    tables: Tables<'_>,
    name: &str,
    snapshot: Timestamp,
) -> Option<BTreeMap<Vec<Value>, SagaRow>> {
    let TableSnapshot { table, rows } = tables.at(name, snapshot)?;
    let columns = ProgressColumns::of(table)?;
    let key_names = ["id"].into_iter().chain(spec.shard_key.as_deref());
    let key_positions: Vec<usize> =
        key_names.filter_map(|name| table.column_position(name)).collect();
    let sagas = rows.into_iter().filter_map(|row| {
        let key: Vec<Value> = key_positions.iter().map(|position| row[*position].clone()).collect();
        let Some(Value::Integer(row_id)) = row.last() else { return None };
        Some((key, SagaRow { row_id: *row_id, progress: columns.progress(row)? }))
    });
    Some(sagas.collect())
}
