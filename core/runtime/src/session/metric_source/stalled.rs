//! Estimates how far the requests that are stalled at the end of a run could still move a metric.
//!
//! A request is *stalled* if it has waited far longer than any answered one (see [`Backlog`]). A
//! verdict counts only if it would survive the worst outcome of those requests.
//!
//! For example, a database answers one request and crashes, and six more are waiting when the run
//! ends. Any of the six may fail, so `failed` may reach 6, and nothing limits `p99`. Among a
//! thousand answered requests, the same six would not affect `p99`.

use super::MetricSource;
use crate::client::metrics::is_read_metric;
use crate::metric::{Backlog, QueryResult};
use crate::scenario::MetricName;
use crate::session::name::{ScopedName, resolve_prefix};
use alloc::vec::Vec;
use shardlab_base::number::{MAX_MILLIONTHS, fraction_millionths, to_millionths};
use shardlab_base::text::StallEffect;

/// The clusters that a metric's subject selects, and the object within them, such as a SQL client.
struct Scope<'n> {
    clusters: Vec<usize>,
    object: Option<&'n str>,
}

impl MetricSource<'_> {
    /// The value in millionths that the metric would have if its stalled requests all failed, or
    /// took arbitrarily long.
    pub(in crate::session) fn worst_case(&self, name: &MetricName) -> Option<i64> {
        let value = self.evaluate(name)?.millionths;
        let definition = self.definition(name);
        if let Some(effect) = definition.and_then(|metric| metric.stall_effect) {
            return Some(match effect {
                StallEffect::RaisesCount => {
                    value.saturating_add(to_millionths(self.stalled_count(name)))
                }
                StallEffect::RaisesShare => self.highest_share(name, value),
                StallEffect::LowersAvailability => self.lowest_availability(name).unwrap_or(value),
            });
        }
        let per_mille = definition.and_then(|metric| metric.latency_per_mille);
        // The latency of several clusters is that of the slowest, so each is checked separately.
        let is_unbounded = per_mille.is_some_and(|per_mille| {
            self.backlogs(name).iter().any(|backlog| backlog.hides_quantile(per_mille))
        });
        Some(if is_unbounded || self.omits_most_operations(name) { MAX_MILLIONTHS } else { value })
    }

    /// A share of all requests in millionths, now `share`, if the stalled ones all count toward it.
    /// The present share is weighted by the answered requests alone, which errs on the high side.
    fn highest_share(&self, name: &MetricName, share: i64) -> i64 {
        let stalled = self.stalled_count(name);
        let stalled_share = fraction_millionths(stalled, self.answered_count(name) + stalled);
        share + (1_000_000 - share) * stalled_share / 1_000_000
    }

    /// The availability in millionths if all stalled operations fail. `None` without operations.
    fn lowest_availability(&self, name: &MetricName) -> Option<i64> {
        let queued =
            |client| self.world.machine(client).map_or(0, |process| process.queued_count());
        let (mut answered, mut unanswered) = (0, 0);
        for cluster in self.scope(name).clusters {
            let client = &self.metrics.clusters().get(cluster)?.client;
            // Both counts take the operations that have waited longest, so one includes the other.
            let waiting =
                client.backlog(self.now, &queued).stalled.max(self.overdue_op_count(cluster));
            answered += client.answered_count();
            unanswered += client.failed + client.rejected + waiting;
        }
        let total = answered + unanswered;
        (total > 0).then(|| fraction_millionths(answered, total))
    }

    /// Whether the metric is a latency of operations of which most failed or were shed. The shared
    /// clients sample only answers, so a single answer would otherwise speak for all operations.
    pub(in crate::session) fn omits_most_operations(&self, name: &MetricName) -> bool {
        let Scope { clusters, object } = self.scope(name);
        let mut clients = clusters
            .into_iter()
            .filter_map(|index| self.metrics.clusters().get(index))
            .map(|metrics| &metrics.client);
        match name.keyword.as_str() {
            _ if object.is_some() => false,
            "latency" | "p50" | "p99" | "p999" => {
                clients.any(|client| client.failed + client.rejected > client.answered_count())
            }
            "read-p50" | "read-p99" | "read-p999" => {
                clients.any(|client| client.unanswered_reads > client.read_latency.sample_count())
            }
            _ => false,
        }
    }

    /// The number of requests that the metric has sampled.
    pub(super) fn answered_count(&self, name: &MetricName) -> u64 {
        self.backlogs(name).iter().map(|backlog| backlog.answered).sum()
    }

    /// The number of stalled requests that the metric would sample once they end.
    pub(in crate::session) fn stalled_count(&self, name: &MetricName) -> u64 {
        self.backlogs(name).iter().map(|backlog| backlog.stalled).sum()
    }

    /// The reason why the metric's present value is unknown, if there is one.
    pub(in crate::session) fn unknown_value_reason(
        &self,
        name: &MetricName,
    ) -> Option<&'static str> {
        if let Some(precondition) = self.definition(name).and_then(|metric| metric.precondition)
            && self.value_for_subject(precondition.nonzero_metric, name) == Some(0)
        {
            return Some(precondition.reason);
        }
        let Scope { clusters, object } = self.scope(name);
        clusters.into_iter().find_map(|cluster| {
            let metrics = self.metrics.clusters().get(cluster)?;
            metrics.lab.unknown_value_reason(&name.keyword, object, self.now)
        })
    }

    /// The exact value of the metric, if it is the `result` of a query that succeeded.
    pub(in crate::session) fn query_result(&self, name: &MetricName) -> Option<QueryResult> {
        if !self.definition(name)?.is_query_result {
            return None;
        }
        let Scope { clusters, object } = self.scope(name);
        clusters
            .into_iter()
            .find_map(|cluster| self.metrics.clusters().get(cluster)?.lab.query_result(object))
    }

    /// One backlog per cluster. A cluster has either the shared clients or those of its lab.
    fn backlogs(&self, name: &MetricName) -> Vec<Backlog> {
        let Scope { clusters, object } = self.scope(name);
        let queued =
            |client| self.world.machine(client).map_or(0, |process| process.queued_count());
        let backlog_of = |cluster: usize| {
            let metrics = self.metrics.clusters().get(cluster)?;
            let shared = match object {
                Some(_) => Backlog::default(),
                None if is_read_metric(&name.keyword) => metrics.client.read_backlog(self.now),
                None => metrics.client.backlog(self.now, &queued),
            };
            Some(shared.merge(metrics.lab.backlog(&name.keyword, object, self.now)))
        };
        clusters.into_iter().filter_map(backlog_of).collect()
    }

    /// A subject that is not the name of a cluster names an object, optionally with a cluster
    /// prefix.
    fn scope<'n>(&self, name: &'n MetricName) -> Scope<'n> {
        let Some(subject) = name.subject.as_deref() else {
            return Scope { clusters: (0..self.scenario.clusters.len()).collect(), object: None };
        };
        match self.scenario.cluster_names().position(|cluster| cluster == subject) {
            Some(index) => Scope { clusters: alloc::vec![index], object: None },
            None => {
                let ScopedName { clusters, short_name } = resolve_prefix(self.scenario, subject);
                Scope { clusters, object: Some(short_name) }
            }
        }
    }
}
