//! The contents of one shard: its keys, their versions and the deduplication table.
//!
//! A client that gets no response cannot know whether its request was executed, so it retries. The
//! shard remembers each client's latest sequence number and outcome, and answers a retry from that
//! record. The records migrate with the keys, and one expires when a later [`Incarnation`] of its
//! client uses the shard.
//!
//! For example, g1 executes request 7, an append, but the response is lost and the shard moves to
//! g2. When the client retries there, g2 finds request 7 in the table and returns the original
//! outcome instead of appending again. The [crate documentation](crate) defines items, versions and
//! rounds.

mod handoff;
mod mvcc;
mod split_merge;

pub use handoff::{ClientStates, HandoffState};
pub use mvcc::{HistorySize, MvccTimestamp, ReadWindow, is_next_version};
pub use split_merge::SplitHalves;

use super::chunk::{CopyCursor, NextItems};
use crate::configuration::ShardId;
use alloc::rc::Rc;
use alloc::vec::Vec;
use core::hash::{Hash, Hasher};
use serde::{Deserialize, Serialize};
use shardlab_base::hash::StableHasher;
use shardlab_base::layered_map::LayeredMap;
use shardlab_runtime::client::{Incarnation, Op, Outcome, scan};
use shardlab_storage::{CowMap, Item, Key, Value, Version};

/// Identifies a client until it restarts.
pub type ClientId = u64;

/// An operation, with the identity that lets a shard execute it at most once.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClientRequest {
    pub client: ClientId,
    pub incarnation: Incarnation,
    /// Per-client sequence number, reused by retries.
    pub op: u32,
    pub operation: Op,
    /// The shard that the client routed to. Always set under range sharding, where shards are also
    /// called regions. Under hash sharding the key determines the shard, so only scans set this.
    pub region: Option<ShardId>,
    /// With MVCC: the read timestamp, or the leader's clock for a write.
    pub timestamp: Option<MvccTimestamp>,
}

impl ClientRequest {
    /// Size excluding client ID and sequence number.
    #[must_use]
    pub fn bytes(&self) -> u64 {
        self.operation.bytes() + self.timestamp.map_or(0, |_| size_of::<u64>() as u64)
    }
}

/// Skips absent fields, so that a scenario which uses neither regions nor MVCC keeps its trace
/// hash.
impl Hash for ClientRequest {
    fn hash<H: Hasher>(&self, state: &mut H) {
        (self.client, self.op, &self.operation).hash(state);
        if let Some(region) = self.region {
            region.hash(state);
        }
        if let Some(timestamp) = self.timestamp {
            timestamp.hash(state);
        }
    }
}

/// The sequence number and outcome of a client's latest request.
#[derive(Clone, Debug, PartialEq, Hash, Serialize, Deserialize)]
struct DedupEntry {
    incarnation: Incarnation,
    op: u32,
    outcome: Outcome,
}

/// Everything that moves with a shard. Clones share their keys until one of them changes.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct ShardData {
    /// The newest version of each key, in an `Rc` so that replies need no copy.
    items: CowMap<Rc<Item>>,
    /// Superseded versions, kept for snapshot reads.
    mvcc: Option<Rc<mvcc::MvccState>>,
    /// The GC horizon, below which snapshots cannot be read, and the highest read timestamp, which
    /// later writes must exceed so that snapshot reads stay repeatable.
    read_window: ReadWindow,
    dedup_table: LayeredMap<DedupEntry>,
    /// Version of the latest write; continues across migrations.
    version: u64,
    /// The simulated size of `items`.
    item_bytes: u64,
    /// Running hash of the applied requests and ingested items, for comparing replicas.
    digest: u64,
}

/// The result of offering a request to a shard.
#[derive(Clone, Debug, PartialEq)]
pub enum ExecResult {
    Executed(Outcome),
    /// The request was executed before, with this outcome.
    Duplicate(Outcome),
    /// The client has since issued a later request, possibly after a restart.
    Stale,
}

impl ShardData {
    pub fn from_items<'i>(items: impl Iterator<Item = &'i Item>) -> Self {
        let mut data = Self::default();
        for item in items {
            data.version = data.version.max(item.version.0);
            data.put(item.clone());
        }
        data
    }

    /// Newest version of each key, including tombstones.
    pub fn items(&self) -> impl Iterator<Item = &Item> {
        self.items.iter().map(|item| &**item)
    }

    #[must_use]
    pub fn key_count(&self) -> u64 {
        self.items.len()
    }

    #[must_use]
    pub fn client_count(&self) -> usize {
        self.dedup_table.len()
    }

    /// The sequence number of each client's latest request, by which a retry is recognized.
    pub fn recorded_ops(&self) -> impl Iterator<Item = u32> {
        self.dedup_table.to_map().into_values().map(|entry| entry.op)
    }

    #[must_use]
    pub fn bytes(&self) -> u64 {
        const HEADER_BYTES: u64 = 16;
        let old_version_bytes = self.history_size().bytes;
        HEADER_BYTES
            + self.item_bytes
            + old_version_bytes
            + handoff::DEDUP_ENTRY_BYTES * self.dedup_table.len() as u64
    }

    #[must_use]
    pub fn digest(&self) -> u64 {
        StableHasher::of(&(self.digest, self.version, self.item_bytes, self.dedup_table.len()))
    }

    /// A copy that has lost its deduplication table, for planted bugs.
    #[must_use]
    pub fn without_dedup(&self) -> Self {
        Self { dedup_table: LayeredMap::default(), ..self.clone() }
    }

    #[must_use]
    pub fn version(&self) -> u64 {
        self.version
    }

    #[must_use]
    pub fn item(&self, key: &Key) -> Option<&Item> {
        self.items.get(key).map(|item| &**item)
    }

    /// The next batch of about `max_bytes` after the cursor, and the advanced cursor. `None` if the
    /// cursor is ahead of this replica. The `chunk` module explains the cursor.
    #[must_use]
    pub fn next_batch(&self, cursor: &CopyCursor, max_bytes: u64) -> Option<NextItems> {
        if cursor.to_version > self.version {
            return None;
        }
        // A round notes the shard's version when it starts, and keeps it until it ends.
        let to_version = if cursor.last_key.is_some() { cursor.to_version } else { self.version };
        let is_copied =
            |item: &Item| cursor.last_key.as_ref().is_some_and(|last_key| item.key <= *last_key);
        let (mut items, mut bytes): (Vec<Item>, u64) = (Vec::new(), 0);
        let is_new = |item: &&Item| item.version.0 >= cursor.from_version;
        for item in self.items().filter(is_new).filter(|item| !is_copied(item)) {
            // Never split the versions of one key across batches.
            let versions = self.versions(item).filter(is_new);
            let size: u64 = versions.clone().map(Item::bytes).sum();
            if !items.is_empty() && bytes + size > max_bytes {
                let last_key = items.last().map(|last| last.key.clone());
                let end = CopyCursor { to_version, last_key, ..cursor.clone() };
                return Some(NextItems { items, end });
            }
            bytes += size;
            items.extend(versions.cloned());
        }
        // No key is left, so the round is complete.
        let end = CopyCursor {
            round: cursor.round + 1,
            from_version: to_version + 1,
            to_version,
            last_key: None,
            ..*cursor
        };
        Some(NextItems { items, end })
    }

    /// Adds migrated items without overwriting newer local writes. With `keep_versions` (MVCC),
    /// superseded versions are retained.
    pub fn ingest(&mut self, items: &[Item], keep_versions: bool) {
        for item in items {
            // Of the stored and the arriving version, the newer one becomes or stays current.
            let stored_version = self.item(&item.key).map(|stored| stored.version);
            if stored_version.is_none_or(|stored| stored < item.version) {
                self.digest = StableHasher::of(&(self.digest, &item.key, item.version.0));
                let replaced = self.put(item.clone());
                if keep_versions && let Some(older) = replaced {
                    self.retain_version(older);
                }
            } else if keep_versions && stored_version != Some(item.version) {
                self.retain_version(Rc::new(item.clone()));
            }
        }
        // Versions that this copy has already garbage-collected may arrive again.
        if items.iter().any(|item| item.version <= self.read_window.gc_horizon.last_version()) {
            self.collect_garbage();
        }
    }

    /// Up to `count` keys in lexicographic order, starting at `from`.
    pub fn scan(&mut self, from: &Key, count: u16) -> Vec<Item> {
        let (end_key, is_owned) = (None, |_: &Key| true);
        scan::scan_local(&mut self.items, from, count, end_key, &is_owned)
    }

    /// Executes a request at most once.
    pub fn apply(&mut self, request: &ClientRequest) -> ExecResult {
        if let Some(DedupEntry { op, outcome, .. }) = self.dedup_table.get(&request.client) {
            if *op == request.op {
                return ExecResult::Duplicate(outcome.clone());
            }
            if *op > request.op {
                return ExecResult::Stale;
            }
        } else if self.is_superseded(request.incarnation) {
            return ExecResult::Stale;
        }
        let outcome = self.execute(&request.operation, request.timestamp);
        let ClientRequest { client, incarnation, op, .. } = *request;
        self.record_request(client, DedupEntry { incarnation, op, outcome: outcome.clone() });
        self.digest = StableHasher::of(&(self.digest, request));
        ExecResult::Executed(outcome)
    }

    fn is_superseded(&self, incarnation: Incarnation) -> bool {
        self.dedup_table.any_value(|known| known.incarnation.supersedes(incarnation))
    }

    /// Stores a deduplication entry, unless its incarnation is known to have ended.
    ///
    /// Invariant: the table holds only the latest incarnation of a client. If a merge brought back
    /// an earlier one's entry, a request whose own entry had expired would look new.
    fn record_request(&mut self, client: ClientId, entry: DedupEntry) {
        if self.dedup_table.get(&client).is_none() {
            if self.is_superseded(entry.incarnation) {
                return;
            }
            let is_expired = |known: &DedupEntry| entry.incarnation.supersedes(known.incarnation);
            if self.dedup_table.any_value(is_expired) {
                let mut entries = self.dedup_table.to_map();
                entries.retain(|_, known| !is_expired(known));
                self.dedup_table = entries.into();
            }
        }
        self.dedup_table.insert(client, entry);
    }

    fn execute(&mut self, op: &Op, timestamp: Option<MvccTimestamp>) -> Outcome {
        let item = self.items.get(&op.key);
        let item = item.filter(|item| item.value != Value::Tombstone);
        let current = item.map(|item| &item.value);
        if let Some(outcome) = op.precondition_failure(current) {
            return outcome;
        }
        let Some(value) = op.new_value(current) else {
            // The operation is a read.
            return item.map_or(Outcome::Absent, |item| Outcome::Found(item.clone()));
        };
        Outcome::Written(self.write(&op.key, value, timestamp))
    }

    /// Writes the key's next version. With MVCC, `timestamp` is the leader's clock.
    fn write(&mut self, key: &Key, value: Value, timestamp: Option<MvccTimestamp>) -> Rc<Item> {
        self.version = timestamp.map_or(self.version + 1, |now| self.next_version(now));
        let item = Rc::new(Item { key: key.clone(), version: Version(self.version), value });
        let replaced = self.put(item.clone());
        if timestamp.is_some()
            && let Some(older) = replaced
        {
            self.retain_version(older);
        }
        item
    }

    /// Returns the replaced version.
    fn put(&mut self, item: impl Into<Rc<Item>>) -> Option<Rc<Item>> {
        let item = item.into();
        self.item_bytes += item.bytes();
        let old = self.items.put(item)?;
        self.item_bytes -= old.bytes();
        Some(old)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use shardlab_base::NodeId;
    use shardlab_runtime::client::OpKind;

    fn request(
        op: u32,
        kind: OpKind,
        value: Option<&str>,
        expected: Option<&str>,
    ) -> ClientRequest {
        let text = |value: &str| Value::Text(value.into());
        let operation =
            Op { kind, key: Key::new("x"), value: value.map(text), expected: expected.map(text) };
        ClientRequest {
            client: 1,
            incarnation: Incarnation::default(),
            op,
            operation,
            region: None,
            timestamp: None,
        }
    }

    #[test]
    fn cloned_shard_deduplicates_retry_only_with_dedup_table() {
        let mut data = ShardData::default();
        let append = request(1, OpKind::Append, Some("a"), None);
        let ExecResult::Executed(first) = data.apply(&append) else { panic!() };
        let mut moved = data.clone();
        assert_eq!(moved.apply(&append), ExecResult::Duplicate(first));
        assert!(matches!(
            moved.apply(&request(2, OpKind::Get, None, None)),
            ExecResult::Executed(_)
        ));
        assert_eq!(moved.apply(&append), ExecResult::Stale);
        // Without the deduplication table the append runs twice.
        assert!(matches!(data.without_dedup().apply(&append), ExecResult::Executed(_)));
    }

    #[test]
    fn cas_handles_absent_key() {
        let mut data = ShardData::default();
        let mismatch = data.apply(&request(1, OpKind::Cas, Some("b"), Some("a")));
        // A mismatch reports the current value, with a tombstone standing for an absent key.
        assert_eq!(mismatch, ExecResult::Executed(Outcome::CasMismatch(Value::Tombstone)));
        assert!(matches!(
            data.apply(&request(2, OpKind::Cas, Some("b"), None)),
            ExecResult::Executed(Outcome::Written(_))
        ));
        assert_eq!((data.key_count(), data.client_count()), (1, 1));
    }

    #[test]
    fn expired_request_stays_refused_after_a_merge_or_handoff() {
        let append = |restart_count: u32, op: u32| ClientRequest {
            client: u64::from(restart_count),
            incarnation: Incarnation::new(NodeId(7), restart_count),
            ..request(op, OpKind::Append, Some("a"), None)
        };
        let mut data = ShardData::default();
        data.apply(&append(0, 1));
        let SplitHalves { mut left, mut right } = data.split_at("m");
        for restart_count in 0..50 {
            assert!(matches!(right.apply(&append(restart_count, 2)), ExecResult::Executed(_)));
        }
        let mut merged = right.clone();
        merged.absorb(&left);
        left.absorb(&right);
        data.apply_handoff(&right.handoff_state());
        for mut shard in [right, merged, left, data] {
            assert_eq!(shard.client_count(), 1);
            assert_eq!(shard.apply(&append(0, 2)), ExecResult::Stale);
            assert!(matches!(shard.apply(&append(49, 2)), ExecResult::Duplicate(_)));
        }
    }
}
