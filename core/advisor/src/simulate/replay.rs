//! Measures a design by running the sampled calls and counting the shards that each one touches.
//!
//! The cost model in `search` only estimates how statements are routed. The replay runs every
//! statement of a dataset on the in-process cluster, and asks the engine which shards it used. A
//! transaction is cross-shard if its calls together used more than one. For example, calls on
//! shards 0 and 2 count as two single-shard calls and one cross-shard transaction.
//!
//! The counts follow the model's conventions, so that the two can be compared. In particular, a
//! read of reference tables alone is a single-shard call, and its load is spread over all shards.
//!
//! A call can fail, for example on SQL that the engine lacks. Failed calls are left out of the
//! metrics, and no metrics are reported unless most calls succeed.

use super::skew::peak_to_mean;
use super::{Dataset, SESSION, Statement, describe_failure};
use crate::model::{Metrics, Template};
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::{format, string::String, vec, vec::Vec};
use shardlab_sql::{Cluster, Reply};

/// With fewer transactions per shard, load skew is mostly sampling noise.
const MIN_TRANSACTIONS_PER_SHARD: u64 = 20;
/// The length at which a template is cut off in a note.
const MAX_QUOTED_CHARS: usize = 120;
/// The work of a whole replay, after which its remaining calls fail.
const MAX_ROWS_PROCESSED: u64 = 50_000_000;

/// Bounds the work of a replay. A template that has exceeded a resource limit is not run again.
#[derive(Default)]
pub(super) struct WorkGuard {
    exhausted_templates: BTreeSet<usize>,
}

impl WorkGuard {
    pub(super) fn run(
        &mut self,
        cluster: &mut Cluster,
        template: usize,
        sql: &str,
    ) -> Result<Vec<Reply>, String> {
        if self.exhausted_templates.contains(&template) {
            return Err("an earlier call of the statement exceeded a resource limit".into());
        }
        if cluster.rows_processed > MAX_ROWS_PROCESSED {
            return Err("the run reached its limit of processed rows".into());
        }
        cluster.run(sql).map_err(|error| {
            // SQLSTATE classes 53 and 54 are insufficient resources and exceeded program limits.
            if matches!(&error.state.code()[..2], "53" | "54") {
                self.exhausted_templates.insert(template);
            }
            describe_failure(&error)
        })
    }
}

/// The failed calls of one template.
struct Failures {
    count: u64,
    first_error: String,
}

/// The counts from running a dataset's calls on one design.
#[derive(Default)]
pub(super) struct Replay {
    pub(super) succeeded: u64,
    pub(super) failed: u64,
    guard: WorkGuard,
    /// Successful calls that touched at most one shard.
    single_shard: u64,
    /// Successful calls that went to every shard for lack of the shard key.
    scatters: u64,
    /// Calls by shard.
    load: Vec<f64>,
    /// The transactions that are known either to span shards or not to.
    transactions: u64,
    /// Transactions that touched several shards.
    cross_shard: u64,
    failures_by_template: BTreeMap<usize, Failures>,
}

impl Replay {
    /// Runs all calls. Each commits on its own, so that a failure does not abort the calls after
    /// it.
    pub(super) fn run(cluster: &mut Cluster, dataset: &Dataset) -> Self {
        let mut replay = Self { load: vec![0.0; cluster.shards().len()], ..Self::default() };
        for transaction in &dataset.transactions {
            let earlier_failures = replay.failed;
            let mut shards = BTreeSet::new();
            for statement in transaction {
                shards.extend(replay.call(cluster, statement));
            }
            let is_cross_shard = shards.len() > 1;
            let has_failed_call = replay.failed > earlier_failures;
            // A failed call might have touched a further shard. Its transaction therefore counts
            // only if the other calls already span shards.
            replay.transactions += u64::from(is_cross_shard || !has_failed_call);
            replay.cross_shard += u64::from(is_cross_shard);
        }
        replay
    }

    /// Runs and counts one call. Returns the shards that it touched, which are none if it failed.
    fn call(
        &mut self,
        cluster: &mut Cluster,
        Statement { template, sql }: &Statement,
    ) -> Vec<usize> {
        match self.guard.run(cluster, *template, sql) {
            Ok(replies) => {
                let shards = cluster.footprint(SESSION).statement.clone();
                self.record(&shards, &replies);
                shards
            }
            Err(first_error) => {
                self.failed += 1;
                let failures = self.failures_by_template.entry(*template);
                failures.or_insert(Failures { count: 0, first_error }).count += 1;
                Vec::new()
            }
        }
    }

    fn record(&mut self, shards: &[usize], replies: &[Reply]) {
        let scatters = replies.iter().any(|reply| reply.traffic.scatters);
        self.succeeded += 1;
        self.single_shard += u64::from(shards.len() <= 1);
        self.scatters += u64::from(scatters && shards.len() > 1);
        for &shard in shards {
            self.load[shard] += 1.0;
        }
        if shards.is_empty() {
            // Any shard can serve a read of reference tables.
            let share = 1.0 / self.load.len() as f64;
            self.load.iter_mut().for_each(|load| *load += share);
        }
    }

    /// Whether most calls succeeded. Otherwise no metrics are reported.
    pub(super) fn is_conclusive(&self) -> bool {
        self.succeeded > self.failed
    }

    /// The metrics that the replay can show. Only a traced workload has real transactions and real
    /// key frequencies, which the cross-shard share and the load skew need.
    pub(super) fn metrics(&self, is_traced: bool) -> Metrics {
        let per_call = |count: f64| self.is_conclusive().then(|| count / self.succeeded as f64);
        let transactions_are_real = is_traced && self.is_conclusive();
        let shows_cross_shard_share = transactions_are_real && self.transactions > 0;
        let shows_load_skew = transactions_are_real
            && self.transactions >= MIN_TRANSACTIONS_PER_SHARD * self.load.len() as u64;
        Metrics {
            single_shard_share: per_call(self.single_shard as f64),
            scatter_share: per_call(self.scatters as f64),
            shards_per_call: per_call(self.load.iter().sum()),
            cross_shard_share: shows_cross_shard_share
                .then(|| self.cross_shard as f64 / self.transactions as f64),
            load_skew: if shows_load_skew { peak_to_mean(&self.load) } else { None },
            ..Metrics::default()
        }
    }

    /// A note that counts the failures and quotes the template that failed most often.
    pub(super) fn failure_note(&self, templates: &[Template]) -> Option<String> {
        let by_template = self.failures_by_template.iter();
        let (template, failures) =
            by_template.max_by_key(|&(_, failures)| (failures.count, &failures.first_error))?;
        let error = &failures.first_error;
        let sql = &templates[*template].sql;
        let ellipsis = if sql.chars().count() > MAX_QUOTED_CHARS { " …" } else { "" };
        let (failed, all) = (self.failed, self.failed + self.succeeded);
        Some(format!(
            "{failed} of {all} calls failed and are left out of the shares. For example, \
             `{sql:.MAX_QUOTED_CHARS$}{ellipsis}` failed: {error}."
        ))
    }
}
