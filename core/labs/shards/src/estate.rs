//! What a controller knows of machines when it places replicas: in which region and rack each stands, and which are to be empty.

use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::vec::Vec;
use core::hash::{Hash, Hasher};
use serde::{Deserialize, Serialize};
use shardlab_base::NodeId;

/// The region and the rack of machines. One that is not here stands with all others of that kind.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Zones(pub Rc<BTreeMap<NodeId, (u16, u16)>>);

/// What is not stated counts nothing in a trace.
impl Hash for Zones {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.0.iter().for_each(|it| it.hash(state));
    }
}

impl Zones {
    /// How many of some machines stand in the region of another one, and how many of these in its rack.
    fn near(&self, machine: NodeId, others: impl Iterator<Item = NodeId>) -> (usize, usize) {
        let zone = |machine| self.0.get(&machine).copied().unwrap_or_default();
        let own = zone(machine);
        let near = others.map(zone).filter(|it| it.0 == own.0);
        near.fold((0, 0), |(region, rack), it| (region + 1, rack + usize::from(it == own)))
    }

    /// How near a replica would be to the others of its group if it went from one machine to another: the less, the better.
    #[must_use]
    pub fn crowd(&self, group: &[NodeId], from: NodeId, to: NodeId) -> (usize, usize) {
        self.near(to, group.iter().copied().filter(|it| *it != from))
    }

    /// So many machines for a group: its home first, and then as far apart as can be, and with the fewest replicas.
    #[must_use]
    pub fn choose(
        &self,
        count: usize,
        machines: &[NodeId],
        home: Option<NodeId>,
        replicas: &dyn Fn(NodeId) -> usize,
    ) -> Vec<NodeId> {
        let mut chosen: Vec<NodeId> = Vec::new();
        for _ in 0..count {
            let rank = |it: &NodeId| {
                (home != Some(*it), self.near(*it, chosen.iter().copied()), replicas(*it), *it)
            };
            let next = machines.iter().copied().filter(|it| !chosen.contains(it)).min_by_key(rank);
            chosen.extend(next);
        }
        chosen
    }
}

/// Both.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Estate {
    /// Where machines stand.
    pub zones: Zones,
    /// Machines that are to have no replicas.
    pub drained: Rc<[NodeId]>,
}

impl Hash for Estate {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.zones.hash(state);
        self.drained.iter().for_each(|it| it.hash(state));
    }
}

impl Estate {
    /// True if a machine is to have no replicas.
    #[must_use]
    pub fn is_drained(&self, machine: NodeId) -> bool {
        self.drained.contains(&machine)
    }

    /// How many bytes it takes.
    #[must_use]
    pub fn bytes(&self) -> u64 {
        8 * self.zones.0.len() as u64 + 4 * self.drained.len() as u64
    }
}
