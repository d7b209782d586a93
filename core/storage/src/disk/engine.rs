//! The common interface of the disk engines.

use super::entry::{Entry, Key, newest};
use super::files::{Block, Change, Files, Read};
use super::log::Log;
use super::{Btree, Lsm, btree, lsm};
use alloc::boxed::Box;
use alloc::vec::Vec;
use shardlab_base::hash::tagged;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Op {
    Get(Key),
    /// Key and value length in bytes.
    Put(Key, u32),
    Delete(Key),
    /// Start key and limit.
    Scan(Key, u32),
}

impl Op {
    /// The key that it is about, or begins with.
    #[must_use]
    pub fn key(self) -> Key {
        match self {
            Self::Get(key) | Self::Put(key, _) | Self::Delete(key) | Self::Scan(key, _) => key,
        }
    }

    #[must_use]
    pub fn writes(self) -> bool {
        matches!(self, Self::Put(..) | Self::Delete(_))
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Answer {
    Found(Option<Entry>),
    /// The write is durable.
    Written(Entry),
    Scanned(Vec<Entry>),
}

tagged!(Answer { 0 Found(a), 1 Written(a), 2 Scanned(a) });

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct Cost {
    pub looked: u32,
    /// Accesses that missed the cache.
    pub fetched: u32,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Work {
    /// A write stall began.
    Stalled,
    Resumed,
    /// Bytes written by a memtable flush.
    Flushed(u64),
    /// Source level and input bytes.
    Compacts(u32, u64),
    /// Source level and output bytes.
    Compacted(u32, u64),
    /// Number of pages.
    Checkpoints(u32),
    /// Number of pages.
    Checkpointed(u32),
}

tagged!(Work {
    0 Stalled,
    1 Resumed,
    2 Flushed(a),
    3 Compacts(a, b),
    4 Compacted(a, b),
    5 Checkpoints(a),
    6 Checkpointed(a),
});

/// Output of one engine call. The caller applies `changes` in order and calls `on_write_complete`
/// once per non-empty batch, in FIFO order, when it is durable.
#[derive(Clone, Debug, Default)]
pub struct Out {
    pub changes: Vec<Change>,
    pub reads: Vec<Read>,
    /// Completed operations by ID.
    pub answers: Vec<(u32, Answer, Cost)>,
    pub work: Vec<Work>,
}

/// Planted bugs.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Mistakes {
    /// A write is acknowledged before its log record is on the disk.
    pub early_ack: bool,
    pub blind_filter: bool,
    /// Compaction drops tombstones that still shadow older values.
    pub early_drop: bool,
    /// The manifest references an SSTable before it is written.
    pub early_manifest: bool,
    /// Pages are overwritten without a journal copy.
    pub no_journal: bool,
    /// The WAL is truncated before its data is flushed.
    pub early_cut: bool,
    /// Versions are collected though an open snapshot still reads them.
    pub early_collect: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Setting {
    Lsm(lsm::Setting),
    Btree(btree::Setting),
}

#[derive(Clone, Debug)]
pub enum Engine {
    Lsm(Box<Lsm>),
    Btree(Box<Btree>),
}

impl Engine {
    /// Recovers an engine; also returns the number of bytes read.
    #[must_use]
    pub fn open(setting: Setting, mistakes: Mistakes, files: &Files) -> (Self, u64) {
        match setting {
            Setting::Lsm(setting) => {
                let (lsm, read) = Lsm::open(setting, mistakes, files);
                (Self::Lsm(Box::new(lsm)), read)
            }
            Setting::Btree(setting) => {
                let (tree, read) = Btree::open(setting, mistakes, files);
                (Self::Btree(Box::new(tree)), read)
            }
        }
    }

    /// Starts an operation. `op_id` identifies the response and may be reused after it.
    pub fn ask(&mut self, ticket: u32, op: Op, out: &mut Out) {
        match self {
            Self::Lsm(it) => it.ask(ticket, op, out),
            Self::Btree(it) => it.ask(ticket, op, out),
        }
    }

    pub fn fetched(&mut self, id: u32, blocks: &[Block], out: &mut Out) {
        match self {
            Self::Lsm(it) => it.fetched(id, blocks, out),
            Self::Btree(it) => it.fetched(id, blocks, out),
        }
    }

    /// Reports that the oldest in-flight batch is durable.
    pub fn landed(&mut self, out: &mut Out) {
        match self {
            Self::Lsm(it) => it.landed(out),
            Self::Btree(it) => it.landed(out),
        }
    }
}

/// The newest recoverable entry of each key, including tombstones still in the WAL.
#[must_use]
pub fn contents(setting: Setting, files: &Files) -> Vec<Entry> {
    let (mut engine, _) = Engine::open(setting, Mistakes::default(), files);
    let (mut found, _) = Log::recover(files, 0);
    found.retain(|entry| entry.len.is_none());
    let mut next = Some(0);
    while let Some(from) = next {
        let mut out = Out::default();
        engine.ask(0, Op::Scan(from, PART), &mut out);
        next = None;
        // The engine is discarded, so its writes are ignored.
        while out.answers.is_empty() && !out.reads.is_empty() {
            for read in core::mem::take(&mut out.reads) {
                engine.fetched(read.id, &files.read(&read), &mut out);
            }
        }
        if let Some((_, Answer::Scanned(part), _)) = out.answers.pop() {
            let is_full = part.len() == PART as usize;
            let last = part.last().filter(|_| is_full);
            next = last.and_then(|entry| entry.key.checked_add(1));
            found.extend(part);
        }
    }
    newest(&mut found);
    found
}

const PART: u32 = 1_024;
