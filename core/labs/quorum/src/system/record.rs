//! The data that a replica stores for a key, and the rules for comparing and expiring it.
//!
//! Nodes, clients and the checker all share these types. The [crate documentation](crate) defines
//! the terms.

use crate::system::replication::{Actor, Siblings, VersionVector};
use alloc::rc::Rc;
use shardlab_base::hash::StableHasher;
use shardlab_base::{Duration, Time};
use shardlab_storage::{Item, Key, Keyed, Value, Version};

/// One version of a key.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Cell {
    /// The writer's wall-clock time and node ID (see `VERSION_NODE_BITS`); unchanged by retries.
    pub version: Version,
    /// A value or a tombstone.
    pub value: Value,
}

/// A key's sibling values and causal context.
pub type Cells = Siblings<Cell>;

/// A key with its values, shared by messages, memory and disk.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Record {
    pub key: Key,
    pub cells: Rc<Cells>,
}

impl Keyed for Record {
    fn key(&self) -> &Key {
        &self.key
    }
}

/// The writer ID of records loaded before the run starts.
pub const PRELOAD_ACTOR: Actor = Actor(0);

/// A version is a timestamp in microseconds, followed by this many bits of the writer's node ID.
pub(crate) const VERSION_NODE_BITS: u32 = 8;

/// Size of a version and a dot (the writer ID and counter that identify a write).
pub(crate) const CELL_OVERHEAD_BYTES: u64 = 24;
/// Size of one causal context entry.
pub(crate) const CONTEXT_ENTRY_BYTES: u64 = 16;

/// The simulated size of `cells` on the wire or on disk.
#[must_use]
pub fn cells_bytes(cells: &Cells) -> u64 {
    let values = cells.iter().map(|cell| CELL_OVERHEAD_BYTES + cell.value.bytes());
    values.sum::<u64>() + CONTEXT_ENTRY_BYTES * cells.context().dots().len() as u64
}

/// The sibling with the greatest version; dots break ties.
#[must_use]
pub fn newest(cells: &Cells) -> Option<&Cell> {
    let newest =
        cells.values().iter().max_by_key(|sibling| (sibling.value.version, sibling.dot))?;
    Some(&newest.value)
}

/// Last write wins: keeps the value of the greatest version.
pub fn resolve_lww(cells: &mut Cells) {
    cells.resolve_lww(|cell| cell.version);
}

/// Hashes both the values and the causal context.
#[must_use]
pub fn digest(cells: &Cells) -> u64 {
    StableHasher::of(cells)
}

/// Whether every sibling is a tombstone, which is also true if there are none.
#[must_use]
pub fn is_tombstone(cells: &Cells) -> bool {
    cells.iter().all(|cell| cell.value == Value::Tombstone)
}

impl Record {
    /// The record of a key that the scenario loads before the run starts.
    #[must_use]
    pub fn preloaded(item: Item) -> Self {
        let mut cells = Cells::default();
        let cell = Cell { version: item.version, value: item.value };
        cells.write(&VersionVector::default(), PRELOAD_ACTOR, cell);
        Self { key: item.key, cells: Rc::new(cells) }
    }

    #[must_use]
    pub fn bytes(&self) -> u64 {
        self.key.text().len() as u64 + cells_bytes(&self.cells)
    }

    /// Whether every sibling is a tombstone older than `grace`.
    #[must_use]
    pub fn is_expired_tombstone(&self, grace: Duration, wall_time: Time) -> bool {
        let is_expired =
            |version: Version| wall_time.since(Time(version.0 >> VERSION_NODE_BITS)) > grace;
        is_tombstone(&self.cells) && self.cells.iter().all(|cell| is_expired(cell.version))
    }

    /// The newest sibling alone, for the parts of the runtime that know one version per key.
    #[must_use]
    pub fn newest_item(&self) -> Option<Item> {
        let cell = newest(&self.cells)?;
        Some(Item { key: self.key.clone(), version: cell.version, value: cell.value.clone() })
    }
}
