//! Derives the rows of a table after a schema change.
//!
//! A schema change logs no row changes. If it has to rewrite a table, the gateway reads all rows
//! and stages the new ones on the shards. The checker cannot simply adopt those, or a rewrite that
//! lost a row would go unnoticed. It works out from the statement where each value must come from,
//! computes the rows from its own copy, and compares them with the staged ones.
//!
//! For example, after `alter table t drop column a, alter column b type text, add column c serial`,
//! every row ID must still exist and `b` must be the old `b` as text. Only `c` cannot be predicted,
//! so its values are taken from the staged rows.
//!
//! A change that only edits the metadata stages no rows. The checker then converts all versions of
//! its own rows in the same way, and later reads and audits show whether the shards agree.

use super::Check;
use super::compare::{check_same_rows, format_row};
use super::history::Epoch;
use super::versions::{LatestRow, TableVersions};
use crate::parts::ColumnRename;
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_sql::catalog::Table;
use shardlab_sql::executor::{ColumnSlot, PhysicalExpr};
use shardlab_sql::memory::MemoryBudget;
use shardlab_sql::metadata::JobId;
use shardlab_sql::parse::schema::{AlterTableAction as Action, ColumnAction};
use shardlab_sql::parse::statement::Statement;
use shardlab_sql::shard::SchemaOp;
use shardlab_sql::value::Row;
use shardlab_sql::{Settings, Value};

/// Rows by ID. Each row also ends in its ID.
pub(super) type Rows = BTreeMap<i64, Row>;

/// The change that one step of a job may or may not publish.
#[derive(Clone, Debug, Default)]
pub(super) struct SchemaChange {
    pub(super) job: JobId,
    /// `None` until the job's record has been seen.
    pub(super) client: Option<Rc<str>>,
    /// Determines `now()` in defaults.
    pub(super) settings: Settings,
    /// `None` if the step has turned out not to publish the statement's actions.
    pub(super) statement: Option<Rc<Statement>>,
    /// The new contents of the tables that are rewritten.
    pub(super) staged: BTreeMap<String, Rows>,
}

/// The contents of a table after a schema change.
#[derive(Debug)]
pub(super) struct Derived {
    pub(super) rows: Rows,
    /// The number of values that were taken from the staged rows on trust.
    pub(super) unchecked_values: usize,
    /// Whether the staged rows agree.
    pub(super) check: Check,
}

/// The origin of a column's values.
#[derive(Clone, Debug)]
enum Source {
    /// This position of the old row.
    Kept(usize),
    /// An expression over the old row.
    Converted(PhysicalExpr),
    /// The default or the generation expression of a new column.
    Added,
    Unpredictable,
}

/// A column between two actions of an ALTER TABLE.
struct TracedColumn<'a> {
    name: &'a str,
    source: Source,
}

impl SchemaChange {
    /// Collects the rows that one shard is told to load.
    pub(super) fn stage(&mut self, ops: &[SchemaOp]) {
        for op in ops {
            let SchemaOp::Load { table, rows } = op else { continue };
            let with_id = |row: &Row| match row.last() {
                Some(Value::Integer(row_id)) => Some((*row_id, Rc::clone(row))),
                _ => None,
            };
            self.staged.entry(table.clone()).or_default().extend(rows.iter().filter_map(with_id));
        }
    }

    /// The statement's actions on `table`, in the order of their execution.
    fn actions(&self, before: &Epoch, table: &Table) -> Vec<&Action> {
        let Some(Statement::AlterTable(alter)) = self.statement.as_deref() else {
            return Vec::new();
        };
        let target = before.catalog.table(&alter.name.text);
        let is_target = target.is_some_and(|target| target.created_at == table.created_at);
        if !is_target {
            return Vec::new();
        }
        let mut actions: Vec<_> = alter.actions.iter().collect();
        // As in PostgreSQL, columns are dropped before the other actions run.
        actions.sort_by_key(|action| !matches!(action, Action::DropColumn(..)));
        actions
    }

    /// Whether the rows of `table` may change even if its definition does not, as with USING.
    pub(super) fn may_rewrite(&self, before: &Epoch, table: &Table) -> bool {
        self.staged.contains_key(&table.name) || !self.actions(before, table).is_empty()
    }

    /// Whether `table` has the same set of rows as before, so that its old snapshots stay readable.
    pub(super) fn keeps_rows(
        &self,
        before: &Epoch,
        versions: &TableVersions,
        table: &Table,
    ) -> bool {
        let old = &versions.table;
        let has_rows = |partition| versions.rows().any(|row| old.is_in_partition(row, partition));
        let first_partition = |table: &Table| table.time_partitions.map(|range| range.start);
        old.version.rewritten_in == table.version.rewritten_in
            && old.is_reference() == table.is_reference()
            && first_partition(old) == first_partition(table)
            && !self.staged.contains_key(&table.name)
            && !self.removed_partitions(before, table).into_iter().any(has_rows)
            && !self
                .actions(before, table)
                .iter()
                .any(|action| matches!(action, Action::Attach(..)))
    }

    /// Gives all versions of `old` the columns of `table`, for a change that `keeps_rows`.
    pub(super) fn convert(
        &self,
        before: &Epoch,
        old: &TableVersions,
        table: &Rc<Table>,
        unchecked_values: &mut usize,
    ) -> TableVersions {
        let sources = self.sources(before, &old.table, table);
        if keeps_columns(&sources, &old.table) {
            return old.redefined(table);
        }
        old.converted(table, |row| {
            let stored = table.version.upgrade(row, old.table.version.number);
            build_row(table, &sources, row, Some(&stored), unchecked_values)
        })
    }

    /// The columns of `table` that the statement renames.
    pub(super) fn renames(&self, before: &Epoch, table: &Table) -> Vec<ColumnRename> {
        let renames = self.actions(before, table).into_iter().filter_map(|action| match action {
            Action::RenameColumn(old, new) => Some(ColumnRename {
                table: table.created_at,
                version: table.version.published_at,
                old: old.text.clone(),
                new: new.text.clone(),
            }),
            _ => None,
        });
        renames.collect()
    }

    /// Whether the statement adds a NOT VALID constraint to `table`.
    pub(super) fn skips_validation(&self, before: &Epoch, table: &Table) -> bool {
        let mut actions = self.actions(before, table).into_iter();
        actions.any(|action| matches!(action, Action::Add(element) if element.skips_validation))
    }

    /// Computes the rows that `table` must have after the change, and checks the staged ones.
    pub(super) fn derive(&self, before: &Epoch, table: &Table) -> Derived {
        let staged = self.staged.get(&table.name);
        // The rows of CREATE TABLE AS are a query's result, which is for `correct-results` to
        // check.
        let is_opaque = matches!(self.statement.as_deref(), None | Some(Statement::CreateTable(_)));
        if is_opaque && let Some(rows) = staged {
            let unchecked_values = rows.len() * table.columns.len();
            return Derived { rows: rows.clone(), unchecked_values, check: Ok(()) };
        }
        let mut derived = Derived { rows: Rows::new(), unchecked_values: 0, check: Ok(()) };
        if let Some(old) = before.table_created_at(table.created_at) {
            self.transform(before, old, table, &mut derived);
            derived.check = self.attach(before, table, &mut derived.rows);
        } else if let Some(root) = before.root_of_partition(&table.name) {
            // DETACH PARTITION turns a partition into a table.
            let rows = root
                .originals()
                .filter(|stored| root.table.is_in_partition(stored.row, &table.name));
            derived.rows.extend(rows.map(|stored| (stored.row_id, Rc::clone(stored.row))));
        }
        if derived.check.is_ok()
            && let Some(staged) = staged
        {
            derived.check = check_staged(&table.name, staged, &derived.rows);
        }
        derived
    }

    /// The declarative partitions that the statement may drop or detach.
    fn removed_partitions(&self, before: &Epoch, table: &Table) -> Vec<&str> {
        if let Some(Statement::Drop(drop)) = self.statement.as_deref() {
            let is_partition = |name: &&str| {
                let root = before.root_of_partition(name);
                root.is_some_and(|root| root.table.created_at == table.created_at)
            };
            return drop.names.iter().map(|name| &*name.text).filter(is_partition).collect();
        }
        let detached = self.actions(before, table).into_iter().filter_map(|action| match action {
            Action::Detach(name) => Some(&*name.text),
            _ => None,
        });
        detached.collect()
    }

    /// Converts the rows of `old` to the columns of `table`, and omits those whose partitions are
    /// gone.
    fn transform(&self, before: &Epoch, old: &TableVersions, table: &Table, derived: &mut Derived) {
        let sources = self.sources(before, &old.table, table);
        let removed = self.removed_partitions(before, table);
        let keeps_columns = keeps_columns(&sources, &old.table);
        for LatestRow { row_id, row, .. } in old.originals() {
            if removed.iter().any(|partition| old.table.is_in_partition(row, partition)) {
                continue;
            }
            let new = if keeps_columns {
                Rc::clone(row)
            } else {
                let staged = self.staged.get(&table.name).and_then(|rows| rows.get(&row_id));
                build_row(table, &sources, row, staged, &mut derived.unchecked_values)
            };
            if table.time_partitions.is_none_or(|range| range.partition_of(&new).is_some()) {
                derived.rows.insert(row_id, new);
            }
        }
    }

    /// One source for each column of `table`.
    fn sources(&self, before: &Epoch, old: &Table, table: &Table) -> Vec<Source> {
        let actions = self.actions(before, table);
        let mut columns = Vec::new();
        for (position, column) in old.columns.iter().enumerate() {
            columns.push(TracedColumn { name: &column.name, source: Source::Kept(position) });
        }
        for action in actions {
            apply_action(action, &mut columns, before, old);
        }
        let source = |position: usize| {
            let column = &table.columns[position];
            let found = columns.iter().find(|traced| traced.name == column.name);
            // A generated column is recomputed, and any other new column gets its default.
            match found.map_or(Source::Unpredictable, |traced| traced.source.clone()) {
                Source::Converted(_) if column.generated.is_some() => Source::Added,
                Source::Added if column.has_volatile_default => Source::Unpredictable,
                Source::Added if column.generated.is_none() => column
                    .default_value(&self.settings, &MemoryBudget::new(self.settings.memory_limit))
                    .map_or(Source::Unpredictable, |value| {
                        Source::Converted(PhysicalExpr::Literal(value))
                    }),
                source => source,
            }
        };
        (0..table.columns.len()).map(source).collect()
    }

    /// Adds the rows of attached tables. They get new IDs, which only the staged rows reveal.
    fn attach(&self, before: &Epoch, table: &Table, rows: &mut Rows) -> Check {
        let children = self.actions(before, table).into_iter().filter_map(|action| match action {
            Action::Attach(name, _) => before.tables.get(&name.text),
            _ => None,
        });
        let expected: Vec<_> = children.flat_map(TableVersions::rows).map(without_id).collect();
        if expected.is_empty() {
            return Ok(());
        }
        let mut added = self.staged.get(&table.name).cloned().unwrap_or_default();
        added.retain(|row_id, _| !rows.contains_key(row_id));
        let check = check_same_rows(added.values().map(without_id).collect(), expected);
        rows.append(&mut added);
        check.map_err(|problem| format!("ATTACH PARTITION added {problem} to {}", table.name))
    }
}

/// Whether the rows of `old` stay exactly as they are.
fn keeps_columns(sources: &[Source], old: &Table) -> bool {
    let is_in_place = |(position, source): (usize, &Source)| match source {
        Source::Kept(kept) => *kept == position,
        _ => false,
    };
    sources.len() == old.columns.len() && sources.iter().enumerate().all(is_in_place)
}

/// Follows one action of ALTER TABLE on the list of columns and their sources.
fn apply_action<'a>(
    action: &'a Action,
    columns: &mut Vec<TracedColumn<'a>>,
    before: &Epoch,
    old: &Table,
) {
    let find = |name: &str| columns.iter().position(|column| column.name == name);
    match action {
        Action::DropColumn(name, _) => columns.retain(|column| column.name != name.text),
        Action::RenameColumn(name, new) => {
            if let Some(position) = find(&name.text) {
                columns[position].name = &new.text;
            }
        }
        Action::Add(element) => {
            if let Some(new) = element.columns.first().filter(|new| find(&new.name.text).is_none())
            {
                columns.push(TracedColumn { name: &new.name.text, source: Source::Added });
            }
        }
        Action::AlterColumn(name, change) => {
            let Some(position) = find(&name.text) else { return };
            // USING is compiled against `old`, so no column may have a new value or a new name.
            let is_first_change = columns.iter().all(|column| {
                matches!(column.source, Source::Kept(kept) if old.columns[kept].name == column.name)
            });
            let source = match (change, &columns[position].source) {
                (ColumnAction::SetType(_, None), Source::Kept(kept)) => {
                    Source::Converted(PhysicalExpr::Column(ColumnSlot::Local(*kept)))
                }
                (ColumnAction::SetType(_, Some(using)), _) if is_first_change => before
                    .catalog
                    .compile_row_expr(old, using)
                    .map_or(Source::Unpredictable, Source::Converted),
                // These values depend on a state between two actions, which no catalog records.
                (ColumnAction::SetType(..), _)
                | (
                    ColumnAction::SetDefault(_) | ColumnAction::DropIdentity { .. },
                    Source::Added,
                ) => Source::Unpredictable,
                _ => return,
            };
            columns[position].source = source;
        }
        _ => {}
    }
}

/// Computes one new row from the `old` one. A value that cannot be predicted is adopted from the
/// `staged` row, and counted in `unchecked_values`.
fn build_row(
    table: &Table,
    sources: &[Source],
    old: &Row,
    staged: Option<&Row>,
    unchecked_values: &mut usize,
) -> Row {
    let mut adopt = |position: usize| {
        *unchecked_values += 1;
        staged.and_then(|row| row.get(position)).cloned().unwrap_or(Value::Null)
    };
    let mut row = Vec::with_capacity(sources.len() + 1);
    for (position, source) in sources.iter().enumerate() {
        row.push(match source {
            Source::Kept(kept) => old[*kept].clone(),
            Source::Converted(expr) => {
                table.column_value(position, expr, old).unwrap_or_else(|_| adopt(position))
            }
            Source::Added => Value::Null,
            Source::Unpredictable => adopt(position),
        });
    }
    // Generated columns come last, because they read the other new values.
    for (position, column) in table.columns.iter().enumerate() {
        if let (Source::Added, Some(expr)) = (&sources[position], &column.generated) {
            row[position] =
                table.column_value(position, expr, &row).unwrap_or_else(|_| adopt(position));
        }
    }
    row.extend(old.last().cloned());
    row.into()
}

fn without_id(row: &Row) -> &[Value] {
    &row[..row.len().saturating_sub(1)]
}

/// Reports the first row in which the staged rows differ from the expected ones.
fn check_staged(table: &str, staged: &Rows, expected: &Rows) -> Check {
    let mut row_ids = expected.keys().chain(staged.keys());
    let Some(row_id) = row_ids.find(|row_id| staged.get(row_id) != expected.get(row_id)) else {
        return Ok(());
    };
    let [staged, expected] = [staged, expected].map(|rows| {
        rows.get(row_id).map_or_else(|| "no row".into(), |row| format_row(without_id(row)))
    });
    Err(format!("after a schema change, {table} has {staged} instead of {expected}"))
}
