//! Support for checkers, which compare a simulated cluster's results with those of a simpler
//! database. That reference database is a single-shard `Cluster`, which a checker fills with rows
//! directly and on which it replays statements. A checker can also evaluate a table's expressions
//! on rows that it holds itself.

use super::dml::Continuation;
use super::job::Owner;
use super::state::JobState;
use super::{Cluster, Gateway, Job, Progress, Settings};
use crate::bind::Binder;
use crate::catalog::{Catalog, Table};
use crate::executor::{Executor, PhysicalExpr};
use crate::metadata::Metadata;
use crate::parse::ast::Expr;
use crate::parse::statement::{IndexScope, Prepare, Statement};
use crate::plan::{ColumnInfo, LogicalPlan};
use crate::shard::{SchemaOp, ShardStore, Sharding, ShardingRule};
use crate::txn::protocol_error;
use crate::value::{Row, Value};
use crate::{Dialect, SqlResult};
use alloc::rc::Rc;
use alloc::vec;
use alloc::vec::Vec;

/// Keeps the IDs of inserted rows apart from those of loaded ones.
const MIN_ROW_ID: i64 = 1 << 60;

impl Cluster {
    /// One empty shard with the tables and views of `catalog`. All indexes become local.
    #[must_use]
    pub fn unsharded(catalog: &Catalog) -> Self {
        let (tables, views) = (catalog.tables.clone(), catalog.views.clone());
        let (sequences, types) = (catalog.sequences.clone(), catalog.types.clone());
        let mut catalog = Catalog { tables, sequences, types, views, ..Catalog::new(1) };
        let (mut gateway, mut store) =
            (Gateway::new(Settings::default(), 0, 0), ShardStore::default());
        for shared in catalog.tables.values_mut() {
            let table = Rc::make_mut(shared);
            table.sharding = Sharding::by_column(0, ShardingRule::Hash);
            table.min_row_id = MIN_ROW_ID;
            // One partition accepts the same rows, and does not repeat a mistake in pruning.
            if let Some(partitions) = &mut table.time_partitions {
                partitions.width = partitions.end - partitions.start;
            }
            for index in &mut table.indexes {
                (index.scope, index.backing_table) = (IndexScope::Local, None);
            }
            store.apply_schema_op(&SchemaOp::Define(Rc::clone(shared)));
        }
        Rc::make_mut(&mut gateway.estimates).change_catalog(&gateway.catalog, &catalog);
        gateway.committed_catalog = Rc::new(catalog.clone());
        // One session replays the statements of all, so it owns all temporary relations.
        let names = catalog.relation_names().chain(catalog.sequences.keys().map(|name| &**name));
        gateway.sessions.entry(0).or_default().temporaries =
            names.filter_map(|name| catalog.temporary_id(name)).collect();
        gateway.catalog = catalog;
        let mut metadata = Metadata::new(1);
        metadata.catalog = Rc::clone(&gateway.committed_catalog);
        Self::from_parts(gateway, Rc::new(metadata), vec![store])
    }

    /// Sets or deletes rows of an `unsharded` cluster by ID, bypassing transactions and
    /// constraints.
    pub fn overwrite_rows(&mut self, table: &str, rows: &[(i64, Option<&Row>)]) -> SqlResult<()> {
        let count = self.shards[0].overwrite_rows(table, rows, self.gateway.settings.budget)?;
        let estimates = Rc::make_mut(&mut self.gateway.estimates);
        estimates.row_counts.insert(table.into(), vec![count as u64]);
        let written: Vec<Row> = rows.iter().filter_map(|(_, row)| row.cloned()).collect();
        estimates.sketches.entry(table.into()).or_default().observe(&written);
        Ok(())
    }

    /// The statement that the EXECUTE statement `execute` runs after `prepare`, with its arguments.
    pub fn expand_execute(
        &mut self,
        prepare: &Prepare,
        execute: Rc<Statement>,
    ) -> SqlResult<Rc<Statement>> {
        self.gateway.with_session(0, |gateway| {
            gateway.session.statements.clear();
            gateway.prepare_statement(prepare)?;
            gateway.expand_execute(execute)
        })
    }

    /// Evaluates a bound query, or an uncorrelated part of one, in session 0.
    pub fn run_plan(&mut self, plan: LogicalPlan, columns: &[ColumnInfo]) -> SqlResult<Vec<Row>> {
        let names = plan.columns.iter().map(|id| columns[*id as usize].name.clone()).collect();
        let read = self.gateway.plan_read(plan, columns, /* is_explain */ false)?;
        let read = JobState::Read(read.into(), Continuation::Return(names));
        let state = self.gateway.with_session(0, |gateway| gateway.take_snapshot(read));
        match self.start_job(0, Job::in_state(Owner::Client(0), state)) {
            Progress::Done(reply) => Ok(reply?.rows),
            Progress::Blocked => Err(protocol_error()),
        }
    }
}

impl Catalog {
    /// Compiles an immutable expression over the columns of `table`, for [`Table::column_value`].
    pub fn compile_row_expr(&self, table: &Table, expr: &Expr) -> SqlResult<PhysicalExpr> {
        Ok(Binder::new(self, &Settings::default()).bind_row_expr(table, expr)?.0)
    }
}

impl Table {
    /// Evaluates `expr` on `row`, and converts the result as an assignment to a column would.
    pub fn column_value(
        &self,
        position: usize,
        expr: &PhysicalExpr,
        row: &[Value],
    ) -> SqlResult<Value> {
        let meter = Settings::default().meter();
        let value = Executor::scalar(Dialect::Postgres, &meter).evaluate(expr, row)?;
        self.coerce_value(position, &value, Dialect::Postgres)
    }

    /// Whether `row` belongs to the declarative partition `name` or to one of its descendants.
    #[must_use]
    pub fn is_in_partition(&self, row: &[Value], name: &str) -> bool {
        let meter = Settings::default().meter();
        let leaf = self.partitions.route(row, &Executor::scalar(Dialect::Postgres, &meter));
        leaf.is_ok_and(|leaf| self.partitions.is_within(leaf, name))
    }
}
