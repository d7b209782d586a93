//! Runs a statement on the simulated cluster and predicts the shards that postgres_fdw contacts.
//!
//! These are the shards that the statement scans, those that hold the rows that it writes, and
//! those on which the export's triggers maintain a lookup table. The first come from `scans`. The
//! others depend on the data, so the statement is executed with `RETURNING *` to see its rows.
//!
//! For example, an INSERT into `users`, sharded by `id` with a global index on `email`, contacts
//! the shard of the new `id` and the shard to which the new address hashes.

use crate::Result;
use crate::verify::scans::{parse, scans, simulator_error, written_table};
use crate::verify::{Experiment, Shards};
use shardlab_advisor::access::{Binding, Operation};
use shardlab_advisor::export::quote::{identifier, identifiers};
use shardlab_advisor::model::{self, Column, Kind};
use shardlab_sql::catalog::Table;
use shardlab_sql::error::Span;
use shardlab_sql::parse::ast::{QueryTerm, SelectItem};
use shardlab_sql::parse::statement::{ConflictResolution, Delete, Insert, Statement, Update};
use shardlab_sql::shard::{ShardingRule, VendorHash};
use shardlab_sql::value::Row;
use shardlab_sql::{Cluster, Value};
use std::collections::BTreeSet;

/// The only session of the simulated cluster.
const SESSION: u32 = 0;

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

/// An entry of a lookup table.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct LookupEntry {
    /// The position of the indexed column in its table.
    column: usize,
    /// The indexed value, whose hash places the entry.
    value: Value,
    /// The entry's other columns and its number of copies, which serve only to notice that an
    /// UPDATE has changed it. Other writes need no comparison, and leave this empty.
    details: Vec<Value>,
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
        let mut prediction = Prediction::default();
        for scan in scans(&self.cluster, &statement)? {
            prediction.shards.extend(scan.shards(self.shard_count())?);
        }
        match written_table(&self.cluster, &statement)? {
            Some(table) => self.predict_write(template, &table, &statement, &mut prediction)?,
            None => drop(self.execute(statement, &mut prediction)?),
        }
        Ok(prediction)
    }

    fn shard_count(&self) -> usize {
        self.experiment.advisor.options.shards
    }

    /// Runs a statement, and notes how many shards it touched. Returns the rows that it read or, by
    /// adding `RETURNING *`, those that it wrote.
    fn execute(
        &mut self,
        mut statement: Statement,
        prediction: &mut Prediction,
    ) -> Result<Vec<Row>> {
        if let Statement::Insert(Insert { returning, .. })
        | Statement::Update(Update { returning, .. })
        | Statement::Delete(Delete { returning, .. }) = &mut statement
        {
            returning.insert(0, SelectItem::Star(None, Span::default()));
        }
        let rows = self.cluster.run_statement(statement).map_err(simulator_error)?.rows;
        prediction.simulator_shards = Some(self.cluster.footprint(SESSION).statement.len() as u64);
        Ok(rows)
    }

    /// Runs a write, and adds the shards of its rows and of their lookup entries to `prediction`.
    fn predict_write(
        &mut self,
        template: usize,
        table: &Table,
        statement: &Statement,
        prediction: &mut Prediction,
    ) -> Result<()> {
        let lookups = self.lookup_columns(table);
        let entries_before = self.updatable_entries(table, &lookups, statement)?;
        let rows = self.execute(statement.clone(), prediction)?;
        for row in &rows {
            prediction.shards.extend(table.shards_holding(row, self.shard_count()));
        }

        // An UPDATE changes the entries that differ afterwards. Any other write adds or removes one
        // entry in each lookup table for each of its rows.
        let mut changed: Vec<LookupEntry> = Vec::new();
        if let Statement::Update(_) = statement {
            let entries_after = self.updatable_entries(table, &lookups, statement)?;
            changed.extend(entries_after.symmetric_difference(&entries_before).cloned());
        } else {
            for row in &rows {
                let entry = |&column: &usize| LookupEntry {
                    column,
                    value: row[column].clone(),
                    details: Vec::new(),
                };
                changed.extend(lookups.iter().map(entry));
            }
        }
        if !changed.is_empty() && prediction.shards.len() < self.shard_count() {
            // The simulator hashes index entries differently, so its count is not comparable. That
            // makes no difference if the statement contacts every shard anyway.
            prediction.simulator_shards = None;
        }
        // A lookup table has no entries for NULL.
        for entry in changed.iter().filter(|entry| !entry.value.is_null()) {
            prediction.shards.insert(self.shard_of_entry(table, entry)?);
        }
        if let Statement::Insert(insert) = statement {
            prediction.serials = rows.first().map_or_else(Vec::new, |row| self.serials(table, row));
            if table.sharding.rule.has_key() && self.has_generated_key(template, table) {
                prediction.uncertainty =
                    Some("the server generates a key, such as a random UUID or the time");
            }
            self.predict_skipped_rows(table, insert, rows.len(), prediction);
        }
        Ok(())
    }

    fn shard_of_entry(&self, table: &Table, entry: &LookupEntry) -> Result<usize> {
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

    /// The present entries of the lookup tables that an UPDATE can change. Empty for other
    /// statements. Each entry ends with its number of copies, since a table without a primary key
    /// may have several.
    fn updatable_entries(
        &mut self,
        table: &Table,
        lookups: &[usize],
        statement: &Statement,
    ) -> Result<BTreeSet<LookupEntry>> {
        let mut entries = BTreeSet::new();
        let Statement::Update(update) = statement else { return Ok(entries) };
        let declared = self.experiment.advisor.input.schema.table(&table.name);
        let primary_key = declared.map(model::Table::primary_key).unwrap_or_default();
        for lookup in lookups {
            // The columns of the lookup table: the indexed one, the shard key and the primary key.
            let positions = [lookup].into_iter().chain(&table.sharding.columns);
            let mut names: Vec<_> =
                positions.map(|position| &table.columns[*position].name).collect();
            names.extend(primary_key);
            if update.assignments.iter().any(|(column, _)| names.contains(&&column.text)) {
                let sql = format!(
                    "SELECT {0}, count(*) FROM {1} GROUP BY {0}",
                    identifiers(names),
                    identifier(&table.name)
                );
                for values in self.run(&sql)? {
                    let (value, details) = (values[0].clone(), values[1..].to_vec());
                    entries.insert(LookupEntry { column: *lookup, value, details });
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
        let serial = |(column, value): (&Column, &Value)| match value {
            Value::Integer(value @ 1..) if column.is_serial => Some(SerialValue {
                table: table.name.clone(),
                column: column.name.clone(),
                value: *value,
            }),
            _ => None,
        };
        self.declared_columns(table).iter().zip(row).filter_map(serial).collect()
    }

    /// Rows that ON CONFLICT DO NOTHING skips also travel to their shards. RETURNING does not show
    /// them, so the shards that the simulator touched are added.
    fn predict_skipped_rows(
        &mut self,
        table: &Table,
        insert: &Insert,
        inserted: usize,
        prediction: &mut Prediction,
    ) {
        let source = insert.rows.as_ref().map(|query| &query.first);
        // Only a VALUES list shows how many rows were offered. A query may have offered any number.
        let inserted_all =
            matches!(source, Some(QueryTerm::Values(rows, _)) if rows.len() == inserted);
        let may_have_skipped =
            insert.default_resolution == ConflictResolution::Ignore && !inserted_all;
        // A reference table's conflicts are found on the coordinator, so skipped rows stay there.
        if !may_have_skipped || table.is_reference() {
            return;
        }
        if table.has_index_tables() {
            // The simulator's shards then include those of its own, differently hashed index.
            prediction.uncertainty =
                Some("ON CONFLICT skipped rows of a table with a global index");
        }
        prediction.shards.extend(&self.cluster.footprint(SESSION).statement);
    }

    /// Whether an INSERT may leave a shard key or an indexed column to a function such as `now()`,
    /// whose result differs between the simulator and the server.
    fn has_generated_key(&self, template: usize, table: &Table) -> bool {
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
}
