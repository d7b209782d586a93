//! Applies snapshot reads and garbage collection to the shards of one group.
//!
//! A snapshot read is a log entry, because it changes the shard: it raises the timestamp above
//! which later writes must commit. This module finds the shard and checks that its data is here,
//! and `ShardData` finds the versions. The [crate documentation](crate) defines snapshot reads and
//! the GC horizon.
//!
//! For example, after a read at timestamp 20, the shard's next write commits above 20. Repeating
//! the read therefore returns the same value.

use super::{GroupStore, ShardPhase};
use crate::configuration::ShardId;
use crate::system::app::KvService;
use crate::system::data::{ClientRequest, MvccTimestamp, ReadWindow};
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_runtime::client::{Op, OpKind, Outcome, ScanRows};
use shardlab_storage::Key;

/// A read at a given timestamp, together with its result.
#[derive(Clone, Debug, PartialEq)]
pub struct SnapshotRead {
    pub shard: ShardId,
    pub operation: Op,
    pub read_ts: MvccTimestamp,
    /// Refused if `read_ts` is below the GC horizon.
    pub outcome: Outcome,
    /// The shard's GC horizon at the time of the read.
    pub horizon: MvccTimestamp,
}

impl SnapshotRead {
    /// Whether the read observed `key` or its absence.
    #[must_use]
    pub fn covers(&self, key: &Key) -> bool {
        match (&self.outcome, self.operation.kind) {
            (Outcome::Refused, _) => false,
            (Outcome::Rows(rows), OpKind::Scan(count)) => {
                key.text() >= rows.from.text()
                    && rows.next.as_ref().is_none_or(|next| key.text() < next.text())
                    && rows.covers(count, key)
            }
            _ => *key == self.operation.key,
        }
    }
}

impl core::hash::Hash for SnapshotRead {
    fn hash<H: core::hash::Hasher>(&self, state: &mut H) {
        (self.shard, self.read_ts, &self.outcome).hash(state);
    }
}

impl KvService {
    /// Fails with the shard ID if the data is not here. Repeating a snapshot read is harmless, so
    /// retries are not deduplicated. The shard records `read_ts` to keep later writes above it.
    pub fn read_at(
        store: &mut GroupStore,
        request: &ClientRequest,
        read_ts: MvccTimestamp,
    ) -> Result<SnapshotRead, ShardId> {
        let (shard, key) = (Self::shard_for(store, request), &request.operation.key);
        let end_key = Self::end_key(store, shard);
        // During a migration, a served key may still have to be fetched from its previous group.
        let is_available =
            store.serves(shard) && Self::pending_fetch_source(store, shard, key).is_none();
        if !is_available {
            return Err(shard);
        }
        let local = store.shards.get_mut(&shard).ok_or(shard)?;
        let data = Rc::make_mut(&mut local.data);
        let found = match request.operation.kind {
            // A scan needs the whole shard, but some keys are still at the previous group.
            OpKind::Scan(_) if matches!(local.phase, ShardPhase::Fetching(_)) => return Err(shard),
            OpKind::Scan(count) => data.scan_at(key, count, read_ts).map(|items| {
                let shards_scanned = Vec::from([shard.0.into()]);
                Outcome::Rows(ScanRows::new(key, items, end_key, shards_scanned))
            }),
            _ => data.get_at(key, read_ts),
        };
        let (outcome, horizon) = (found.unwrap_or(Outcome::Refused), data.window().gc_horizon);
        Ok(SnapshotRead { shard, operation: request.operation.clone(), read_ts, outcome, horizon })
    }

    /// Whether collecting up to `horizon` could drop any versions.
    #[must_use]
    pub fn has_garbage(store: &GroupStore, horizon: MvccTimestamp) -> bool {
        store.shards.values().any(|local| {
            local.data.history_size().versions > 0 && local.data.window().gc_horizon < horizon
        })
    }

    /// Returns the number of versions dropped.
    pub fn collect_garbage(store: &mut GroupStore, horizon: MvccTimestamp) -> u64 {
        // Both bounds are only ever raised. Reads below `gc_horizon` are then refused, and new
        // writes get versions above `max_read_ts`.
        let window = ReadWindow { gc_horizon: horizon, max_read_ts: horizon };
        let with_history =
            store.shards.values_mut().filter(|local| local.data.history_size().versions > 0);
        with_history.map(|local| Rc::make_mut(&mut local.data).advance_read_window(window)).sum()
    }
}
