//! Runs a statement on the simulated cluster and predicts the shards that postgres_fdw contacts.
//!
//! These are the shards that the statement scans, those that hold the rows that it writes, and
//! those on which the export's triggers maintain a lookup table. The first come from `scans`. The
//! others depend on the data, so the statement is executed with `RETURNING *` to see its rows.
//!
//! For example, an INSERT into `users`, sharded by `id` with a global index on `email`, contacts
//! the shard of the new `id` and the shard to which the new address hashes. The export implements
//! that index as a *lookup table*, which is sharded by `email` and has one *entry* for each user.

use crate::Result;
use crate::verify::scans::{parse, scans, simulator_error, written_table};
use crate::verify::{Experiment, Shards};
use shardlab_advisor::access::{Binding, Operation};
use shardlab_advisor::export::quote::{identifier, identifiers};
use shardlab_advisor::model::{self, Column, Kind};
use shardlab_sql::catalog::Table;
use shardlab_sql::error::Span;
use shardlab_sql::parse::ast::{ExprKind, QueryTerm, SelectItem};
use shardlab_sql::parse::statement::{ConflictResolution, Delete, Insert, Statement, Update};
use shardlab_sql::parse::{Node, walk};
use shardlab_sql::shard::{ShardingRule, VendorHash};
use shardlab_sql::value::Row;
use shardlab_sql::{Cluster, Value};
use std::collections::BTreeSet;

/// The only session of the simulated cluster.
const SESSION: u32 = 0;
const GENERATED_KEY: &str = "the server may generate a key, such as a random UUID or the time";

/// The simulator's expectation for one statement.
#[derive(Default)]
pub(super) struct Prediction {
    pub(super) shards: Shards,
    /// The number of shards that the simulator's own planner touched, if it is comparable.
    pub(super) simulator_shards: Option<u64>,
    pub(super) serials: Vec<SerialValue>,
    /// The reason why `shards` cannot be known.
    pub(super) uncertainty: Option<&'static str>,
}

/// The first value that an INSERT put into a serial column.
pub(super) struct SerialValue {
    pub(super) table: String,
    pub(super) column: String,
    pub(super) value: i64,
}

/// A value in a column with a global index. Its hash places the entries of the lookup table.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct IndexedValue {
    /// The position of the column in its table.
    column: usize,
    value: Value,
}

/// An entry of a lookup table.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct LookupEntry {
    indexed: IndexedValue,
    /// The shard key and the primary key of the row to which the entry points.
    row_key: Vec<Value>,
    /// The number of rows with this entry. A table without a primary key may have several.
    copies: Value,
}

/// The result of a statement on the simulated cluster.
struct Execution {
    /// The rows that the statement read or wrote.
    rows: Vec<Row>,
    touched_shards: Shards,
}

/// The result of a write, with the values whose lookup entries it added, removed or changed.
struct WriteEffects {
    execution: Execution,
    changed_values: Vec<IndexedValue>,
}

/// Keeps a simulated cluster in step with the real one while the statements are replayed.
pub(super) struct Predictor<'a> {
    pub(super) experiment: &'a Experiment<'a>,
    pub(super) cluster: Cluster,
}

impl Predictor<'_> {
    pub(super) fn run(&mut self, sql: &str) -> Result<Vec<Row>> {
        Ok(self.cluster.run_statement(parse(sql)?).map_err(simulator_error)?.rows)
    }

    pub(super) fn predict(&mut self, template: usize, sql: &str) -> Result<Prediction> {
        let statement = parse(sql)?;
        let mut scanned = Shards::default();
        for scan in scans(&self.cluster, &statement)? {
            scanned.extend(scan.shards(self.shard_count())?);
        }
        if let Some(table) = written_table(&self.cluster, &statement)? {
            return self.predict_write(template, &table, &statement, scanned);
        }
        let simulator_shards = Some(self.execute(statement)?.touched_shards.len() as u64);
        Ok(Prediction { shards: scanned, simulator_shards, ..Prediction::default() })
    }

    fn shard_count(&self) -> usize {
        self.experiment.advisor.options.shards
    }

    /// Runs a statement. A write gets `RETURNING *`, so that its rows can be seen.
    fn execute(&mut self, mut statement: Statement) -> Result<Execution> {
        if let Statement::Insert(Insert { returning, .. })
        | Statement::Update(Update { returning, .. })
        | Statement::Delete(Delete { returning, .. }) = &mut statement
        {
            returning.insert(0, SelectItem::Star(None, Span::default()));
        }
        let rows = self.cluster.run_statement(statement).map_err(simulator_error)?.rows;
        let mut touched_shards = Shards::default();
        touched_shards.extend(&self.cluster.footprint(SESSION).statement);
        Ok(Execution { rows, touched_shards })
    }

    /// Runs a write, and finds the lookup entries that it affects.
    fn execute_write(&mut self, table: &Table, statement: &Statement) -> Result<WriteEffects> {
        if let Statement::Update(update) = statement {
            // An UPDATE affects the entries that differ afterwards.
            let before = self.updatable_entries(table, update)?;
            let execution = self.execute(statement.clone())?;
            let after = self.updatable_entries(table, update)?;
            let changed = before.symmetric_difference(&after);
            let changed_values = changed.map(|entry| entry.indexed.clone()).collect();
            return Ok(WriteEffects { execution, changed_values });
        }
        // Any other write adds or removes one entry in each lookup table for each of its rows.
        let execution = self.execute(statement.clone())?;
        let mut changed_values = Vec::new();
        for column in self.lookup_columns(table) {
            for row in &execution.rows {
                changed_values.push(IndexedValue { column, value: row[column].clone() });
            }
        }
        Ok(WriteEffects { execution, changed_values })
    }

    /// Runs a write, which contacts the `scanned` shards and those of its rows and lookup entries.
    fn predict_write(
        &mut self,
        template: usize,
        table: &Table,
        statement: &Statement,
        scanned: Shards,
    ) -> Result<Prediction> {
        let WriteEffects { execution, changed_values } = self.execute_write(table, statement)?;
        let mut table_shards = scanned;
        for row in &execution.rows {
            table_shards.extend(table.shards_holding(row, self.shard_count()));
        }
        // The simulator hashes index entries differently, so its count is comparable only if no
        // entry changed, or if the table alone takes the statement to every shard.
        let is_comparable = changed_values.is_empty() || table_shards.len() >= self.shard_count();
        let simulator_shards = is_comparable.then_some(execution.touched_shards.len() as u64);

        let mut shards = table_shards;
        shards.extend(self.lookup_shards(table, &changed_values)?);
        let Statement::Insert(insert) = statement else {
            let uncertainty = self.may_regenerate_key(table, statement).then_some(GENERATED_KEY);
            return Ok(Prediction { shards, simulator_shards, serials: Vec::new(), uncertainty });
        };

        // Rows that ON CONFLICT DO NOTHING skips also travel to their shards. RETURNING does not
        // show them, so the shards that the simulator touched are added.
        let sends_skipped_rows = may_send_skipped_rows(table, insert, execution.rows.len());
        if sends_skipped_rows {
            shards.extend(&execution.touched_shards);
        }
        let uncertainty = if sends_skipped_rows && table.has_index_tables() {
            // The simulator's shards then include those of its own, differently hashed index.
            Some("ON CONFLICT skipped rows of a table with a global index")
        } else if table.sharding.rule.has_key() && self.may_generate_key(template, table) {
            Some(GENERATED_KEY)
        } else {
            None
        };
        let serials = execution.rows.first().map_or_else(Vec::new, |row| self.serials(table, row));
        Ok(Prediction { shards, simulator_shards, serials, uncertainty })
    }

    /// The shards that hold the lookup entries of `values`. A lookup table has none for NULL.
    fn lookup_shards(&self, table: &Table, values: &[IndexedValue]) -> Result<Shards> {
        let non_null = values.iter().filter(|indexed| !indexed.value.is_null());
        non_null.map(|indexed| self.shard_of_entry(table, indexed)).collect()
    }

    fn shard_of_entry(&self, table: &Table, entry: &IndexedValue) -> Result<usize> {
        let key_type = VendorHash::Postgres
            .key_type(table.columns[entry.column].data_type)
            .ok_or("the simulator lacks PostgreSQL's hash for a global index")?;
        let rule = ShardingRule::Vendor(VendorHash::Postgres, [key_type].into());
        Ok(rule.shard(std::slice::from_ref(&entry.value), self.shard_count()))
    }

    /// The positions of the columns that have a global index.
    fn lookup_columns(&self, table: &Table) -> Vec<usize> {
        let Some(design) = self.experiment.design.table(&table.name) else { return Vec::new() };
        design.global_indexes.iter().filter_map(|name| table.column_position(name)).collect()
    }

    /// The present entries of those lookup tables in which `update` assigns to a column.
    fn updatable_entries(
        &mut self,
        table: &Table,
        update: &Update,
    ) -> Result<BTreeSet<LookupEntry>> {
        let mut entries = BTreeSet::new();
        let declared = self.experiment.advisor.input.schema.table(&table.name);
        let primary_key = declared.map(model::Table::primary_key).unwrap_or_default();
        for lookup in self.lookup_columns(table) {
            // The columns of the lookup table: the indexed one, the shard key and the primary key.
            let mut names = vec![&table.columns[lookup].name];
            names.extend(table.sharding.columns.iter().map(|column| &table.columns[*column].name));
            names.extend(primary_key);
            if update.assignments.iter().any(|assignment| names.contains(&&assignment.column.text))
            {
                let sql = format!(
                    "SELECT {0}, count(*) FROM {1} GROUP BY {0}",
                    identifiers(names),
                    identifier(&table.name)
                );
                for values in self.run(&sql)? {
                    let [value, row_key @ .., copies] = &values[..] else { continue };
                    entries.insert(LookupEntry {
                        indexed: IndexedValue { column: lookup, value: value.clone() },
                        row_key: row_key.to_vec(),
                        copies: copies.clone(),
                    });
                }
            }
        }
        Ok(entries)
    }

    /// The table's columns in the user's schema, which lacks a backfilled key.
    fn declared_columns(&self, table: &Table) -> &[Column] {
        self.experiment
            .advisor
            .input
            .schema
            .table(&table.name)
            .map_or(&[], |declared| &declared.columns)
    }

    /// The values in the serial columns of an inserted row, from which the real sequences must
    /// continue. A sequence yields only positive values, so others were given explicitly.
    fn serials(&self, table: &Table, row: &[Value]) -> Vec<SerialValue> {
        let mut serials = Vec::new();
        for (column, value) in self.declared_columns(table).iter().zip(row) {
            if column.is_serial
                && let Value::Integer(value @ 1..) = value
            {
                serials.push(SerialValue {
                    table: table.name.clone(),
                    column: column.name.clone(),
                    value: *value,
                });
            }
        }
        serials
    }

    /// Whether an INSERT may leave a shard key or an indexed column to a function such as `now()`,
    /// whose result differs between the simulator and the server.
    fn may_generate_key(&self, template: usize, table: &Table) -> bool {
        let Some(Ok(shape)) = self.experiment.advisor.analysis.shapes.get(template) else {
            return false;
        };
        let Some(access) =
            shape.accesses.iter().find(|access| access.operation == Operation::Insert)
        else {
            return false;
        };
        // These types hold the results of `now()` and of random IDs. Any other column counts only
        // if its default calls a function.
        let can_be_volatile = |column: &Column| {
            matches!(column.kind, Kind::Uuid | Kind::Text | Kind::Timestamp | Kind::Date)
                || column.default.as_ref().is_some_and(|default| default.contains('('))
        };
        // A column that the INSERT omits has no binding. One that it sets to an expression without
        // parameters counts as a constant.
        let is_computed = |position: &usize| {
            let binding = access.class_of(*position).map(|class| &shape.classes[class]);
            binding.is_none_or(|binding| *binding == Binding::Constant)
                && self.declared_columns(table).get(*position).is_some_and(can_be_volatile)
        };
        table.sharding.columns.iter().chain(&self.lookup_columns(table)).any(is_computed)
    }

    /// Whether an UPDATE sets a shard key or an indexed column with DEFAULT or a function, as in
    /// `SET token = gen_random_uuid()`. Any function counts, since skipping a comparison is better
    /// than reporting a false difference.
    fn may_regenerate_key(&self, table: &Table, statement: &Statement) -> bool {
        let Statement::Update(update) = statement else { return false };
        let mut keys = self.lookup_columns(table);
        if table.sharding.rule.has_key() {
            keys.extend(&table.sharding.columns);
        }
        let mut is_generated = false;
        for assignment in &update.assignments {
            if keys.iter().any(|key| table.columns[*key].name == assignment.column.text) {
                walk(Node::Expr(&assignment.value), &mut |node| {
                    if let Node::Expr(expr) = node {
                        is_generated |= matches!(
                            expr.kind,
                            ExprKind::Call(_) | ExprKind::Clock(_) | ExprKind::Default
                        );
                    }
                });
            }
        }
        is_generated
    }
}

/// Whether an INSERT that wrote `inserted` rows may have sent others, which ON CONFLICT DO NOTHING
/// then skipped on their shards.
fn may_send_skipped_rows(table: &Table, insert: &Insert, inserted: usize) -> bool {
    let source = insert.rows.as_ref().map(|query| &query.first);
    // Only a VALUES list shows how many rows were offered. A query may have offered any number.
    let inserted_all = matches!(source, Some(QueryTerm::Values(rows, _)) if rows.len() == inserted);
    let may_have_skipped = insert.default_resolution == ConflictResolution::Ignore && !inserted_all;
    // A reference table's conflicts are found on the coordinator, so skipped rows stay there.
    may_have_skipped && !table.is_reference()
}
