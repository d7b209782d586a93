//! Rings compatible with libketama and Cassandra's two partitioners.
//!
//! A node's points (*tokens*, in Cassandra) depend on the other nodes. On a join, libketama's ring
//! is rebuilt, whereas a Cassandra ring gains one token.

use super::ring::{HashSpace, Ring};
use super::{HashedKey, NodeSpec, Owners, Placement};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::NodeId;
use shardlab_base::hash::md5;

/// libketama's points for (address, memory) pairs, where a server's memory size is its weight: on
/// average 40 digests per server, four points per digest. Returns sorted (position, server index)
/// pairs. Shares use `f32` in order to round as libketama does.
#[must_use]
pub fn ketama_points(servers: &[(&str, u64)]) -> Vec<(u32, usize)> {
    let memory: u128 = servers.iter().map(|(_, memory)| u128::from(*memory)).sum();
    let mut points = Vec::new();
    for (server_index, (address, server_memory)) in servers.iter().enumerate() {
        let share = *server_memory as f32 / memory.max(1) as f32;
        let digests = (f64::from(share) * 40.0 * servers.len() as f64) as f32 as u32;
        for digest in 0..digests {
            let bytes = md5(format!("{address}-{digest}").as_bytes());
            for chunk in bytes.chunks_exact(4) {
                points.push((
                    u32::from_le_bytes([chunk[0], chunk[1], chunk[2], chunk[3]]),
                    server_index,
                ));
            }
        }
    }
    points.sort();
    points
}

/// A ring that places nodes as the real system selected by its `HashSpace` does.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PresetRing {
    ring: Ring,
    /// (ID, name, weight) of each node.
    nodes: Vec<(NodeId, String, u32)>,
}

impl PresetRing {
    #[must_use]
    pub fn new(space: HashSpace) -> Self {
        let vnodes = 1;
        Self { ring: Ring::in_space(space, vnodes), nodes: Vec::new() }
    }

    #[must_use]
    pub fn ring(&self) -> &Ring {
        &self.ring
    }

    /// Replaces the membership. Cassandra tokens are spaced evenly.
    pub fn join_all(&mut self, specs: &[NodeSpec<'_>]) {
        self.nodes = specs.iter().map(|spec| (spec.node, spec.name.into(), spec.weight)).collect();
        let count = specs.len().max(1) as u128;
        let evenly_spaced = (0..)
            .zip(specs)
            .map(|(number, spec): (u128, _)| (((number << 64) / count) as u64, spec.node));
        self.ring = match self.ring.space() {
            HashSpace::Ketama => self.ketama(),
            space => Ring::from_points(space, evenly_spaced.collect()),
        };
    }

    /// Builds libketama's ring, scaling its 32-bit points to 64-bit positions.
    fn ketama(&self) -> Ring {
        let servers: Vec<(&str, u64)> = self
            .nodes
            .iter()
            .map(|(_, name, weight)| (name.as_str(), u64::from(*weight)))
            .collect();
        let points = ketama_points(&servers).into_iter();
        let nodes = &self.nodes;
        Ring::from_points(
            HashSpace::Ketama,
            points.map(|(point, server)| (u64::from(point) << 32, nodes[server].0)).collect(),
        )
    }
}

impl Placement for PresetRing {
    fn owners(&self, key: HashedKey<'_>, count: usize) -> Owners {
        self.ring.owners(key, count)
    }

    fn owner(&self, key: HashedKey<'_>) -> Option<NodeId> {
        self.ring.owner(key)
    }

    fn needs_key_bytes(&self) -> bool {
        self.ring.needs_key_bytes()
    }

    fn share_ppm(&self, node: NodeId) -> u32 {
        self.ring.share_ppm(node)
    }

    fn memory_bytes(&self) -> u64 {
        self.ring.memory_bytes()
    }

    fn join(&mut self, spec: &NodeSpec<'_>) {
        let existing = self.nodes.iter_mut().find(|(node, ..)| *node == spec.node);
        let is_new = existing.is_none();
        match existing {
            Some((_, _, weight)) => *weight = spec.weight,
            None => self.nodes.push((spec.node, spec.name.into(), spec.weight)),
        }
        match self.ring.space() {
            HashSpace::Ketama => self.ring = self.ketama(),
            // Tokens ignore weight changes.
            _ if !is_new => {}
            space => {
                // A new token bisects the widest arc.
                let mut points = self.ring.points().to_vec();
                let mut previous = points.last().map_or(0, |(last, _)| *last);
                let (mut widest_arc, mut midpoint) = (0, 0);
                for (point, _) in &points {
                    let arc = point.wrapping_sub(previous);
                    if arc > widest_arc || points.len() == 1 {
                        // A single point's arc is the whole ring, whose length of 2^64 wraps to 0.
                        let half_arc = if points.len() == 1 { 1 << 63 } else { arc / 2 };
                        (widest_arc, midpoint) = (arc, previous.wrapping_add(half_arc));
                    }
                    previous = *point;
                }
                points.push((midpoint, spec.node));
                self.ring = Ring::from_points(space, points);
            }
        }
    }

    fn leave(&mut self, node: NodeId) {
        self.nodes.retain(|(other, ..)| *other != node);
        match self.ring.space() {
            HashSpace::Ketama => self.ring = self.ketama(),
            _ => self.ring.leave(node),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ketama_point_count_matches_libketama() {
        let equal = [("10.0.1.1:11211", 600), ("10.0.1.2:11211", 600), ("10.0.1.3:11211", 600)];
        // 3 servers with 40 digests of 4 points each.
        assert_eq!(ketama_points(&equal).len(), 480);
        assert_eq!(ketama_points(&[]).len(), 0);
        assert_eq!(ketama_points(&[("a", 0)]).len(), 0);
    }

    #[test]
    fn new_token_bisects_widest_arc() {
        let mut ring = PresetRing::new(HashSpace::Cassandra);
        let names = ["n1", "n2", "n3", "n4"];
        let specs: Vec<NodeSpec<'_>> = (0..)
            .zip(names)
            .map(|(number, name)| NodeSpec { node: NodeId(number), name, weight: 100 })
            .collect();
        ring.join_all(&specs);
        assert!((0..4).all(|node| ring.share_ppm(NodeId(node)) == 250_000));
        ring.join(&NodeSpec { node: NodeId(9), name: "n5", weight: 100 });
        assert_eq!(ring.share_ppm(NodeId(9)), 125_000);
        ring.leave(NodeId(9));
        assert!((0..4).all(|node| ring.share_ppm(NodeId(node)) == 250_000));
    }
}
