//! What is known of one key, and of its copies.

use shardlab_base::{NodeId, Time};
use shardlab_storage::{Item, Key, Keyed, Version};
use smallvec::SmallVec;

/// What is known of one key.
#[derive(Clone, Debug)]
pub(super) struct Entry {
    pub(super) key: Key,
    pub(super) acknowledged: Version,
    pub(super) gone: bool,
    /// When the last of its writes began that are acknowledged.
    pub(super) began: Time,
    /// The change of the map that moved it last, counted from one.
    pub(super) moved: u32,
    pub(super) copies: SmallVec<[Held; 3]>,
}

/// One node's copy of a key: its newest version there, and how many bytes that takes.
#[derive(Clone, Copy, Debug)]
pub(super) struct Held {
    pub(super) version: Version,
    pub(super) node: NodeId,
    pub(super) bytes: u32,
}

impl Held {
    pub(super) fn new(node: NodeId, item: &Item) -> Self {
        let bytes = item.bytes().min(u64::from(u32::MAX)) as u32;
        Self { version: item.version, node, bytes }
    }
}

impl Entry {
    /// Something is acknowledged of the key, and it has a value.
    pub(super) fn counts(&self) -> bool {
        self.acknowledged > Version(0) && !self.gone
    }
}

impl Keyed for Entry {
    fn key(&self) -> &Key {
        &self.key
    }
}

/// How a key stands.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Stand {
    pub(super) counts: bool,
    pub(super) lost: bool,
    pub(super) unavailable: bool,
}
