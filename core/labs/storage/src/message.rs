//! Timers and trace events of a storage engine, which receives no messages or requests.

use alloc::rc::Rc;
use core::hash::{Hash, Hasher};
use shardlab_base::Form;
use shardlab_base::Span;
use shardlab_base::hash::tagged;
use shardlab_storage::disk::{Answer, Cost, Entry, Key, Work};
use shardlab_storage::mvcc::Timestamp;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Message {}

impl Hash for Message {
    fn hash<H: Hasher>(&self, _: &mut H) {
        match *self {}
    }
}

impl Message {
    #[must_use]
    pub fn kind(&self) -> &'static str {
        match *self {}
    }

    #[must_use]
    pub fn form(&self) -> Form {
        match *self {}
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Request {}

impl Hash for Request {
    fn hash<H: Hasher>(&self, _: &mut H) {
        match *self {}
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Timer {
    /// The startup reads have finished.
    Open,
    /// Carries the worker index.
    Next(u32),
    /// Carries the read ID.
    Fetched(u32),
    Landed,
}

tagged!(Timer { 0 Open, 1 Next(a), 2 Fetched(a), 3 Landed });

#[derive(Clone, Debug)]
pub enum Note {
    Opened(Rc<Opened>),
    Did(Rc<Did>),
    /// Background work, with the compaction debt in bytes.
    Works(Work, u64),
    /// A snapshot was opened at this timestamp, or released (`None`).
    Snapshot(Option<Timestamp>),
}

tagged!(Note { 0 Opened(a), 1 Did(a), 2 Works(a, b), 3 Snapshot(a) });

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Opened {
    pub again: bool,
    pub read: u64,
    /// The newest recovered entry of each key.
    pub found: Rc<[Entry]>,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Did {
    pub worker: u32,
    /// For a scan, the start key.
    pub key: Key,
    pub took: Span,
    pub answer: Answer,
    pub cost: Cost,
    /// All disk writes since the previous completed operation.
    pub wrote: u64,
    /// All disk reads since the previous completed operation.
    pub read: u64,
    pub files: u64,
    pub versions: Versions,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Versions {
    /// `None` without MVCC.
    pub kept: Option<u64>,
    /// Set only for scans of the open snapshot.
    pub of_snapshot: Option<u32>,
}

/// Excluded from the trace hash, because the operations determine it.
impl Hash for Versions {
    fn hash<H: Hasher>(&self, _: &mut H) {}
}
