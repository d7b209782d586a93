//! The interface through which the runtime uses [`ShardMetrics`].
//!
//! During a run, the runtime passes in each trace event and each completed client operation. To
//! evaluate a line such as `expect shard-downtime < 1s`, it then asks for the metric by its
//! keyword. The `keywords` module says what each metric means.
//!
//! A number alone can mislead, because a run without migrations also has no downtime. The runtime
//! therefore asks too whether the metric is *vacuous*, which means that the run gave it nothing to
//! measure.

use super::key_waits::WaitCause;
use super::{DrainedReplica, ShardMetrics};
use crate::check::monitor::GAUGES;
use crate::configuration::MAX_SHARDS;
use crate::system::message::{ShardEvent, ShardingEvent};
use alloc::vec::Vec;
use shardlab_base::number::{Number, fraction_millionths};
use shardlab_base::{Duration, NodeId, Time};
use shardlab_runtime::client::metrics::CompletedOp;
use shardlab_runtime::lab::{Alert, EventEffect, MetricsCollector};
use shardlab_runtime::metric::CommonMetrics;

impl ShardMetrics {
    /// For a metric of an optional feature, a test of whether a cluster uses that feature.
    fn feature_test(metric: &str) -> Option<fn(&Self) -> bool> {
        let uses_feature: fn(&Self) -> bool = match metric {
            "region-count" | "region-splits" | "region-merges" => Self::is_range_sharded,
            "verified-moves" | "checksum-mismatches" => Self::has_compared_checksums,
            "group-count" | "leader-moves" | "replica-moves" => {
                |metrics: &Self| metrics.features.group_per_shard
            }
            "forwarded" => |metrics: &Self| metrics.features.forward_requests,
            "collected-versions" | "snapshot-too-old" => {
                |metrics: &Self| metrics.features.version_retention.is_some()
            }
            "group-load" => Self::is_auto_balanced,
            _ => return None,
        };
        Some(uses_feature)
    }

    fn has_stopped_source(&self) -> bool {
        self.retired.longest_downtime.is_some()
            || self.migrations.iter().any(|record| record.source_stopped_at.is_some())
    }

    fn has_compared_checksums(&self) -> bool {
        self.retired.verified + self.retired.checksum_failures > 0
            || self
                .migrations
                .iter()
                .any(|record| record.is_verified || record.checksum_failures > 0)
    }

    /// Attributes a finished client operation to its shard and group.
    pub(crate) fn record_completion(
        &mut self,
        CompletedOp { key, kind, latency: elapsed, is_answered }: &CompletedOp,
        at: Time,
    ) {
        self.sample_gauges(at);
        let Some(latest) = self.latest_config() else { return };
        let (shard, by_range) = (latest.shard(key), latest.regions.is_some());
        // A scatter-gather scan goes to every group, so it is attributed to none.
        let scatters = latest.needs_scatter(*kind);
        let group = if scatters { None } else { latest.owner(shard) };
        self.outages.check_startup(at);
        self.outages.record_operation(group, is_answered.then_some(*elapsed));
        // Skip operations that the client rejected without sending them; their latency is zero.
        if *is_answered || *elapsed > Duration::ZERO {
            self.monitor.record_operation(*elapsed, scatters);
        }
        self.heat.record_completion(at, shard, *elapsed, *is_answered);
        if by_range {
            self.key_heat.record_completion(at, key.text().into(), *elapsed, *is_answered);
        }
    }

    pub(crate) fn record_end(&mut self) {
        self.has_run_ended = true;
    }
}

impl MetricsCollector for ShardMetrics {
    type Event = ShardEvent;

    fn record_event(
        &mut self,
        node: NodeId,
        at: Time,
        seq: u32,
        event: &ShardEvent,
        common: &mut CommonMetrics,
    ) {
        match event {
            ShardEvent::Sharding(ShardingEvent::Applied { group, index, result }) => {
                self.sample_gauges(at);
                self.monitor.record_apply(*group, node, *index);
                if self.applied.advance(*group, *index) {
                    self.on_applied(*group, *index, result, at, seq, common);
                }
            }
            ShardEvent::Rejected { shard, key, .. } => {
                self.wrong_group_requests += 1;
                self.begin_wait(*shard, key, WaitCause::NotServed, at);
            }
            ShardEvent::Forwarded { shard, key, to } => {
                // `to` is `None` if the group queued the request instead of forwarding it.
                self.forwarded_requests += u64::from(to.is_some());
                self.begin_wait(*shard, key, WaitCause::NotServed, at);
            }
            ShardEvent::WritePaused { shard, key, .. } => {
                self.begin_wait(*shard, key, WaitCause::WritePause, at);
            }
            ShardEvent::AwaitingKey { shard, key, .. } => {
                self.begin_wait(*shard, key, WaitCause::Fetch, at);
            }
            ShardEvent::Sharding(ShardingEvent::RoleChanged { group, role, term }) => {
                self.on_role_change(node, *group, *role, *term, at);
            }
            ShardEvent::PlannerIdle(hold_reasons) => {
                self.has_planner = true;
                self.hold_reasons = hold_reasons.clone();
            }
            ShardEvent::LeaderTransfer(transfer) => {
                // In a leader transfer, the step's `region` is the Raft group.
                let step = transfer.step;
                self.pending_transfers.insert(step.region, step.to);
            }
            ShardEvent::Sharding(ShardingEvent::ReplicaRemoved(group)) => {
                let deleted = DrainedReplica { group: *group, node };
                self.replicas_awaiting_deletion.retain(|replica| *replica != deleted);
            }
            ShardEvent::Sharding(ShardingEvent::MigrationStarted(_))
            | ShardEvent::CommandReceived { .. }
            | ShardEvent::FutureTimestampRejected(_) => {}
        }
    }

    fn effect(event: &ShardEvent) -> EventEffect<'_> {
        let changes_leader =
            matches!(event, ShardEvent::Sharding(ShardingEvent::RoleChanged { .. }));
        EventEffect { changes_leader, ..EventEffect::default() }
    }

    fn alerts(&self, now: Time) -> Vec<Alert> {
        let mut alerts = self.gauges(now).alerts();
        let mut raise = |at: Time, text| {
            let position = alerts.partition_point(|alert| alert.at <= at);
            alerts.insert(position, Alert { at, text, is_resolved: false });
        };
        if let Some(at) = self.history_full_at {
            let reason = super::ControllerError::HistoryFull.message();
            raise(at, alloc::format!("the controller refused a change: {reason}"));
        }
        if let Some(at) = self.region_ids_exhausted_at {
            let text = alloc::format!(
                "no range can split any more: all {MAX_SHARDS} range IDs have been used, and \
                 merges do not free them"
            );
            raise(at, text);
        }
        alerts
    }

    /// The `seq` of the trace event that best explains the metric.
    fn evidence(&self, name: &str, _: &CommonMetrics) -> Option<u32> {
        match name {
            "shard-downtime" => self.longest_downtime.map(|downtime| downtime.seq),
            _ => None,
        }
    }

    /// Why the metric has no samples, so that an expectation on it would prove nothing.
    fn vacuous_reason(&self, name: &str) -> Option<&'static str> {
        let has_no_migration = || self.completed_migration_count() == 0;
        match name {
            "worst-p99" | "scatter-ratio" => {
                (!self.monitor.has_operations()).then_some("no operation completed")
            }
            "affected-directly" | "affected-indirectly" => {
                (self.outages.operations == 0).then_some("no operation completed")
            }
            "hot-shard" => {
                let latest = self.latest_config();
                let can_compare =
                    latest.is_some_and(|latest| self.monitor.has_loads(&latest.groups));
                (!can_compare).then_some("too few operations completed to compare the groups")
            }
            "keys-affected" if !self.outages.has_keys() => Some("no preloaded key was ever served"),
            "snapshot-too-old" if self.features.version_retention.is_some() => {
                (!self.has_snapshot_read).then_some("no snapshot read was executed")
            }
            "migration-rate" => {
                let has_copied = self.retired.has_copied
                    || self.migrations.iter().any(|record| record.copied_bytes > 0);
                (!has_copied).then_some("no migration copied any data")
            }
            "unserved" if self.latest_config().is_none() => Some("no configuration was committed"),
            "shard-bytes" if has_no_migration() => Some("no shard was migrated"),
            // An unfinished migration has a downtime too, once its source has stopped serving.
            "shard-downtime" | "key-downtime"
                if has_no_migration() && !self.has_stopped_source() =>
            {
                Some("no shard was migrated")
            }
            "key-downtime" if !self.has_requests() => Some("no client asked for a key"),
            _ => None,
        }
    }

    fn unknown_value_reason(&self, name: &str, _: Option<&str>, now: Time) -> Option<&'static str> {
        match name {
            "keys-affected" if self.outages.is_starting() => {
                Some("a group never began to serve, and its keys are not counted")
            }
            "group-load" if self.is_auto_balanced() && self.group_load_imbalance(now) == 0 => {
                Some("no operation was served in the last two seconds")
            }
            "alerts" if self.gauges(now).sample_count == 0 => {
                Some("the gauges are sampled once per second, and no sample was taken")
            }
            _ => None,
        }
    }

    /// The value of the metric `name` over all `clusters`.
    fn aggregate<'m>(
        name: &str,
        clusters: &(impl Iterator<Item = &'m Self> + Clone),
        now: Time,
    ) -> Option<Number> {
        let sum = |value_of: &dyn Fn(&Self) -> u64| -> u64 { clusters.clone().map(value_of).sum() };
        // Inapplicable metrics are absent rather than zero.
        if Self::feature_test(name).is_some_and(|uses_feature| !clusters.clone().any(uses_feature))
        {
            return None;
        }
        Some(match name {
            "configurations" => Number::count(sum(&|metrics| {
                metrics.retired.configurations + metrics.configurations.len() as u64
            })),
            "shard-moves" => {
                Number::count(sum(&|metrics| metrics.completed_migration_count() as u64))
            }
            "cancelled-moves" => {
                // Each cancellation marks a migration and its return move.
                Number::count(sum(&|metrics| metrics.cancelled_record_count() / 2))
            }
            "verified-moves" => Number::count(sum(&|metrics| {
                let recent = metrics.completed_migrations().filter(|record| record.is_verified);
                metrics.retired.verified + recent.count() as u64
            })),
            "checksum-mismatches" => Number::count(sum(&|metrics| {
                let recent = metrics.migrations.iter().map(|record| record.checksum_failures);
                metrics.retired.checksum_failures + recent.sum::<u64>()
            })),
            // Bytes transferred by completed migrations.
            "shard-bytes" => Number::bytes(sum(&|metrics| {
                let recent = metrics.completed_migrations().map(|record| record.copied_bytes);
                metrics.retired.completed_bytes + recent.sum::<u64>()
            })),
            "shard-downtime" => {
                let downtime = clusters.clone().flat_map(|metrics| {
                    let recent = metrics.migrations.iter().map(|record| record.downtime(now).0);
                    recent.chain(metrics.retired.longest_downtime.map(|downtime| downtime.0))
                });
                Number::time(downtime.max().unwrap_or(0))
            }
            "key-downtime" => {
                let migrations = clusters.clone().flat_map(|metrics| metrics.migrations.iter());
                let waits =
                    migrations.flat_map(|record| record.key_waits.values().map(|wait| wait.0));
                let ongoing = clusters.clone().map(|metrics| metrics.longest_open_wait(now).0);
                let retired = clusters
                    .clone()
                    .filter_map(|metrics| Some(metrics.retired.longest_key_wait?.0));
                Number::time(waits.chain(ongoing).chain(retired).max().unwrap_or(0))
            }
            "wrong-shard-errors" => Number::count(sum(&|metrics| metrics.wrong_group_requests)),
            "forwarded" => Number::count(sum(&|metrics| metrics.forwarded_requests)),
            "collected-versions" => Number::count(sum(&|metrics| metrics.collected_versions)),
            "snapshot-too-old" => Number::count(sum(&|metrics| metrics.too_old_reads)),
            "write-outage" => {
                let longest = clusters.clone().map(|metrics| metrics.outages.longest(now).0);
                // Zero would suggest a healthy cluster even if every operation failed.
                let all_failed =
                    clusters.clone().any(|metrics| metrics.outages.have_all_operations_failed());
                Number::time(longest.max().filter(|micros| *micros > 0 || !all_failed)?)
            }
            "keys-affected" => {
                let shares =
                    clusters.clone().map(|metrics| metrics.outages.unwritable_keys_ppm(now));
                Number::fraction(shares.max().unwrap_or(0))
            }
            "affected-directly" | "affected-indirectly" => {
                let degraded = if name == "affected-directly" {
                    sum(&|metrics| metrics.outages.directly_affected_ops)
                } else {
                    sum(&|metrics| metrics.outages.indirectly_affected_ops)
                };
                let operations = sum(&|metrics| metrics.outages.operations);
                Number::fraction(fraction_millionths(degraded, operations.max(1)))
            }
            "alerts" => Number::count(sum(&|metrics| metrics.gauges(now).fired_alerts)),
            "unserved" => Number::count(sum(&|metrics| metrics.unserved_shards().count() as u64)),
            "region-count" => Number::count(sum(&|metrics| {
                metrics.latest_config().map_or(0, |config| config.shards().count()) as u64
            })),
            "group-count" => Number::count(sum(&|metrics| {
                metrics.latest_config().map_or(0, |config| config.groups.len()) as u64
            })),
            "shards-per-group" => {
                Number::count(clusters.clone().map(Self::most_shards_per_group).max()?)
            }
            "leader-moves" => Number::count(sum(&|metrics| metrics.leader_moves)),
            "replica-moves" => Number::count(sum(&Self::replica_moves)),
            "region-splits" => Number::count(sum(&Self::split_count)),
            "region-merges" => Number::count(sum(&Self::merge_count)),
            "group-load" => {
                // Without load there is no ratio, and zero would suggest a perfect balance.
                let ratios = clusters.clone().map(|metrics| metrics.group_load_imbalance(now));
                Number::ratio(ratios.max().filter(|ratio| *ratio > 0)?)
            }
            _ => {
                // The remaining metrics are the peaks of the health gauges.
                let gauge_index = GAUGES.iter().position(|gauge| gauge.metric == name)?;
                let peak = |metrics: &Self| metrics.gauge_peak(gauge_index, now);
                (GAUGES[gauge_index].to_number)(clusters.clone().filter_map(peak).max()?)
            }
        })
    }
}
