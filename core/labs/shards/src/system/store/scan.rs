//! Range scans in one group's store.
//!
//! Under range sharding, a scan covers one region and tells the client where the next one starts.
//! Under hash sharding, any shard may hold the next key, so a scan merges all of the group's
//! *complete* shards: those that it serves and is not still fetching in a migration. The response
//! lists them, so that the client can tell which are missing.
//!
//! For example, a scan from `c` that exhausts the region from `a` to `m` tells the client to
//! continue at `m`. Under hash sharding, a group that serves s1 but is still fetching s2 returns
//! and lists only s1.
//!
//! Scans are read-only, so retries are not deduplicated.

use super::{GroupStore, ShardPhase};
use crate::configuration::ShardId;
use crate::system::app::KvService;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_runtime::client::{Outcome, ScanRows, scan};
use shardlab_storage::Key;

impl KvService {
    /// The key at which `shard`'s range ends; `None` for the last region and under hash sharding.
    pub(super) fn end_key(store: &GroupStore, shard: ShardId) -> Option<Key> {
        let regions = store.configuration()?.regions.as_ref()?;
        regions.bounds(shard)?.end.map(|key| Key::new(key))
    }

    /// Reads up to `count` keys from `from` on. Returns `None` unless `shard` is complete here.
    pub(super) fn scan(
        store: &mut GroupStore,
        shard: ShardId,
        from: &Key,
        count: u16,
    ) -> Option<Outcome> {
        let regions = store.configuration()?.regions.as_ref();
        let end_key = Self::end_key(store, shard);
        let complete = store.shards().filter(|(id, local)| {
            store.serves(*id) && !matches!(local.phase, ShardPhase::Fetching(_))
        });
        let scanned_shards = complete.filter(|(id, _)| regions.is_none() || *id == shard);
        let scanned_shards: Vec<ShardId> = scanned_shards.map(|(id, _)| id).collect();
        if !scanned_shards.contains(&shard) {
            return None;
        }
        let mut items = Vec::new();
        for scanned in &scanned_shards {
            let data = Rc::make_mut(&mut store.shards.get_mut(scanned)?.data);
            scan::merge(&mut items, &data.scan(from, count), count);
        }
        let scanned_shards = scanned_shards.iter().map(|scanned| scanned.0.into()).collect();
        Some(Outcome::Rows(ScanRows::new(from, items, end_key, scanned_shards)))
    }
}
