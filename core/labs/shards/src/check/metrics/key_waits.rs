//! Measures how long clients wait for a key because its shard is migrating.
//!
//! A shard's downtime does not tell this. Under `on-demand`, for example, the target serves almost
//! at once, but a request still waits until its own key has been fetched. A wait therefore begins
//! when a request for the key is first rejected, forwarded or held. It ends when the key is usable
//! again, and the migration's record keeps the longest wait for each key.

use super::{MigrationRecord, ShardMetrics};
use crate::configuration::{MigrationId, ShardId};
use alloc::vec::Vec;
use shardlab_base::{Duration, Time};
use shardlab_storage::Key;

/// The wait of clients for a key that a migration makes unavailable.
#[derive(Clone, Copy, Debug)]
pub(super) struct KeyWait {
    since: Time,
    migration: MigrationId,
}

/// The way in which a migration blocks a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum WaitCause {
    /// The request reached a group that does not serve the shard.
    NotServed,
    /// The target already serves the shard, but must still fetch the key from the source.
    Fetch,
    /// The source still serves the shard, but has paused writes.
    WritePause,
}

impl ShardMetrics {
    /// Starts timing a key that a migration blocks, unless a wait for it is already being timed.
    pub(super) fn begin_wait(&mut self, shard: ShardId, key: &Key, cause: WaitCause, at: Time) {
        // Only a write pause blocks requests before the source has stopped serving.
        let may_block = |record: &&MigrationRecord| {
            record.shard == shard
                && (cause == WaitCause::WritePause || record.source_stopped_at.is_some())
        };
        let Some(record) = self.migrations.iter().rev().find(may_block) else { return };
        // Once the target serves, only a fetch is the migration's doing. A rejection then merely
        // shows that the client's routing is out of date.
        if cause == WaitCause::Fetch || record.target_started_at.is_none() {
            let wait = KeyWait { since: at, migration: record.id() };
            self.blocked_keys.entry(key.clone()).or_insert(wait);
        }
    }

    /// Whether some client operation has ended or has been blocked by a migration.
    pub(super) fn has_requests(&self) -> bool {
        self.outages.operations > 0
            || !self.blocked_keys.is_empty()
            || self.retired.longest_key_wait.is_some()
            || self.migrations.iter().any(|record| !record.key_waits.is_empty())
    }

    /// The longest wait still in progress, among migrations whose final chunk has not arrived.
    /// A source that deletes its copy too early ends the migration, but not the wait.
    pub(super) fn longest_open_wait(&self, now: Time) -> Duration {
        let is_copying = |migration: MigrationId| {
            self.migrations.iter().any(|record| {
                record.id() == migration
                    && record.cancelled_at.is_none()
                    && !record.progress.has_final_chunk
            })
        };
        let open_waits = self.blocked_keys.values().filter(|wait| is_copying(wait.migration));
        open_waits.map(|wait| now.since(wait.since)).max().unwrap_or(Duration::ZERO)
    }

    /// Ends a key's wait when a write to it succeeds, even if the migration is still running.
    pub(super) fn end_migration_wait(&mut self, key: &Key, at: Time) {
        if let Some(KeyWait { migration, .. }) = self.blocked_keys.get(key).copied() {
            self.end_waits(migration, at, |other| other == key);
        }
    }

    /// Ends the waits for the migration's keys that match, and records their durations.
    pub(super) fn end_waits(
        &mut self,
        migration: MigrationId,
        at: Time,
        matches_key: impl Fn(&Key) -> bool,
    ) {
        let mut ended = Vec::new();
        self.blocked_keys.retain(|key, wait| {
            let ends = wait.migration == migration && matches_key(key);
            if ends {
                ended.push((key.clone(), at.since(wait.since)));
            }
            !ends
        });
        let MigrationId { shard, epoch } = migration;
        let Some(record) = self.migration_mut(shard, epoch) else { return };
        for (key, wait) in ended {
            let longest = record.key_waits.entry(key).or_default();
            *longest = wait.max(*longest);
        }
    }
}
