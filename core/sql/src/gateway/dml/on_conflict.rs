//! `INSERT ... ON CONFLICT DO NOTHING` and `DO UPDATE`.
//!
//! As in PostgreSQL, an *arbiter* is a unique index on which conflicts are detected. The write
//! first locks the new keys and looks them up in the arbiters (see `key_locks`). This module pairs
//! each new row with the existing row that has its key, if any, and evaluates DO UPDATE for all
//! pairs in one query. The outcome is a set of plain inserts and deletes, with which the write
//! restarts.
//!
//! For example, a table holds (1, 10), and a statement inserts (1, 5) and (2, 7) with
//! `ON CONFLICT (id) DO UPDATE SET n = t.n + excluded.n`. Only the first row conflicts, so the
//! write deletes (1, 10), and inserts (1, 15) and (2, 7).

use super::column_defaults;
use super::duplicates::unique_key;
use super::plan::column_position;
use super::write::{Probe, RowLocation, WriteExecution, WritePhase};
use crate::gateway::SessionContext;
use crate::gateway::queries::read::QueryExecution;
use crate::shard::ProbedRow;
use alloc::collections::BTreeSet;
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_sql_query::bind::RowProjection;
use shardlab_sql_query::catalog::{Index, Table};
use shardlab_sql_query::executor::{ColumnSlot, KeyInterner, PhysicalExpr};
use shardlab_sql_query::partial_index::IndexPredicate;
use shardlab_sql_query::storage::row_id;
use shardlab_sql_syntax::ast::{Expr, ExprKind, Ident};
use shardlab_sql_syntax::statement::{self, Assignment, ConflictTarget};
use shardlab_sql_value::{Row, SqlError, SqlResult, SqlState, Value};

/// A new row that has the same arbiter key as an existing row.
#[derive(Clone, Debug)]
pub(crate) struct RowConflict {
    /// Position of the new row among the inserted rows.
    new_position: usize,
    /// The shard of the existing row.
    shard: usize,
    existing: Row,
}

/// A stored row that a probe has found, and the shard that reported it.
struct ExistingRow {
    shard: usize,
    row: Row,
}

/// The rows that the probes of one index have found, by their keys in that index.
#[derive(Default)]
struct ExistingRows {
    keys: KeyInterner,
    /// Indexed by the ID that `keys` gave to the row's key.
    rows: Vec<ExistingRow>,
}

/// The arbiter keys of the rows that the statement has inserted or updated so far.
struct WrittenKeys<'t> {
    /// One entry for each arbiter.
    arbiters: Vec<ArbiterKeys<'t>>,
}

/// A set of keys in one arbiter index.
struct ArbiterKeys<'t> {
    index: &'t Index,
    keys: KeyInterner,
}

impl<'t> WrittenKeys<'t> {
    fn new(table: &'t Table, arbiters: &[usize]) -> Self {
        let arbiters = arbiters.iter().map(|position| ArbiterKeys {
            index: &table.indexes[*position],
            keys: KeyInterner::default(),
        });
        Self { arbiters: arbiters.collect() }
    }

    fn has_key_of(&self, row: &Row) -> bool {
        self.arbiters.iter().any(|arbiter| {
            unique_key(arbiter.index, row).is_some_and(|key| arbiter.keys.find(&key).is_some())
        })
    }

    fn add_keys_of(&mut self, row: &Row) {
        for arbiter in &mut self.arbiters {
            if let Some(key) = unique_key(arbiter.index, row) {
                arbiter.keys.intern(&key);
            }
        }
    }
}

/// An ON CONFLICT clause whose names have been resolved against the target table.
#[derive(Clone, Debug)]
pub(crate) struct BoundOnConflict {
    /// Positions of the unique indexes checked for conflicts.
    pub(super) arbiters: Vec<usize>,
    /// `None` for DO NOTHING.
    update: Option<BoundUpdate>,
}

/// The SET and WHERE clauses of DO UPDATE.
#[derive(Clone, Debug)]
struct BoundUpdate {
    /// The positions of the SET columns.
    positions: Vec<usize>,
    /// Computes their new values, followed by the WHERE condition, if any.
    projection: RowProjection,
}

impl BoundUpdate {
    /// Whether the WHERE condition holds in a result row of `projection`.
    fn applies(&self, evaluated: &[Value]) -> bool {
        // The SQLite dialect yields 1 for true.
        let condition = evaluated.get(self.positions.len());
        condition.is_none_or(|value| matches!(value, Value::Boolean(true) | Value::Integer(1)))
    }
}

impl BoundOnConflict {
    /// The positions of the columns that DO UPDATE sets; empty for DO NOTHING.
    pub(super) fn assigned_columns(&self) -> &[usize] {
        self.update.as_ref().map_or(&[], |update| &update.positions)
    }

    pub(super) fn is_do_update(&self) -> bool {
        self.update.is_some()
    }
}

impl SessionContext<'_> {
    pub(super) fn bind_on_conflict(
        &self,
        table: &Rc<Table>,
        alias: Option<&Ident>,
        on_conflict: &statement::OnConflictClause,
    ) -> SqlResult<Rc<BoundOnConflict>> {
        let predicate =
            self.bind_index_predicate(table, alias, on_conflict.index_predicate.as_ref())?;
        let keys = self.bind_conflict_keys(table, &on_conflict.target)?;
        let arbiters = arbiters(table, on_conflict, &keys, predicate.as_ref())?;
        let Some(statement::DoUpdate { assignments, filter }) = &on_conflict.do_update else {
            return Ok(Rc::new(BoundOnConflict { arbiters, update: None }));
        };
        let mut positions = Vec::with_capacity(assignments.len());
        let mut values = Vec::with_capacity(assignments.len());
        for Assignment { column: name, value: expr } in assignments {
            let position = column_position(table, name)?;
            if positions.contains(&position) {
                return Err(SqlError::at(
                    SqlState::SyntaxError,
                    name.span,
                    format!("multiple assignments to same column \"{}\"", name.text),
                ));
            }
            positions.push(position);
            // The keyword DEFAULT stands for the column's default value.
            values.push(column_defaults::expand_expr(
                expr,
                table,
                position,
                &self.settings(),
                &self.session.memory,
            )?);
        }
        let binder = self.binder();
        // This target stands for MySQL's ON DUPLICATE KEY UPDATE, which has its own name for the
        // new row.
        let new_row_name = match &on_conflict.target {
            ConflictTarget::AnyUniqueKey(name) => Some(name),
            _ => None,
        };
        let projection = binder.bind_do_update(
            table,
            alias,
            &positions,
            &values,
            filter.as_ref(),
            new_row_name,
        )?;
        if new_row_name.is_some() && projection.reads_assigned_column(&positions) {
            let message = "ON DUPLICATE KEY UPDATE cannot read a column that it has just assigned";
            return Err(SqlError::at(SqlState::FeatureNotSupported, on_conflict.span, message));
        }
        Ok(Rc::new(BoundOnConflict {
            arbiters,
            update: Some(BoundUpdate { positions, projection }),
        }))
    }

    fn bind_conflict_keys(
        &self,
        table: &Table,
        target: &ConflictTarget,
    ) -> SqlResult<Vec<PhysicalExpr>> {
        let ConflictTarget::Keys(keys) = target else { return Ok(Vec::new()) };
        let bind = |key: &Expr| match &key.kind {
            ExprKind::Column { table: None, name } => column_position(table, name).map(column_key),
            _ => Ok(self.binder().bind_row_expr(table, key)?.expr),
        };
        keys.iter().map(bind).collect()
    }

    /// Plans a query that evaluates `projection` over `rows`, which the gateway already holds.
    pub(super) fn plan_projection(
        &self,
        projection: &RowProjection,
        rows: &[Row],
    ) -> SqlResult<QueryExecution> {
        self.plan_read(projection.plan(rows), &projection.column_info, /* is_explain */ false)
    }
}

fn column_key(position: usize) -> PhysicalExpr {
    PhysicalExpr::Column(ColumnSlot::Local(position))
}

/// Whether the index has exactly these key columns and expressions, in any order.
fn has_keys(index: &Index, keys: &[PhysicalExpr]) -> bool {
    let columns = index.columns.iter().copied().map(column_key);
    let own: Vec<_> = columns.chain(index.key_exprs.iter().cloned()).collect();
    own.iter().all(|key| keys.contains(key)) && keys.iter().all(|key| own.contains(key))
}

/// Infers the arbiter indexes from a key list or constraint name. A partial index qualifies if
/// the conflict target's WHERE implies its predicate.
fn arbiters(
    table: &Table,
    on_conflict: &statement::OnConflictClause,
    keys: &[PhysicalExpr],
    predicate: Option<&IndexPredicate>,
) -> SqlResult<Vec<usize>> {
    let is_implied = |partial: &IndexPredicate| {
        predicate.is_some_and(|given| partial.is_implied_by(&given.condition))
    };
    let is_candidate = |index: &Index| {
        index.unique && index.state.is_public() && index.predicate.as_ref().is_none_or(is_implied)
    };
    let is_arbiter = |index: &Index| match &on_conflict.target {
        ConflictTarget::AnyUniqueKey(_) => index.unique && index.state.is_public(),
        ConflictTarget::Constraint(name) => is_candidate(index) && index.name == name.text,
        ConflictTarget::Keys(_) => is_candidate(index) && has_keys(index, keys),
    };
    let found: Vec<usize> =
        (0..table.indexes.len()).filter(|position| is_arbiter(&table.indexes[*position])).collect();
    // A clause that names no key is valid even if the table has none.
    if !found.is_empty() || matches!(on_conflict.target, ConflictTarget::AnyUniqueKey(_)) {
        return Ok(found);
    }
    let names: Vec<String> = table
        .indexes
        .iter()
        .filter(|index| is_candidate(index))
        .map(|index| {
            if index.key_exprs.is_empty() {
                format!("({})", table.format_column_names(&index.columns))
            } else {
                format!("the expressions of index \"{}\"", index.name)
            }
        })
        .collect();
    let error = SqlError::at(
        SqlState::InvalidColumnReference,
        on_conflict.span,
        format!(
            "there is no unique constraint on \"{}\" matching the ON CONFLICT specification",
            table.name
        ),
    );
    Err(if names.is_empty() {
        error
    } else {
        error.hint(format!("unique keys: {}", names.join(", ")))
    })
}

impl WriteExecution {
    /// Pairs new rows with the existing rows they conflict with. Returns the query that evaluates
    /// DO UPDATE, or `None` after applying DO NOTHING.
    pub(super) fn match_conflicts(
        &mut self,
        cx: &SessionContext<'_>,
        probes: &[Probe],
        found: Vec<Vec<ProbedRow>>,
    ) -> SqlResult<Option<QueryExecution>> {
        let Some(on_conflict) = self.options.on_conflict.clone() else { return Ok(None) };
        let table = Rc::clone(&self.table);
        let conflicts = self.find_conflicts(&on_conflict.arbiters, probes, found);
        let Some(BoundUpdate { projection, .. }) = &on_conflict.update else {
            self.apply_on_conflict(cx, &conflicts, /* evaluated */ &[])?;
            return Ok(None);
        };
        let columns_without_row_id = table.columns.len();
        // DO UPDATE is evaluated over the existing row followed by the new one (SQL's `EXCLUDED`).
        let pair = |RowConflict { new_position, existing, .. }: &RowConflict| -> Row {
            existing
                .iter()
                .chain(&self.changes.inserted[*new_position][..columns_without_row_id])
                .cloned()
                .collect()
        };
        let pairs: Vec<Row> = conflicts.iter().map(pair).collect();
        self.phase = WritePhase::EvalOnConflict(conflicts);
        cx.plan_projection(projection, &pairs).map(Some)
    }

    /// The conflicts, in the order of the new rows. If a new row conflicts in several arbiters, the
    /// first of them decides which existing row it is paired with.
    fn find_conflicts(
        &self,
        arbiters: &[usize],
        probes: &[Probe],
        found: Vec<Vec<ProbedRow>>,
    ) -> Vec<RowConflict> {
        let indexes = &self.table.indexes;
        let mut by_index: Vec<ExistingRows> =
            indexes.iter().map(|_| ExistingRows::default()).collect();
        for (&Probe { shard, index_position }, rows) in probes.iter().zip(found) {
            let existing = &mut by_index[index_position];
            for ProbedRow { row, .. } in rows {
                if existing.keys.intern(&indexes[index_position].key(&row)).is_new {
                    existing.rows.push(ExistingRow { shard, row });
                }
            }
        }
        let mut conflicts = Vec::new();
        for (new_position, new_row) in self.changes.inserted.iter().enumerate() {
            let existing = arbiters.iter().find_map(|&arbiter| {
                let key = unique_key(&indexes[arbiter], new_row)?;
                let key_id = by_index[arbiter].keys.find(&key)?;
                Some(&by_index[arbiter].rows[key_id])
            });
            if let Some(ExistingRow { shard, row }) = existing {
                conflicts.push(RowConflict {
                    new_position,
                    shard: *shard,
                    existing: Rc::clone(row),
                });
            }
        }
        conflicts
    }

    /// Inserts, skips or updates for each new row in order. `evaluated` is parallel to `conflicts`,
    /// and holds the SET values and the WHERE result. It is empty for DO NOTHING.
    pub(super) fn apply_on_conflict(
        &mut self,
        cx: &SessionContext<'_>,
        conflicts: &[RowConflict],
        evaluated: &[Row],
    ) -> SqlResult<()> {
        let Some(on_conflict) = self.options.on_conflict.take() else { return Ok(()) };
        let table = Rc::clone(&self.table);
        let mut written_keys = WrittenKeys::new(&table, &on_conflict.arbiters);
        let mut updated_row_ids = BTreeSet::new();
        let mut conflicts = conflicts.iter().enumerate().peekable();
        for (new_position, mut row) in
            core::mem::take(&mut self.changes.inserted).into_iter().enumerate()
        {
            let conflict = conflicts.next_if(|(_, conflict)| conflict.new_position == new_position);
            // A statement may write each row only once. The new row would break that rule if it has
            // the key of an earlier new row, or conflicts with a row that a writing CTE wrote.
            let repeats_key = written_keys.has_key_of(&row);
            let is_own_row = conflict.is_some_and(|(_, conflict)| {
                cx.session.txn.statement_wrote(&table, row_id(&conflict.existing))
            });
            if repeats_key || is_own_row {
                if on_conflict.update.is_none() {
                    continue;
                }
                let message = "ON CONFLICT DO UPDATE command cannot affect row a second time";
                return Err(SqlError::new(SqlState::CardinalityViolation, message)
                    .hint("ensure that the inserted rows have distinct conflict keys"));
            }
            // If this statement already updated the existing row, it must have changed that row's
            // key, or the check above would have failed. The conflict is therefore gone.
            if let Some((conflict_index, conflict)) = conflict
                && !updated_row_ids.contains(&row_id(&conflict.existing))
            {
                let values: &[Value] = evaluated.get(conflict_index).map_or(&[], |values| values);
                let Some(update) =
                    on_conflict.update.as_ref().filter(|update| update.applies(values))
                else {
                    // DO NOTHING skips the new row, and so does a DO UPDATE whose WHERE fails.
                    continue;
                };
                updated_row_ids.insert(row_id(&conflict.existing));
                row = self.update_existing_row(cx, conflict, &update.positions, values)?;
            }
            written_keys.add_keys_of(&row);
            self.changes.inserted.push(row);
        }
        self.affected_rows = self.changes.inserted.len();
        // Conflicts are now resolved into plain inserts and deletes. `options.on_conflict` was
        // cleared above, so restarting the write applies them without coming back here.
        self.phase = WritePhase::Begin;
        Ok(())
    }

    /// Records the deletion of a conflict's existing row, and returns the version to insert
    /// instead.
    fn update_existing_row(
        &mut self,
        cx: &SessionContext<'_>,
        conflict: &RowConflict,
        positions: &[usize],
        values: &[Value],
    ) -> SqlResult<Row> {
        let old = &conflict.existing;
        let new =
            self.table.updated_row(old, positions, values, &cx.settings(), &cx.session.memory)?;
        let location = RowLocation { shard: conflict.shard, row_id: row_id(old) };
        self.changes.deleted_locations.push(location);
        self.changes.before_update.push(Rc::clone(old));
        self.changes.after_update.push(Rc::clone(&new));
        Ok(new)
    }
}
