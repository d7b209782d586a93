//! Runs a statement on the simulated cluster and predicts the shards that postgres_fdw contacts:
//! those that it scans, those that receive inserted rows, and those that the export's triggers write.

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

#[derive(Default)]
pub(super) struct Prediction {
    pub(super) shards: Shards,
    pub(super) simulator_shards: Option<u64>,
    /// The table, column and first value of each serial that an INSERT filled.
    pub(super) serials: Vec<(String, String, i64)>,
    /// The reason why `shards` cannot be known.
    pub(super) uncertainty: Option<&'static str>,
}

pub(super) struct Predictor<'a> {
    pub(super) experiment: &'a Experiment<'a>,
    pub(super) cluster: Cluster,
}

impl Predictor<'_> {
    pub(super) fn run(&mut self, sql: &str) -> Result<Vec<Row>> {
        Ok(self.cluster.run_statement(parse(sql)?).map_err(simulator_error)?.rows)
    }

    pub(super) fn predict(&mut self, template: usize, sql: &str) -> Result<Prediction> {
        let (statement, mut prediction) = (parse(sql)?, Prediction::default());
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

    /// Returns the rows that were read or written.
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
        prediction.simulator_shards = Some(self.cluster.footprint(0).statement.len() as u64);
        Ok(rows)
    }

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
        prediction
            .shards
            .extend(rows.iter().flat_map(|row| table.shards_holding(row, self.shard_count())));
        let changed: Vec<(usize, Value)> = if let Statement::Update(_) = statement {
            let entries = self.updatable_entries(table, &lookups, statement)?;
            entries
                .symmetric_difference(&entries_before)
                .map(|(at, entry)| (*at, entry[0].clone()))
                .collect()
        } else {
            rows.iter().flat_map(|row| lookups.iter().map(|at| (*at, row[*at].clone()))).collect()
        };
        if !changed.is_empty() && prediction.shards.len() < self.shard_count() {
            // The simulator hashes index entries differently, so its count is not comparable.
            prediction.simulator_shards = None;
        }
        for (column, value) in changed.into_iter().filter(|it| !it.1.is_null()) {
            let key_type = VendorHash::Postgres.key_type(table.columns[column].data_type);
            let key_type =
                key_type.ok_or("the simulator lacks PostgreSQL's hash for a global index")?;
            let rule = ShardingRule::Vendor(VendorHash::Postgres, [key_type].into());
            prediction.shards.insert(rule.shard(&[value], self.shard_count()));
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

    fn lookup_columns(&self, table: &Table) -> Vec<usize> {
        let names =
            self.experiment.design.table(&table.name).into_iter().flat_map(|it| &it.global_indexes);
        names.filter_map(|it| table.column_position(it)).collect()
    }

    /// The entries of the lookup tables that an UPDATE can change, each with its indexed column.
    fn updatable_entries(
        &mut self,
        table: &Table,
        lookups: &[usize],
        statement: &Statement,
    ) -> Result<BTreeSet<(usize, Row)>> {
        let mut entries = BTreeSet::new();
        let Statement::Update(update) = statement else { return Ok(entries) };
        let declared = self.experiment.advisor.input.schema.table(&table.name);
        let primary_key = declared.map(model::Table::primary_key).unwrap_or_default();
        for lookup in lookups {
            let names: Vec<_> = [lookup]
                .into_iter()
                .chain(&table.sharding.columns)
                .map(|at| &table.columns[*at].name)
                .chain(primary_key)
                .collect();
            if update.assignments.iter().any(|(column, _)| names.contains(&&column.text)) {
                let sql = format!(
                    "SELECT {0}, count(*) FROM {1} GROUP BY {0}",
                    identifiers(names),
                    identifier(&table.name)
                );
                entries.extend(self.run(&sql)?.into_iter().map(|entry| (*lookup, entry)));
            }
        }
        Ok(entries)
    }

    fn declared_columns(&self, table: &Table) -> &[Column] {
        self.experiment.advisor.input.schema.table(&table.name).map_or(&[], |it| &it.columns)
    }

    fn serials(&self, table: &Table, row: &[Value]) -> Vec<(String, String, i64)> {
        let serial = |(column, value): (&Column, &Value)| match value {
            Value::Integer(value @ 1..) if column.is_serial => {
                Some((table.name.clone(), column.name.clone(), *value))
            }
            _ => None,
        };
        self.declared_columns(table).iter().zip(row).filter_map(serial).collect()
    }

    /// Rows that ON CONFLICT DO NOTHING skips also travel to their shards.
    fn predict_skipped_rows(
        &mut self,
        table: &Table,
        insert: &Insert,
        inserted: usize,
        prediction: &mut Prediction,
    ) {
        let source = insert.rows.as_ref().map(|it| &it.first);
        let is_complete =
            matches!(source, Some(QueryTerm::Values(rows, _)) if rows.len() == inserted);
        if insert.default_resolution != ConflictResolution::Ignore
            || is_complete
            || table.is_reference()
        {
            return;
        }
        if table.has_index_tables() {
            prediction.uncertainty =
                Some("ON CONFLICT skipped rows of a table with a global index");
        }
        prediction.shards.extend(&self.cluster.footprint(0).statement);
    }

    fn has_generated_key(&self, template: usize, table: &Table) -> bool {
        let Some(Ok(shape)) = self.experiment.advisor.analysis.shapes.get(template) else {
            return false;
        };
        let Some(access) = shape.accesses.iter().find(|it| it.operation == Operation::Insert)
        else {
            return false;
        };
        let is_computed = |at: &usize| {
            let binding =
                access.equalities.iter().find(|it| it.0 == *at).map(|it| &shape.classes[it.1]);
            let can_be_volatile = |it: &Column| {
                matches!(it.kind, Kind::Uuid | Kind::Text | Kind::Timestamp | Kind::Date)
                    || it.default.as_ref().is_some_and(|it| it.contains('('))
            };
            binding.is_none_or(|it| *it == Binding::Constant)
                && self.declared_columns(table).get(*at).is_some_and(can_be_volatile)
        };
        table.sharding.columns.iter().chain(&self.lookup_columns(table)).any(is_computed)
    }
}
