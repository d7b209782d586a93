//! Folds old configurations and migrations into totals, so that resharding can go on for ever.
//!
//! A record is *retired* once no event can refer to it and the views no longer list it. Each metric
//! then combines the totals with the remaining records. For example, after 1,000 moves,
//! `shard-moves` may be the sum of 743 retired migrations and 257 records.

use super::{MigrationRecord, ShardMetrics};
use crate::configuration::{ConfigChange, Configuration};
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use shardlab_base::{Duration, NodeId, Time};
use shardlab_raft::host::GroupId;

/// Records stay for at least this many epochs, and for at least `RETENTION_TIME`. An epoch is the
/// number of a configuration.
const RETAINED_EPOCHS: u32 = 256;
/// The check `settled` compares the groups with a configuration that has had time to take effect.
/// That configuration must survive even a burst of more than `RETAINED_EPOCHS` changes.
const RETENTION_TIME: Duration = Duration::seconds(2);

/// The contribution of the retired records to the metrics and verdicts.
#[derive(Clone, Debug, Default)]
pub(crate) struct RetiredTotals {
    pub(super) configurations: u64,
    pub(super) splits: u64,
    pub(super) merges: u64,
    pub(super) replica_moves: u64,
    /// The last nodes of each group, which may since have left.
    pub(crate) group_nodes: BTreeMap<GroupId, Rc<[NodeId]>>,
    migrations: u64,
    completed: usize,
    /// The bytes and the verified copies of the completed migrations.
    pub(super) completed_bytes: u64,
    pub(super) verified: u64,
    cancelled: u64,
    pub(super) checksum_failures: u64,
    pub(super) has_copied: bool,
    /// `None` if no source stopped serving.
    pub(super) longest_downtime: Option<Duration>,
    pub(super) longest_key_wait: Option<Duration>,
}

impl RetiredTotals {
    fn add_configuration(&mut self, config: &Configuration) {
        self.configurations += 1;
        match config.reason {
            ConfigChange::Split { .. } => self.splits += 1,
            ConfigChange::Merge { .. } => self.merges += 1,
            ConfigChange::MoveReplica(..) => self.replica_moves += 1,
            _ => {}
        }
        for group in config.groups.iter() {
            self.group_nodes.insert(group.id, group.machines.clone());
        }
    }

    fn add_migration(&mut self, record: &MigrationRecord, now: Time) {
        self.migrations += 1;
        if record.target_started_at.is_some() {
            self.completed += 1;
            self.completed_bytes += record.copied_bytes;
            self.verified += u64::from(record.is_verified);
        }
        self.cancelled += u64::from(record.cancelled_at.is_some());
        self.checksum_failures += record.checksum_failures;
        self.has_copied |= record.copied_bytes > 0;
        if record.source_stopped_at.is_some() {
            self.longest_downtime = self.longest_downtime.max(Some(record.downtime(now)));
        }
        self.longest_key_wait = self.longest_key_wait.max(record.key_waits.values().copied().max());
    }
}

/// Whether both groups are done with the migration. A faulty source may delete its copy before the
/// target has it.
fn is_finished(record: &MigrationRecord) -> bool {
    record.cancelled_at.is_some() || (record.ended_at.is_some() && record.progress.has_final_chunk)
}

impl ShardMetrics {
    /// Whether any migration was ordered in the whole run.
    pub(crate) fn has_migrations(&self) -> bool {
        self.retired.migrations > 0 || !self.migrations.is_empty()
    }

    /// The number of migrations in the whole run whose target has started to serve.
    pub(crate) fn completed_migration_count(&self) -> usize {
        self.retired.completed + self.completed_migrations().count()
    }

    /// The number of cancelled migrations and of their return moves in the whole run.
    pub(crate) fn cancelled_record_count(&self) -> u64 {
        let cancelled = self.migrations.iter().filter(|record| record.cancelled_at.is_some());
        self.retired.cancelled + cancelled.count() as u64
    }

    /// The epoch from which records must stay; `None` if all must. It is the lowest of four bounds:
    /// the retention by count, the retention by age, the epoch of the slowest group that serves a
    /// shard, and that of the oldest migration whose data has yet to arrive.
    fn oldest_needed_epoch(&self, now: Time) -> Option<u32> {
        let by_count = self.latest_config()?.epoch.checked_sub(RETAINED_EPOCHS)?;
        let mut configurations = self.configurations.iter();
        let by_age = configurations.rfind(|published| now.since(published.at) > RETENTION_TIME)?;
        let serving_groups = self.groups.values().filter(|status| !status.serving.is_empty());
        // Wait only for the data to arrive, not for the source to delete its copy. Otherwise, one
        // source that stays down would keep all later records from being retired.
        let undelivered = self
            .migrations
            .iter()
            .find(|record| record.cancelled_at.is_none() && !record.progress.has_final_chunk);
        serving_groups
            .map(|status| status.epoch)
            .chain(undelivered.map(|record| record.epoch))
            .chain([by_count, by_age.config.epoch])
            .min()
    }

    pub(super) fn retire_old_records(&mut self, now: Time) {
        let Some(epoch) = self.oldest_needed_epoch(now) else { return };
        let is_old = |record: &mut MigrationRecord| record.epoch < epoch && is_finished(record);
        for record in self.migrations.extract_if(.., is_old) {
            self.retired.add_migration(&record, now);
        }
        for old in self.configurations.extract_if(.., |published| published.config.epoch < epoch) {
            self.retired.add_configuration(&old.config);
        }
        self.migration_control.forget_until(epoch.saturating_sub(1));
    }
}
