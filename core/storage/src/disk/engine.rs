//! The common interface of the disk engines, through which the storage lab and `mvcc` use either.
//!
//! The caller submits an operation, performs the reads and file changes in the engine's output, and
//! reports each completion, which may produce more output. The operation's response appears in one
//! of these outputs. The parent module defines the terms.

use super::entry::{Entry, Key, sort_and_keep_newest};
use super::files::{Block, BlockRead, FileChange, Files};
use super::wal::Wal;
use super::{Btree, Lsm, btree, lsm};
use alloc::boxed::Box;
use alloc::vec::Vec;
use shardlab_base::hash::tagged;

/// A client's request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StorageOp {
    Get(Key),
    Put {
        key: Key,
        value_len: u32,
    },
    Delete(Key),
    /// Returns up to `limit` entries, from the key `start` on.
    Scan {
        start: Key,
        limit: u32,
    },
}

impl StorageOp {
    /// The target key, or the start key of a scan.
    #[must_use]
    pub fn key(self) -> Key {
        match self {
            Self::Get(key)
            | Self::Put { key, .. }
            | Self::Delete(key)
            | Self::Scan { start: key, .. } => key,
        }
    }

    /// The length of the value that a put writes; `None` for any other operation.
    #[must_use]
    pub fn value_len(self) -> Option<u32> {
        match self {
            Self::Put { value_len, .. } => Some(value_len),
            Self::Get(_) | Self::Delete(_) | Self::Scan { .. } => None,
        }
    }

    #[must_use]
    pub fn is_write(self) -> bool {
        matches!(self, Self::Put { .. } | Self::Delete(_))
    }
}

/// The result of a `StorageOp`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum StorageResponse {
    /// `None` if the key is absent.
    GetResult(Option<Entry>),
    /// The write is durable.
    Written(Entry),
    /// The entries in key order, without tombstones.
    Scanned(Vec<Entry>),
}

// `tagged!` implements `Hash` with fixed tags, so reordering variants keeps trace hashes stable.
tagged!(StorageResponse { 0 GetResult(payload), 1 Written(payload), 2 Scanned(payload) });

/// The blocks that one operation needed, from which the lab computes read amplification.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct IoCost {
    pub blocks_accessed: u32,
    /// How many of `blocks_accessed` had to wait for a disk read.
    pub cache_misses: u32,
}

/// A change in an engine's background work, reported for the trace.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BackgroundEvent {
    /// A write stall began.
    WritesStalled,
    /// The write stall ended.
    WritesResumed,
    /// A memtable flush completed.
    Flushed {
        bytes: u64,
    },
    CompactionStarted {
        source_level: u32,
        input_bytes: u64,
    },
    Compacted {
        source_level: u32,
        output_bytes: u64,
    },
    CheckpointStarted {
        pages: u32,
    },
    Checkpointed {
        pages: u32,
    },
}

tagged!(BackgroundEvent {
    0 WritesStalled,
    1 WritesResumed,
    2 Flushed { bytes },
    3 CompactionStarted { source_level, input_bytes },
    4 Compacted { source_level, output_bytes },
    5 CheckpointStarted { pages },
    6 Checkpointed { pages },
});

/// An operation that has finished.
#[derive(Clone, Debug)]
pub struct Completion {
    /// The ID with which the operation was submitted.
    pub op_id: u32,
    pub response: StorageResponse,
    pub cost: IoCost,
}

/// An engine that has recovered from its files.
#[derive(Clone, Debug)]
pub struct Recovered<E> {
    pub engine: E,
    /// The amount that recovery read, from which the caller derives its duration.
    pub bytes_read: u64,
}

/// Output of one engine call. `changes` is one write batch, which the caller applies in order. For
/// each non-empty batch, oldest first, it calls `on_write_complete` once the batch is durable.
#[derive(Clone, Debug, Default)]
pub struct EngineOutput {
    pub changes: Vec<FileChange>,
    /// Disk reads that the caller must perform and answer with `on_read_complete`.
    pub reads: Vec<BlockRead>,
    pub responses: Vec<Completion>,
    pub events: Vec<BackgroundEvent>,
}

/// Deliberate bugs that tests enable to confirm that the checkers detect them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct StorageBugs {
    /// A write is acknowledged before its log record is on the disk.
    pub early_ack: bool,
    /// An SSTable's Bloom filter leaves out deleted keys.
    pub filter_omits_tombstones: bool,
    /// Compaction drops tombstones that still shadow older values.
    pub early_tombstone_drop: bool,
    /// The manifest references an SSTable before it is written.
    pub early_manifest: bool,
    /// B-tree pages are overwritten without the journal copy that protects against torn writes.
    pub no_journal: bool,
    /// The WAL is truncated before its data is flushed.
    pub early_wal_truncation: bool,
    /// MVCC garbage collection drops versions that an open snapshot still reads.
    pub gc_ignores_snapshots: bool,
}

/// The choice of an engine, with its settings.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EngineConfig {
    Lsm(lsm::LsmConfig),
    Btree(btree::BtreeConfig),
}

/// Either engine. This is an enum rather than a trait object so that it can be cloned and
/// inspected.
#[derive(Clone, Debug)]
pub enum DiskEngine {
    Lsm(Box<Lsm>),
    Btree(Box<Btree>),
}

impl DiskEngine {
    /// Recovers an engine from `files`, which are empty for a new one.
    #[must_use]
    pub fn open(config: EngineConfig, bugs: StorageBugs, files: &Files) -> Recovered<Self> {
        match config {
            EngineConfig::Lsm(config) => {
                let Recovered { engine, bytes_read } = Lsm::open(config, bugs, files);
                Recovered { engine: Self::Lsm(Box::new(engine)), bytes_read }
            }
            EngineConfig::Btree(config) => {
                let Recovered { engine, bytes_read } = Btree::open(config, bugs, files);
                Recovered { engine: Self::Btree(Box::new(engine)), bytes_read }
            }
        }
    }

    /// The number of writes in the WAL. Right after `open`, these are the writes that it replayed.
    #[must_use]
    pub fn logged_writes(&self) -> u64 {
        match self {
            Self::Lsm(engine) => engine.logged_writes(),
            Self::Btree(engine) => engine.logged_writes(),
        }
    }

    /// Starts an operation. `op_id` identifies the response and may be reused after it.
    pub fn submit(&mut self, op_id: u32, op: StorageOp, out: &mut EngineOutput) {
        match self {
            Self::Lsm(engine) => engine.submit(op_id, op, out),
            Self::Btree(engine) => engine.submit(op_id, op, out),
        }
    }

    /// Delivers the blocks of the `BlockRead` with this ID.
    pub fn on_read_complete(&mut self, read_id: u32, blocks: &[Block], out: &mut EngineOutput) {
        match self {
            Self::Lsm(engine) => engine.on_read_complete(read_id, blocks, out),
            Self::Btree(engine) => engine.on_read_complete(read_id, blocks, out),
        }
    }

    /// Reports that the oldest in-flight batch is durable.
    pub fn on_write_complete(&mut self, out: &mut EngineOutput) {
        match self {
            Self::Lsm(engine) => engine.on_write_complete(out),
            Self::Btree(engine) => engine.on_write_complete(out),
        }
    }
}

/// The engine as its last flush or checkpoint left it, which shows what a crash would spare if
/// there were no WAL.
#[must_use]
pub fn open_without_wal(config: EngineConfig, files: &Files) -> DiskEngine {
    let mut remaining = files.clone();
    for segment in Wal::recover(files, /* first_segment */ 0).segments {
        remaining.apply(FileChange::Remove(segment));
    }
    DiskEngine::open(config, StorageBugs::default(), &remaining).engine
}

/// The newest entry of each key that recovery from `files` would find, including tombstones that
/// are still in the WAL.
#[must_use]
pub fn recoverable_entries(config: EngineConfig, files: &Files) -> Vec<Entry> {
    let mut engine = DiskEngine::open(config, StorageBugs::default(), files).engine;
    // Scans skip tombstones, so take those from all WAL segments.
    let mut found = Wal::recover(files, /* first_segment */ 0).entries;
    found.retain(Entry::is_tombstone);
    let mut next_start_key = Some(0);
    while let Some(start) = next_start_key {
        let batch = scan_synchronously(&mut engine, files, start);
        // A batch that is not full has reached the end of the data.
        let is_full = batch.len() == SCAN_BATCH as usize;
        next_start_key = match batch.last() {
            Some(last) if is_full => last.key.checked_add(1),
            _ => None,
        };
        found.extend(batch);
    }
    sort_and_keep_newest(&mut found);
    found
}

/// Scans up to `SCAN_BATCH` entries from `start` on, answering the engine's reads from `files` at
/// once. Its writes are ignored, so the engine must be discarded afterwards.
fn scan_synchronously(engine: &mut DiskEngine, files: &Files, start: Key) -> Vec<Entry> {
    let mut out = EngineOutput::default();
    engine.submit(/* op_id */ 0, StorageOp::Scan { start, limit: SCAN_BATCH }, &mut out);
    while out.responses.is_empty() && !out.reads.is_empty() {
        for read in core::mem::take(&mut out.reads) {
            engine.on_read_complete(read.id, &files.read(&read), &mut out);
        }
    }
    match out.responses.pop() {
        Some(Completion { response: StorageResponse::Scanned(entries), .. }) => entries,
        _ => Vec::new(),
    }
}

/// The number of entries that `recoverable_entries` reads per scan.
const SCAN_BATCH: u32 = 1_024;
