//! What storage engines and their workers let be seen. They send no messages, and nobody outside asks them for anything.

use alloc::rc::Rc;
use core::hash::{Hash, Hasher};
use shardlab_base::Form;
use shardlab_base::Span;
use shardlab_base::hash::tagged;
use shardlab_storage::disk::{Answer, Cost, Entry, Key, Work};
use shardlab_storage::mvcc::Timestamp;

/// What travels between nodes: nothing.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Message {}

impl Hash for Message {
    fn hash<H: Hasher>(&self, _: &mut H) {
        match *self {}
    }
}

impl Message {
    /// A word for its kind.
    #[must_use]
    pub fn kind(&self) -> &'static str {
        match *self {}
    }

    /// How it is drawn.
    #[must_use]
    pub fn form(&self) -> Form {
        match *self {}
    }
}

/// What comes from outside: nothing.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Request {}

impl Hash for Request {
    fn hash<H: Hasher>(&self, _: &mut H) {
        match *self {}
    }
}

/// Alarms.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Timer {
    /// The engine has read what it needs to begin.
    Open,
    /// A worker begins with its next operation.
    Next(u32),
    /// What was to be read under that number is here.
    Fetched(u32),
    /// Writes are safe on the disk.
    Landed,
}

tagged!(Timer { 0 Open, 1 Next(a), 2 Fetched(a), 3 Landed });

/// Trace annotations of an engine and its workers.
#[derive(Clone, Debug)]
pub enum Note {
    /// The engine is open.
    Opened(Rc<Opened>),
    /// An operation has ended.
    Did(Rc<Did>),
    /// Something goes on behind the operations; levels are too large by so many bytes then.
    Works(Work, u64),
    /// The reader has opened a snapshot at that timestamp, or closed it.
    Snapshot(Option<Timestamp>),
}

tagged!(Note { 0 Opened(a), 1 Did(a), 2 Works(a, b), 3 Snapshot(a) });

/// What an engine found when it was opened.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Opened {
    /// It had run before.
    pub again: bool,
    /// So many bytes were read for it.
    pub read: u64,
    /// What is on the disk: the newest entry of each key.
    pub found: Rc<[Entry]>,
}

/// An operation that has ended.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Did {
    /// Which worker did it.
    pub worker: u32,
    /// The key that it is about, or begins with.
    pub key: Key,
    /// How long it took.
    pub took: Span,
    /// What it came to.
    pub answer: Answer,
    /// Blocks that it looked into.
    pub cost: Cost,
    /// Bytes that went to the disk since the last such note.
    pub wrote: u64,
    /// Bytes that came from the disk since the last such note.
    pub read: u64,
    /// Bytes that the files take.
    pub files: u64,
    /// What versions have to do with it.
    pub versions: Versions,
}

/// What versions have to do with an operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Versions {
    /// How many the engine holds, if it keeps any.
    pub kept: Option<u64>,
    /// If it scanned the open snapshot: how many keys it asked for.
    pub of_snapshot: Option<u32>,
}

/// It follows from the operations, which are in the digest of a trace.
impl Hash for Versions {
    fn hash<H: Hasher>(&self, _: &mut H) {}
}
