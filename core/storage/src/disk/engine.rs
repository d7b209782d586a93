//! What every engine on a disk is asked, and what it says.

use super::entry::{Entry, Key, newest};
use super::files::{Block, Change, Files, Read};
use super::log::Log;
use super::{Btree, Lsm, btree, lsm};
use alloc::boxed::Box;
use alloc::vec::Vec;
use shardlab_base::hash::tagged;

/// What an engine is asked to do.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Op {
    /// Read a key.
    Get(Key),
    /// Write a value of so many bytes.
    Put(Key, u32),
    /// Delete a key.
    Delete(Key),
    /// Read so many keys from one on.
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

    /// True if it changes something.
    #[must_use]
    pub fn writes(self) -> bool {
        matches!(self, Self::Put(..) | Self::Delete(_))
    }
}

/// What an operation came to.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Answer {
    /// What the key holds.
    Found(Option<Entry>),
    /// The write has this number, and is safe.
    Written(Entry),
    /// The keys that were found.
    Scanned(Vec<Entry>),
}

tagged!(Answer { 0 Found(a), 1 Written(a), 2 Scanned(a) });

/// What an operation cost beside its time.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct Cost {
    /// Blocks or pages that it looked into.
    pub looked: u32,
    /// So many of them came from the disk.
    pub fetched: u32,
}

/// What an engine does behind the operations.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Work {
    /// Writes have to wait from now on.
    Stalled,
    /// They go on.
    Resumed,
    /// A memtable was written to the disk: so many bytes.
    Flushed(u64),
    /// A compaction has begun: from a level into the next one, with so many bytes to read.
    Compacts(u32, u64),
    /// A compaction has ended: from a level, so many bytes written.
    Compacted(u32, u64),
    /// A checkpoint has begun, of so many pages.
    Checkpoints(u32),
    /// A checkpoint has ended: so many pages are in their places.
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

/// What an engine says in one call. Its changes are carried out in their order, and the engine is told once all of them
/// are safe ([`Engine::landed`]), batch after batch.
#[derive(Clone, Debug, Default)]
pub struct Out {
    /// What is to be written.
    pub changes: Vec<Change>,
    /// What is to be read.
    pub reads: Vec<Read>,
    /// Who asked gets this.
    pub answers: Vec<(u32, Answer, Cost)>,
    /// What goes on behind that.
    pub work: Vec<Work>,
}

/// Known mistakes, to be switched on.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Mistakes {
    /// A write is acknowledged before its log record is on the disk.
    pub early_ack: bool,
    /// Bloom filters do not know deleted keys.
    pub blind_filter: bool,
    /// A compaction drops tombstones though older values lie deeper.
    pub early_drop: bool,
    /// A table is listed before it is written.
    pub early_manifest: bool,
    /// Pages are written to their places without a copy in the journal.
    pub no_journal: bool,
    /// The log is deleted before what it tells of is on the disk elsewhere.
    pub early_cut: bool,
    /// Versions are collected though an open snapshot still reads them.
    pub early_collect: bool,
}

/// How an engine is set up.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Setting {
    /// A tree of sorted runs.
    Lsm(lsm::Setting),
    /// A tree of pages.
    Btree(btree::Setting),
}

/// An engine of either kind.
#[derive(Clone, Debug)]
pub enum Engine {
    /// A tree of sorted runs.
    Lsm(Box<Lsm>),
    /// A tree of pages.
    Btree(Box<Btree>),
}

impl Engine {
    /// Opens what lies on a disk, and says how many bytes had to be read for that.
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

    /// Takes an operation. The ticket tells its answer from others; it is free again after that.
    pub fn ask(&mut self, ticket: u32, op: Op, out: &mut Out) {
        match self {
            Self::Lsm(it) => it.ask(ticket, op, out),
            Self::Btree(it) => it.ask(ticket, op, out),
        }
    }

    /// What was to be read is here.
    pub fn fetched(&mut self, id: u32, blocks: &[Block], out: &mut Out) {
        match self {
            Self::Lsm(it) => it.fetched(id, blocks, out),
            Self::Btree(it) => it.fetched(id, blocks, out),
        }
    }

    /// The oldest changes that are under way are safe on the disk.
    pub fn landed(&mut self, out: &mut Out) {
        match self {
            Self::Lsm(it) => it.landed(out),
            Self::Btree(it) => it.landed(out),
        }
    }
}

/// What whoever opens these files finds: the newest entry of each key, tombstones as far as a log still has them.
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
        // The engine is thrown away, so nothing of what it wants to write has to land.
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

/// So many entries are read at once.
const PART: u32 = 1_024;
