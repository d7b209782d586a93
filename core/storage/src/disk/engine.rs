//! The common interface of the disk engines.
//!
//! An engine performs no I/O itself: it returns reads and writes for its caller to carry out. Keys
//! are integers, and values are modeled by their length alone.

use super::entry::{Entry, Key, sort_and_keep_newest};
use super::files::{Block, BlockRead, FileChange, Files};
use super::wal::Wal;
use super::{Btree, Lsm, btree, lsm};
use alloc::boxed::Box;
use alloc::vec::Vec;
use shardlab_base::hash::tagged;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StorageOp {
    Get(Key),
    Put { key: Key, value_len: u32 },
    Delete(Key),
    Scan { start: Key, limit: u32 },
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

    #[must_use]
    pub fn is_write(self) -> bool {
        matches!(self, Self::Put { .. } | Self::Delete(_))
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum StorageResponse {
    /// `None` if the key is absent.
    GetResult(Option<Entry>),
    /// The write is durable.
    Written(Entry),
    Scanned(Vec<Entry>),
}

// `tagged!` implements `Hash` with fixed tags, so reordering variants keeps trace hashes stable.
tagged!(StorageResponse { 0 GetResult(payload), 1 Written(payload), 2 Scanned(payload) });

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct IoCost {
    pub blocks_accessed: u32,
    /// How many of `blocks_accessed` had to wait for a disk read.
    pub cache_misses: u32,
}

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

/// Output of one engine call. `changes` is one write batch, which the caller applies in order. For
/// each non-empty batch, oldest first, it calls `on_write_complete` once the batch is durable.
#[derive(Clone, Debug, Default)]
pub struct EngineOutput {
    pub changes: Vec<FileChange>,
    /// Disk reads that the caller must perform and answer with `on_read_complete`.
    pub reads: Vec<BlockRead>,
    /// `(operation ID, response, cost)` of each completed operation.
    pub responses: Vec<(u32, StorageResponse, IoCost)>,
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

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EngineConfig {
    Lsm(lsm::LsmConfig),
    Btree(btree::BtreeConfig),
}

#[derive(Clone, Debug)]
pub enum DiskEngine {
    Lsm(Box<Lsm>),
    Btree(Box<Btree>),
}

impl DiskEngine {
    /// Recovers an engine; also returns the number of bytes read.
    #[must_use]
    pub fn open(config: EngineConfig, bugs: StorageBugs, files: &Files) -> (Self, u64) {
        match config {
            EngineConfig::Lsm(config) => {
                let (lsm, bytes_read) = Lsm::open(config, bugs, files);
                (Self::Lsm(Box::new(lsm)), bytes_read)
            }
            EngineConfig::Btree(config) => {
                let (tree, bytes_read) = Btree::open(config, bugs, files);
                (Self::Btree(Box::new(tree)), bytes_read)
            }
        }
    }

    /// Starts an operation. `op_id` identifies the response and may be reused after it.
    pub fn submit(&mut self, op_id: u32, op: StorageOp, out: &mut EngineOutput) {
        match self {
            Self::Lsm(engine) => engine.submit(op_id, op, out),
            Self::Btree(engine) => engine.submit(op_id, op, out),
        }
    }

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

/// The newest entry of each key that recovery from `files` would find, including tombstones that
/// are still in the WAL.
#[must_use]
pub fn recoverable_entries(config: EngineConfig, files: &Files) -> Vec<Entry> {
    let (mut engine, _) = DiskEngine::open(config, StorageBugs::default(), files);
    // Scans skip tombstones (entries without a value), so take those from all WAL segments.
    let (mut found, _) = Wal::recover(files, /* first segment */ 0);
    found.retain(|entry| entry.value_len.is_none());
    let mut next_start_key = Some(0);
    while let Some(from) = next_start_key {
        let mut out = EngineOutput::default();
        engine.submit(
            /* op_id */ 0,
            StorageOp::Scan { start: from, limit: SCAN_BATCH },
            &mut out,
        );
        next_start_key = None;
        // The engine is discarded, so its writes are ignored.
        while out.responses.is_empty() && !out.reads.is_empty() {
            for read in core::mem::take(&mut out.reads) {
                engine.on_read_complete(read.id, &files.read(&read), &mut out);
            }
        }
        if let Some((_, StorageResponse::Scanned(batch), _)) = out.responses.pop() {
            let is_full = batch.len() == SCAN_BATCH as usize;
            let last = batch.last().filter(|_| is_full);
            next_start_key = last.and_then(|entry| entry.key.checked_add(1));
            found.extend(batch);
        }
    }
    sort_and_keep_newest(&mut found);
    found
}

const SCAN_BATCH: u32 = 1_024;
