//! Support for checkers, which compare a simulated cluster's results with those of a simpler
//! database. That reference database is a single-shard `Cluster`, which a checker fills with rows
//! directly and on which it replays statements. A checker can also evaluate a table's expressions
//! on rows that it holds itself.

use super::DEFAULT_SESSION;
use crate::gateway::dml::plan::Continuation;
use crate::gateway::job::Owner;
use crate::gateway::state::JobState;
use crate::gateway::{Cluster, Gateway, Job, Progress};
use crate::metadata::Metadata;
use crate::shard::{RowOverwrite, ShardStore};
use alloc::rc::Rc;
use alloc::vec;
use alloc::vec::Vec;
use shardlab_sql_query::Settings;
use shardlab_sql_query::catalog::Catalog;
use shardlab_sql_query::plan::{ColumnInfo, LogicalPlan};
use shardlab_sql_query::storage::{Sharding, ShardingRule};
use shardlab_sql_syntax::statement::{IndexScope, Prepare, Statement};
use shardlab_sql_value::error::protocol_error;
use shardlab_sql_value::{Row, SqlResult};

/// Keeps the IDs of inserted rows apart from those of loaded ones.
const MIN_ROW_ID: i64 = 1 << 60;

impl Cluster {
    /// One empty shard with the tables and views of `catalog`. All indexes become local.
    #[must_use]
    pub fn unsharded(catalog: &Catalog) -> Self {
        let (tables, views) = (catalog.tables.clone(), catalog.views.clone());
        let (sequences, types) = (catalog.sequences.clone(), catalog.types.clone());
        let mut catalog = Catalog { tables, sequences, types, views, ..Catalog::new(1) };
        let mut gateway =
            Gateway::new(Settings::default(), /* index */ 0, /* incarnation */ 0);
        let mut store = ShardStore::default();
        for shared in catalog.tables.values_mut() {
            let table = Rc::make_mut(shared);
            // With one shard, any shard key will do.
            table.sharding = Sharding::by_column(0, ShardingRule::Hash);
            table.min_row_id = MIN_ROW_ID;
            // A single time partition over the whole window accepts the same rows. Nothing can be
            // pruned then, so a bug in pruning cannot affect the reference as well.
            if let Some(partitions) = &mut table.time_partitions {
                partitions.width = partitions.end - partitions.start;
            }
            for index in &mut table.indexes {
                index.scope = IndexScope::Local;
                index.backing_table = None;
            }
            store.define_table(shared);
        }
        Rc::make_mut(&mut gateway.estimates).change_catalog(&gateway.catalog, &catalog);
        gateway.committed_catalog = Rc::new(catalog.clone());
        // One session replays the statements of all, so it owns all temporary relations.
        let names = catalog.relation_names().chain(catalog.sequences.keys().map(|name| &**name));
        gateway.sessions.entry(DEFAULT_SESSION).or_default().temporaries =
            names.filter_map(|name| catalog.temporary_id(name)).collect();
        gateway.catalog = catalog;
        let mut metadata = Metadata::new(1);
        metadata.catalog = Rc::clone(&gateway.committed_catalog);
        Self::from_parts(gateway, Rc::new(metadata), vec![store])
    }

    /// Stores rows of an `unsharded` cluster under their IDs, bypassing transactions and
    /// constraints.
    pub fn overwrite_rows(&mut self, table: &str, rows: &[RowOverwrite<'_>]) -> SqlResult<()> {
        let count = self.shards[0].overwrite_rows(table, rows, self.gateway.settings.budget)?;
        let estimates = Rc::make_mut(&mut self.gateway.estimates);
        estimates.row_counts.insert(table.into(), vec![count as u64]);
        let written: Vec<Row> = rows.iter().filter_map(|write| write.row.cloned()).collect();
        estimates.sketches.entry(table.into()).or_default().observe(&written);
        Ok(())
    }

    /// Runs `prepare`, and returns the statement that the EXECUTE statement `execute` then stands
    /// for.
    pub fn expand_execute(
        &mut self,
        prepare: &Prepare,
        execute: Rc<Statement>,
    ) -> SqlResult<Rc<Statement>> {
        self.gateway.with_session(DEFAULT_SESSION, |cx| {
            cx.reset_memory()?;
            cx.session.statements.clear();
            cx.prepare_statement(prepare)?;
            cx.expand_execute(execute, /* form */ &mut None)
        })
    }

    /// Evaluates a bound query, or an uncorrelated part of one, in session 0.
    pub fn run_plan(&mut self, plan: LogicalPlan, columns: &[ColumnInfo]) -> SqlResult<Vec<Row>> {
        self.check_not_blocked(DEFAULT_SESSION)?;
        let names = plan.columns.iter().map(|id| columns[*id as usize].name.clone()).collect();
        let state = self.gateway.with_session(DEFAULT_SESSION, |cx| {
            cx.reset_memory()?;
            let read = cx.plan_read(plan, columns, /* is_explain */ false)?;
            SqlResult::Ok(
                cx.take_snapshot(JobState::Read(read.into(), Continuation::Return(names))),
            )
        })?;
        match self.start_job(DEFAULT_SESSION, Job::in_state(Owner::Client(DEFAULT_SESSION), state))
        {
            Progress::Done(reply) => Ok(reply?.rows),
            Progress::Blocked => {
                self.cancel(DEFAULT_SESSION);
                Err(protocol_error())
            }
        }
    }
}
