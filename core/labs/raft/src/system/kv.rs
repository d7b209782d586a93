//! The key-value state machine replicated by Raft.
//!
//! Replicas apply the same commands in the same order and so reach the same state. But a client
//! that receives no reply sends its command again, so the log may hold it twice. Client sessions
//! provide exactly-once semantics (Ongaro, "Consensus: Bridging Theory and Practice", 2014, section
//! 6.3): each command carries a session ID and a sequence number, and a duplicate returns the
//! cached result.
//!
//! For example, a leader commits `append x a` and crashes before it replies. The retry is committed
//! by the next leader, but has the session's latest sequence number, so x is `a` and not `aa`.
//!
//! The session table is part of every snapshot. Unlike in the dissertation, sessions need no
//! registration, and one expires when a later [`Incarnation`] of its client applies a command.

use super::message::Outcome;
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::vec::Vec;
use core::hash::{Hash, Hasher};
use serde::{Deserialize, Serialize};
use shardlab_base::hash::StableHasher;
use shardlab_raft::{App, Index, Payload};
use shardlab_runtime::client::{Incarnation, Op, OpKind, ScanRows, scan};
use shardlab_storage::{CowMap, Item, Key, Value, Version};

/// A session ID. Each incarnation of a client has its own session.
pub type ClientId = u64;

/// Simulated size of a command's session ID and sequence number.
const COMMAND_HEADER_BYTES: u64 = 12;
/// Simulated size of one session table entry in a snapshot.
const SESSION_ENTRY_BYTES: u64 = 20;

/// An atomic batch of operations. As in an etcd transaction, every precondition refers to the state
/// before the batch, so `put x 1 and cas x 1 2` is refused unless x was already 1.
#[derive(Debug, PartialEq, Serialize, Deserialize)]
pub struct Command {
    pub session: ClientId,
    pub incarnation: Incarnation,
    /// Sequence number within the session.
    pub seq: u32,
    pub ops: Rc<[Op]>,
    /// Simulated size on the wire and in the log.
    bytes: u64,
    /// Cached hash of the session, sequence number and operations.
    digest: u64,
}

impl Command {
    #[must_use]
    pub fn new(session: ClientId, seq: u32, ops: Rc<[Op]>) -> Self {
        let bytes = COMMAND_HEADER_BYTES + ops.iter().map(Op::bytes).sum::<u64>();
        let digest = StableHasher::of(&(session, seq, &ops));
        Self { session, incarnation: Incarnation::default(), seq, ops, bytes, digest }
    }

    /// Names the owner of the session, whose earlier sessions the command then expires.
    #[must_use]
    pub fn sent_by(self, incarnation: Incarnation) -> Self {
        Self { incarnation, ..self }
    }
}

impl Hash for Command {
    fn hash<H: Hasher>(&self, state: &mut H) {
        state.write_u64(self.digest);
    }
}

/// One outcome per operation of a command.
pub type CommandResult = Rc<[Outcome]>;

/// The latest command that a session has applied.
#[derive(Clone, Debug, Serialize, Deserialize)]
struct SessionRecord {
    incarnation: Incarnation,
    seq: u32,
    result: CommandResult,
}

/// The replicated state, of which a snapshot is a copy.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct KvStore {
    items: CowMap<Item>,
    /// The latest sequence number and result of each session. A client sends one command at a time,
    /// so it cannot be waiting for an earlier result.
    sessions: BTreeMap<ClientId, SessionRecord>,
    /// Simulated size of the items, excluding the session table.
    bytes: u64,
    /// Hash chain over the executed commands and their log indexes.
    history_digest: u64,
    /// The wrapping sum of the hashes of all items and sessions. A sum does not depend on the order
    /// of its terms, so a write can subtract the old hash and add the new one, without a scan.
    checksum: u64,
}

/// The effect of applying one committed command.
#[derive(Clone, Debug, PartialEq)]
pub enum ApplyResult {
    /// The command was new, and has this result.
    Executed(CommandResult),
    /// A retry of the session's latest command, with the cached result.
    Duplicate(CommandResult),
    /// The session has expired or has applied a later command, so no reply is needed.
    Stale,
}

impl KvStore {
    /// Returns the item unless it is absent or deleted.
    #[must_use]
    pub fn get(&self, key: &Key) -> Option<&Item> {
        self.items.get(key).filter(|item| item.value != Value::Tombstone)
    }

    /// The latest write to `key`, which may be a delete.
    #[must_use]
    pub fn latest_write(&self, key: &Key) -> Option<&Item> {
        self.items.get(key)
    }

    /// The version of the latest write to `key`, which may be a delete.
    #[must_use]
    pub fn version(&self, key: &Key) -> Option<Version> {
        self.items.get(key).map(|item| item.version)
    }

    /// Each session with the sequence number of its latest command.
    pub(crate) fn session_table(&self) -> impl Iterator<Item = (ClientId, u32)> {
        self.sessions.iter().map(|(session, record)| (*session, record.seq))
    }

    /// All items, including tombstones.
    pub fn items(&self) -> impl Iterator<Item = &Item> {
        self.items.iter()
    }

    /// The number of keys that have a value, which excludes deleted ones.
    #[must_use]
    pub fn key_count(&self) -> usize {
        self.items().filter(|item| item.value != Value::Tombstone).count()
    }

    #[must_use]
    pub fn session_count(&self) -> usize {
        self.sessions.len()
    }

    /// A copy that has forgotten all sessions, for the planted bug `snapshot-loses-dedup`.
    #[must_use]
    pub fn without_sessions(&self) -> Self {
        let mut checksum = self.checksum;
        for (session, SessionRecord { seq, .. }) in &self.sessions {
            checksum = checksum.wrapping_sub(StableHasher::of(&(session, seq)));
        }
        Self { sessions: BTreeMap::new(), checksum, ..self.clone() }
    }

    /// Checksum of the items and session sequence numbers, independent of the history that produced
    /// them.
    #[must_use]
    pub fn content_checksum(&self) -> u64 {
        self.checksum
    }

    fn is_superseded(&self, incarnation: Incarnation) -> bool {
        self.sessions.values().any(|record| record.incarnation.supersedes(incarnation))
    }

    fn record_result(&mut self, command: &Command, result: CommandResult) {
        let Command { session, incarnation, seq, .. } = *command;
        if let Some(old) = self.sessions.insert(session, SessionRecord { incarnation, seq, result })
        {
            self.checksum = self.checksum.wrapping_sub(StableHasher::of(&(session, old.seq)));
        } else {
            self.expire_sessions_before(incarnation);
        }
        self.checksum = self.checksum.wrapping_add(StableHasher::of(&(session, seq)));
    }

    fn expire_sessions_before(&mut self, incarnation: Incarnation) {
        self.sessions.retain(|session, record| {
            let is_expired = incarnation.supersedes(record.incarnation);
            if is_expired {
                let record_hash = StableHasher::of(&(session, record.seq));
                self.checksum = self.checksum.wrapping_sub(record_hash);
            }
            !is_expired
        });
    }

    /// Inserts an item of the initial data set.
    pub fn preload(&mut self, item: Item) {
        self.put(item);
    }

    /// The outcome of a get.
    #[must_use]
    pub fn lookup(&self, key: &Key) -> Outcome {
        self.get(key).map_or(Outcome::Absent, |item| Outcome::Found(Rc::new(item.clone())))
    }

    /// The outcome of a scan for up to `count` keys, starting at `from`.
    pub fn scan(&mut self, from: &Key, count: u16) -> Outcome {
        // The store is not sharded: it owns every key, and no scan continues elsewhere.
        let (end_key, next_key, partitions) = (None, None, Vec::new());
        let is_owned = |_: &Key| true;
        let items = scan::scan_local(&mut self.items, from, count, end_key, &is_owned);
        Outcome::Rows(ScanRows::new(from, items, next_key, partitions))
    }

    /// Applies the command at log position `index`. Without `deduplicate`, retries execute again.
    pub fn apply(&mut self, index: Index, command: &Command, deduplicate: bool) -> ApplyResult {
        if deduplicate
            && let Some(SessionRecord { seq, result, .. }) = self.sessions.get(&command.session)
        {
            if *seq == command.seq {
                return ApplyResult::Duplicate(result.clone());
            }
            if *seq > command.seq {
                return ApplyResult::Stale;
            }
        } else if self.is_superseded(command.incarnation) {
            return ApplyResult::Stale;
        }
        let current = |op: &Op| self.get(&op.key).map(|item| &item.value);
        let rejections: Vec<Outcome> =
            command.ops.iter().filter_map(|op| op.precondition_failure(current(op))).collect();
        let result: CommandResult = if rejections.is_empty() {
            command.ops.iter().map(|op| self.apply_op(index, op)).collect()
        } else if command.ops.len() > 1 {
            // Batches are atomic: one failed precondition rejects every operation.
            command.ops.iter().map(|_| Outcome::Refused).collect()
        } else {
            // A single operation reports its specific failure, such as the value that a CAS found.
            rejections.into()
        };
        self.history_digest = StableHasher::of(&(self.history_digest, index, command));
        if deduplicate {
            self.record_result(command, result.clone());
        }
        ApplyResult::Executed(result)
    }

    fn apply_op(&mut self, index: Index, op: &Op) -> Outcome {
        if let OpKind::Scan(count) = op.kind {
            return self.scan(&op.key, count);
        }
        let current = self.get(&op.key).map(|item| &item.value);
        // An operation that produces no new value is a read.
        let Some(value) = op.new_value(current) else { return self.lookup(&op.key) };
        let item = Item { key: op.key.clone(), version: Version(index.0), value };
        self.put(item.clone());
        Outcome::Written(Rc::new(item))
    }

    fn put(&mut self, item: Item) {
        self.bytes += item.bytes();
        self.checksum = self.checksum.wrapping_add(StableHasher::of(&item));
        if let Some(old) = self.items.put(item) {
            self.bytes -= old.bytes();
            self.checksum = self.checksum.wrapping_sub(StableHasher::of(&old));
        }
    }
}

/// Binds `KvStore` to Raft's state machine traits.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct Kv;

impl Payload for Kv {
    type Command = Rc<Command>;
    type State = Rc<KvStore>;

    fn command_bytes(command: &Rc<Command>) -> u64 {
        command.bytes
    }

    fn state_bytes(state: &Rc<KvStore>) -> u64 {
        state.bytes + SESSION_ENTRY_BYTES * state.sessions.len() as u64
    }

    fn state_digest(state: &Rc<KvStore>) -> u64 {
        StableHasher::of(&(state.history_digest, state.checksum, state.bytes))
    }
}

/// State machine options. Every non-default value is a planted bug.
#[derive(Clone, Debug)]
pub struct KvOptions {
    /// Apply each command once, however often it appears in the log.
    pub deduplicate: bool,
    /// Include the session table in snapshots.
    pub snapshot_sessions: bool,
}

impl Default for KvOptions {
    fn default() -> Self {
        Self { deduplicate: true, snapshot_sessions: true }
    }
}

impl App for Kv {
    type Output = ApplyResult;
    type Options = KvOptions;

    fn initial_state() -> Rc<KvStore> {
        Rc::default()
    }

    fn apply(
        state: &mut Rc<KvStore>,
        index: Index,
        command: &Rc<Command>,
        options: &KvOptions,
    ) -> ApplyResult {
        Rc::make_mut(state).apply(index, command, options.deduplicate)
    }

    fn snapshot_state(state: &Rc<KvStore>, options: &KvOptions) -> Rc<KvStore> {
        if options.snapshot_sessions { state.clone() } else { Rc::new(state.without_sessions()) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use shardlab_base::NodeId;

    fn text(value: &str) -> Option<Value> {
        Some(Value::Text(value.into()))
    }

    fn make_op(kind: OpKind, key: &str, value: Option<Value>, expected: Option<Value>) -> Op {
        Op { kind, key: Key::new(key), value, expected }
    }

    fn apply_one(store: &mut KvStore, seq: u32, op: Op) -> ApplyResult {
        let (session, deduplicate) = (1, true);
        store.apply(Index(u64::from(seq)), &Command::new(session, seq, Rc::new([op])), deduplicate)
    }

    #[test]
    fn retry_returns_cached_result() {
        let mut store = KvStore::default();
        let append = make_op(OpKind::Append, "x", text("a"), None);
        let ApplyResult::Executed(result) = apply_one(&mut store, 1, append.clone()) else {
            panic!("the command should execute")
        };
        assert_eq!(apply_one(&mut store, 1, append.clone()), ApplyResult::Duplicate(result));
        assert!(matches!(apply_one(&mut store, 2, append.clone()), ApplyResult::Executed(_)));
        assert_eq!(apply_one(&mut store, 1, append), ApplyResult::Stale);
        let stored = store.get(&Key::new("x")).map(|item| item.value.format());
        assert_eq!(stored.as_deref(), Some("aa"));
    }

    #[test]
    fn cas_can_expect_absent_key() {
        let mut store = KvStore::default();
        // In a compare-and-swap, `Value::Tombstone` stands for an absent key.
        let swap = |from: Option<Value>, to| make_op(OpKind::Cas, "x", text(to), from);
        let mismatch = apply_one(&mut store, 1, swap(text("a"), "b"));
        assert_eq!(
            mismatch,
            ApplyResult::Executed(Rc::new([Outcome::CasMismatch(Value::Tombstone)]))
        );
        let ApplyResult::Executed(written) =
            apply_one(&mut store, 2, swap(Some(Value::Tombstone), "a"))
        else {
            panic!("the command should execute")
        };
        assert!(matches!(written[0], Outcome::Written(_)));
        let ApplyResult::Executed(written) = apply_one(&mut store, 3, swap(text("a"), "b")) else {
            panic!("the command should execute")
        };
        assert!(matches!(written[0], Outcome::Written(_)));
    }

    #[test]
    fn failed_cas_refuses_whole_batch() {
        let mut store = KvStore::default();
        let ops: Rc<[Op]> = Rc::new([
            make_op(OpKind::Put, "x", text("1"), None),
            make_op(OpKind::Cas, "y", text("2"), text("0")),
        ]);
        let (session, seq, deduplicate) = (1, 1, true);
        let command = Command::new(session, seq, ops);
        let ApplyResult::Executed(result) = store.apply(Index(1), &command, deduplicate) else {
            panic!("the command should execute")
        };
        assert!(result.iter().all(|outcome| *outcome == Outcome::Refused));
        assert_eq!(store.get(&Key::new("x")), None);
    }

    #[test]
    fn deleted_key_is_absent() {
        let mut store = KvStore::default();
        apply_one(&mut store, 1, make_op(OpKind::Put, "x", text("1"), None));
        apply_one(&mut store, 2, make_op(OpKind::Delete, "x", None, None));
        assert_eq!(store.lookup(&Key::new("x")), Outcome::Absent);
    }

    #[test]
    fn restart_expires_only_the_sessions_of_that_client() {
        let mut store = KvStore::default();
        let mut append = |node: u32, restart_count: u32| {
            let op = make_op(OpKind::Append, "x", text("a"), None);
            let command = Command::new(u64::from(100 * node + restart_count), 1, Rc::new([op]));
            let incarnation = Incarnation::new(NodeId(node), restart_count);
            store.apply(Index(1), &command.sent_by(incarnation), /* deduplicate */ true)
        };
        append(2, 0);
        for restart_count in 0..10 {
            assert!(matches!(append(1, restart_count), ApplyResult::Executed(_)));
        }
        assert_eq!(append(1, 8), ApplyResult::Stale);
        assert!(matches!(append(2, 0), ApplyResult::Duplicate(_)));
        assert_eq!(store.session_count(), 2);
    }
}
