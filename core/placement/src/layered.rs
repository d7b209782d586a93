//! Composite partitioning, such as by region, then month, then hash.
//!
//! A key's colon-separated parts are its columns. Each level partitions one column by list, range
//! or hash.

use super::list::part;
use super::table::Table;
use super::{Owners, Place, Placement, Spot};
use alloc::collections::BTreeSet;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::NodeId;
use shardlab_base::hash::Family;
use shardlab_base::hash::tagged;

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Cut {
    /// One partition per value, plus a default partition.
    Values(Rc<[Rc<str>]>),
    /// Range partitions with these lower bounds, plus one below the first.
    From(Rc<[Rc<str>]>),
    /// Number of hash partitions.
    Hash(u32),
}

tagged!(Cut {
    0 Values(a),
    1 From(a),
    2 Hash(a),
});

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Level {
    pub column: Rc<str>,
    /// Zero-based key part; `None` uses the whole key.
    pub part: Option<u32>,
    pub cut: Cut,
}

impl Level {
    /// Number of partitions; at least 1.
    #[must_use]
    pub fn len(&self) -> u32 {
        match &self.cut {
            Cut::Values(values) | Cut::From(values) => values.len() as u32 + 1,
            Cut::Hash(count) => (*count).max(1),
        }
    }

    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Which of its partitions a value belongs to.
    #[must_use]
    pub fn find(&self, value: &[u8]) -> u32 {
        match &self.cut {
            Cut::Values(values) => {
                let at = values.iter().position(|known| known.as_bytes() == value);
                at.unwrap_or(values.len()) as u32
            }
            Cut::From(values) => values.partition_point(|from| from.as_bytes() <= value) as u32,
            Cut::Hash(count) => (Family::Xxh3.of(value) % u64::from((*count).max(1))) as u32,
        }
    }

    fn value<'k>(&self, key: &'k [u8]) -> &'k [u8] {
        self.part.map_or(key, |number| part(key, number as usize))
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Layered {
    levels: Rc<[Level]>,
    table: Table,
}

pub const PARTITIONS_MAX: u32 = 65_536;

impl Layered {
    #[must_use]
    pub fn new(levels: &Rc<[Level]>) -> Self {
        let count = levels.iter().fold(1_u32, |count, level| count.saturating_mul(level.len()));
        Self { levels: levels.clone(), table: Table::new(count.min(PARTITIONS_MAX)) }
    }

    /// The levels, the outermost first.
    #[must_use]
    pub fn levels(&self) -> &[Level] {
        &self.levels
    }

    #[must_use]
    pub fn pieces(&self) -> &[NodeId] {
        self.table.pieces()
    }

    #[must_use]
    pub fn partition(&self, key: &[u8]) -> usize {
        let mut number = 0_usize;
        for level in &*self.levels {
            number = number * level.len() as usize + level.find(level.value(key)) as usize;
        }
        number % self.table.pieces().len()
    }

    /// Counts the nodes that a key range can touch. A level is pruned if its column is in the
    /// bounds' common prefix.
    #[must_use]
    pub fn between(&self, from: &[u8], to: &[u8]) -> usize {
        let alike = from.split(|byte| *byte == b':').zip(to.split(|byte| *byte == b':'));
        let alike = alike.take_while(|(from, to)| from == to).count();
        let known = |level: &Level| {
            let part = level.part.filter(|part| (*part as usize) < alike)?;
            Some(level.find(super::list::part(from, part as usize)) as usize)
        };
        let known: Vec<Option<usize>> = self.levels.iter().map(known).collect();
        let can = |partition: &usize| {
            let mut number = *partition;
            self.levels.iter().zip(&known).rev().all(|(level, known)| {
                let at = number % level.len() as usize;
                number /= level.len() as usize;
                known.is_none_or(|known| known == at)
            })
        };
        let pieces = self.table.pieces();
        let nodes = (0..pieces.len()).filter(can).map(|at| pieces[at]);
        nodes.collect::<BTreeSet<NodeId>>().len()
    }

    pub fn give(&mut self, partition: usize, node: NodeId) {
        self.table.give(partition, node);
    }
}

impl Placement for Layered {
    fn owners(&self, spot: Spot<'_>, count: usize) -> Owners {
        self.table.owners(self.partition(spot.key), count)
    }

    fn owner(&self, spot: Spot<'_>) -> Option<NodeId> {
        self.table.node(self.partition(spot.key))
    }

    fn reads_keys(&self) -> bool {
        true
    }

    fn share(&self, node: NodeId) -> u32 {
        self.table.share(node)
    }

    fn bytes(&self) -> u64 {
        let names = self.levels.iter().map(|level| match &level.cut {
            Cut::Values(values) | Cut::From(values) => values.iter().map(|v| v.len() as u64).sum(),
            Cut::Hash(_) => 4,
        });
        self.table.bytes() + names.sum::<u64>()
    }

    fn join(&mut self, place: &Place<'_>) {
        self.table.join(place.node, place.weight);
    }

    fn leave(&mut self, node: NodeId) {
        self.table.leave(node);
    }
}
