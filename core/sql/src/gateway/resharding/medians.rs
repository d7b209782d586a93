//! Chooses the keys at which a new shard splits the tables that are sharded by range or list.
//!
//! Taking keys by hash would put a part of every range on the new shard, so that no range query
//! could skip it. Instead, the new shard takes the upper half of the fullest shard. The gateway
//! samples that shard as ANALYZE does, and picks the median key. Co-located tables must split at
//! the same key, so the one with the most rows on that shard decides for all.
//!
//! For example, if s0 has the keys 0 to 99 and s1 has 100 to 499, the new shard takes the keys from
//! 300 on. If all rows of s1 had the same key, they could not be divided, and s0 would be split.
//!
//! **Invariant:** the search ends before the job is created, and its result is part of the job's
//! statement. A job plans that statement again at every step, and must not copy rows for one median
//! and then cut over at another.

use crate::gateway::SessionContext;
use crate::gateway::dml::plan::Continuation;
use crate::gateway::state::JobState;
use alloc::boxed::Box;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_sql_query::catalog::Table;
use shardlab_sql_syntax::statement::{MedianKey, ReshardAction, ShardSource, Statement};
use shardlab_sql_value::error::protocol_error;
use shardlab_sql_value::{Row, SqlResult, Value};

/// The search for one median for each ordered sharding rule.
#[derive(Clone, Debug)]
pub(crate) struct MedianSearch {
    source: ShardSource,
    /// The best candidate is the last one, which is being sampled.
    candidates: Vec<Candidate>,
    medians: Vec<MedianKey>,
}

/// The rows of one table on one shard, with the planner's estimates of their number.
#[derive(Clone, Debug)]
struct Candidate {
    table: Rc<Table>,
    shard: usize,
    rows: u64,
    /// The rows on the shard of all tables with the same rule.
    colocated_rows: u64,
}

/// The key that divides `sample` most evenly, or `None` unless there are two different keys.
fn median_key(table: &Table, sample: &[Row]) -> Option<Vec<Value>> {
    let columns = &table.sharding.columns;
    let key_of = |row: &Row| columns.iter().map(|position| row[*position].clone()).collect();
    let mut keys: Vec<Vec<Value>> = sample.iter().map(key_of).collect();
    keys.sort();
    let boundaries = (1..keys.len()).filter(|position| keys[position - 1] != keys[*position]);
    let middle = boundaries.min_by_key(|position| position.abs_diff(keys.len() / 2))?;
    Some(keys.swap_remove(middle))
}

impl SessionContext<'_> {
    /// Prepares the search for a new shard's split points. `None` if no table needs one.
    pub(crate) fn search_medians(&self, source: &ShardSource) -> SqlResult<Option<MedianSearch>> {
        let gateway = &*self.gateway;
        let mut tables: Vec<&Rc<Table>> = gateway.catalog.tables.values().collect();
        tables.retain(|table| table.sharding.rule.is_ordered());
        if let ShardSource::Table(name) = source {
            let named = self.resolve_table(name)?;
            tables.retain(|table| table.sharding.rule == named.sharding.rule);
        }
        let mut candidates = Vec::new();
        for table in &tables {
            let rule = &table.sharding.rule;
            let colocated: Vec<_> =
                tables.iter().filter(|other| other.sharding.rule == *rule).collect();
            for shard in rule.all_shards(gateway.settings.shards) {
                let rows_of = |table: &Table| {
                    let counts = gateway.row_counts(&table.name).unwrap_or_default();
                    counts.get(shard).copied().unwrap_or(0)
                };
                candidates.push(Candidate {
                    table: Rc::clone(table),
                    shard,
                    rows: rows_of(table),
                    colocated_rows: colocated.iter().map(|other| rows_of(other)).sum(),
                });
            }
        }
        if let ShardSource::Shard(shard) = source {
            candidates.retain(|candidate| candidate.shard == *shard);
        }
        candidates.sort_by_key(|candidate| (candidate.colocated_rows, candidate.rows));
        let search = MedianSearch { source: source.clone(), candidates, medians: Vec::new() };
        Ok((!search.candidates.is_empty()).then_some(search))
    }
}

impl MedianSearch {
    /// Reads the next sample. After the last, starts the statement again with its medians.
    pub(crate) fn sample_next(self, cx: &mut SessionContext<'_>) -> SqlResult<JobState> {
        let Some(candidate) = self.candidates.last() else {
            // A queued job must not keep the samples' leases, for which the job ahead may wait.
            cx.abort_txn();
            cx.session.statement_catalog = None;
            let action =
                ReshardAction::AddShard { source: self.source, medians: Some(self.medians) };
            return Ok(JobState::Start(Rc::new(Statement::Reshard(action))));
        };
        cx.reset_memory()?;
        cx.session.statement_catalog = Some(Rc::clone(cx.statement_catalog()));
        cx.target_shard = Some(candidate.shard);
        let read = cx.plan_sample(&candidate.table, candidate.rows);
        cx.target_shard = None;
        Ok(JobState::Read(read?.into(), Continuation::FindMedian(Box::new(self))))
    }

    pub(crate) fn accept_sample(
        mut self,
        cx: &mut SessionContext<'_>,
        sample: &[Row],
    ) -> SqlResult<JobState> {
        let Candidate { table, shard, .. } = self.candidates.pop().ok_or_else(protocol_error)?;
        if let Some(key) = median_key(&table, sample) {
            self.candidates.retain(|other| other.table.sharding.rule != table.sharding.rule);
            self.medians.push(MedianKey { table: table.name.clone(), shard, key });
        }
        self.sample_next(cx)
    }
}
