//! Counts the shards that each call touches, by the definitions in `search`.
//!
//! The replay runs every statement of a dataset on the in-process cluster, and asks the engine
//! which shards it used. A transaction is cross-shard if its calls together used more than one. For
//! example, calls on shards 0 and 2 count as two single-shard calls and one cross-shard
//! transaction.

use super::skew::peak_to_mean;
use super::{Dataset, describe_failure};
use crate::model::{Metrics, Template};
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::{format, string::String, vec, vec::Vec};
use shardlab_sql::{Cluster, Reply};

/// With fewer transactions per shard, load skew is mostly sampling noise.
const MIN_TRANSACTIONS_PER_SHARD: u64 = 20;
const MAX_QUOTED_CHARS: usize = 120;
const MAX_ROWS_PROCESSED: u64 = 50_000_000;

/// Bounds the work of a replay. A template that has exceeded a resource limit is not run again.
#[derive(Default)]
pub(super) struct WorkGuard {
    exhausted: BTreeSet<usize>,
}

impl WorkGuard {
    pub(super) fn run(
        &mut self,
        cluster: &mut Cluster,
        template: usize,
        sql: &str,
    ) -> Result<Vec<Reply>, String> {
        if self.exhausted.contains(&template) || cluster.rows_processed > MAX_ROWS_PROCESSED {
            return Err("the run reached its limit of processed rows".into());
        }
        cluster.run(sql).map_err(|error| {
            // SQLSTATE classes 53 and 54 are insufficient resources and exceeded program limits.
            self.exhausted
                .extend(matches!(&error.state.code()[..2], "53" | "54").then_some(template));
            describe_failure(&error)
        })
    }
}

/// The counts from running a dataset's calls on one design.
#[derive(Default)]
pub(super) struct Replay {
    pub(super) succeeded: u64,
    pub(super) failed: u64,
    guard: WorkGuard,
    single_shard: u64,
    scatters: u64,
    /// Calls by shard.
    load: Vec<f64>,
    /// The number of transactions, except those that had a failed call and touched at most one
    /// shard, since the failed call might have touched another.
    transactions: u64,
    cross_shard: u64,
    /// By template, the number of failures and the first error.
    errors: BTreeMap<usize, (u64, String)>,
}

impl Replay {
    /// Runs all calls. Each commits on its own, so that a failure does not abort the calls after
    /// it.
    pub(super) fn run(cluster: &mut Cluster, dataset: &Dataset) -> Self {
        let mut replay = Self { load: vec![0.0; cluster.shards().len()], ..Self::default() };
        for transaction in &dataset.transactions {
            let failed = replay.failed;
            let shards: BTreeSet<_> = transaction
                .iter()
                .flat_map(|(template, sql)| replay.call(cluster, *template, sql))
                .collect();
            replay.transactions += u64::from(shards.len() > 1 || replay.failed == failed);
            replay.cross_shard += u64::from(shards.len() > 1);
        }
        replay
    }

    fn call(&mut self, cluster: &mut Cluster, template: usize, sql: &str) -> Vec<usize> {
        match self.guard.run(cluster, template, sql) {
            Ok(replies) => {
                let shards = cluster.footprint(0).statement.clone();
                self.record(&shards, replies.iter().any(|it| it.traffic.scatters));
                shards
            }
            Err(error) => {
                self.failed += 1;
                self.errors.entry(template).or_insert((0, error)).0 += 1;
                Vec::new()
            }
        }
    }

    fn record(&mut self, shards: &[usize], scatters: bool) {
        self.succeeded += 1;
        self.single_shard += u64::from(shards.len() <= 1);
        self.scatters += u64::from(scatters && shards.len() > 1);
        shards.iter().for_each(|it| self.load[*it] += 1.0);
        if shards.is_empty() {
            // Any shard can serve a read of reference tables.
            let share = 1.0 / self.load.len() as f64;
            self.load.iter_mut().for_each(|it| *it += share);
        }
    }

    /// Whether most calls succeeded. Otherwise no metrics are reported.
    pub(super) fn is_conclusive(&self) -> bool {
        self.succeeded > self.failed
    }

    pub(super) fn metrics(&self, is_traced: bool) -> Metrics {
        let per_call = |count: f64| self.is_conclusive().then(|| count / self.succeeded as f64);
        let has_transactions =
            |count| is_traced && self.is_conclusive() && self.transactions >= count;
        Metrics {
            single_shard_share: per_call(self.single_shard as f64),
            scatter_share: per_call(self.scatters as f64),
            shards_per_call: per_call(self.load.iter().sum()),
            cross_shard_share: has_transactions(1)
                .then(|| self.cross_shard as f64 / self.transactions as f64),
            load_skew: peak_to_mean(&self.load)
                .filter(|_| has_transactions(MIN_TRANSACTIONS_PER_SHARD * self.load.len() as u64)),
            ..Metrics::default()
        }
    }

    /// A note that counts the failures and quotes the template that failed most often.
    pub(super) fn failure_note(&self, templates: &[Template]) -> Option<String> {
        let (template, (_, error)) = self.errors.iter().max_by_key(|(_, failures)| *failures)?;
        let sql = &templates[*template].sql;
        let ellipsis = if sql.chars().count() > MAX_QUOTED_CHARS { " …" } else { "" };
        let (failed, all) = (self.failed, self.failed + self.succeeded);
        Some(format!(
            "{failed} of {all} calls failed and are left out of the shares. For example, \
             `{sql:.MAX_QUOTED_CHARS$}{ellipsis}` failed: {error}."
        ))
    }
}
