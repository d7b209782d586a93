//! Hash rings that place keys exactly as libketama and Cassandra do.
//!
//! On an ordinary [`Ring`], a node's points depend only on its own name and weight. In these
//! systems they also depend on the other nodes:
//!
//! - libketama, a memcached client, divides about 160 points per server among the servers in
//!   proportion to their weights. Every membership change therefore rebuilds the ring.
//! - A Cassandra node without virtual nodes has one point, its *token*. The initial tokens are
//!   spaced evenly, and a later node's token bisects the widest arc. For example, a fifth node that
//!   joins four takes half of one quarter, and relieves only one of them.

use super::ring::{HashSpace, Point, Ring};
use super::{HashedKey, NodeSpec, OwnedNodeSpec, Owners, Placement};
use alloc::format;
use alloc::vec::Vec;
use shardlab_base::NodeId;
use shardlab_base::hash::md5;

/// The number of MD5 digests of a server of average weight. Each digest yields four points.
const KETAMA_DIGESTS_PER_SERVER: f64 = 40.0;

/// An entry of libketama's server list.
#[derive(Clone, Copy, Debug)]
pub struct KetamaServer<'a> {
    pub address: &'a str,
    /// libketama uses the size of the server's memory.
    pub weight: u64,
}

/// A point on libketama's 32-bit ring.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct KetamaPoint {
    pub position: u32,
    /// An index into the server list.
    pub server: usize,
}

/// The points that libketama gives to `servers`, sorted by position.
#[must_use]
pub fn ketama_points(servers: &[KetamaServer<'_>]) -> Vec<KetamaPoint> {
    let total_weight: u128 = servers.iter().map(|server| u128::from(server.weight)).sum();
    let mut points = Vec::new();
    for (server, KetamaServer { address, weight }) in servers.iter().enumerate() {
        // The conversions to `f32` reproduce libketama's rounding.
        let share = *weight as f32 / total_weight.max(1) as f32;
        let digests = (f64::from(share) * KETAMA_DIGESTS_PER_SERVER * servers.len() as f64) as f32;
        for digest in 0..digests as u32 {
            let bytes = md5(format!("{address}-{digest}").as_bytes());
            for chunk in bytes.as_chunks::<4>().0 {
                let position = u32::from_le_bytes(*chunk);
                points.push(KetamaPoint { position, server });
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
    /// In join order.
    nodes: Vec<OwnedNodeSpec>,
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
        self.nodes = specs.iter().map(OwnedNodeSpec::new).collect();
        let token = |index: usize| (((index as u128) << 64) / specs.len() as u128) as u64;
        let evenly_spaced = specs
            .iter()
            .enumerate()
            .map(|(index, spec)| Point { position: token(index), node: spec.node });
        self.ring = match self.ring.space() {
            HashSpace::Ketama => self.ketama(),
            space => Ring::from_points(space, evenly_spaced.collect()),
        };
    }

    /// Builds libketama's ring, scaling its 32-bit points to 64-bit positions.
    fn ketama(&self) -> Ring {
        let mut servers = Vec::new();
        for member in &self.nodes {
            servers.push(KetamaServer { address: &member.name, weight: u64::from(member.weight) });
        }
        let scale = |point: KetamaPoint| Point {
            position: u64::from(point.position) << 32,
            node: self.nodes[point.server].node,
        };
        let points = ketama_points(&servers).into_iter().map(scale).collect();
        Ring::from_points(HashSpace::Ketama, points)
    }
}

/// The middle of the first widest arc between sorted `points`; 0 if there are none.
fn widest_arc_midpoint(points: &[Point]) -> u64 {
    // A single point's arc is the whole ring, whose length of 2^64 would wrap to 0 below.
    if let [only] = points {
        return only.position.wrapping_add(1 << 63);
    }
    let mut previous = points.last().map_or(0, |last| last.position);
    let (mut widest_arc, mut midpoint) = (0, 0);
    for Point { position, .. } in points {
        let arc = position.wrapping_sub(previous);
        if arc > widest_arc {
            widest_arc = arc;
            midpoint = previous.wrapping_add(arc / 2);
        }
        previous = *position;
    }
    midpoint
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
        let existing = self.nodes.iter_mut().find(|member| member.node == spec.node);
        let is_new = existing.is_none();
        match existing {
            Some(member) => member.weight = spec.weight,
            None => self.nodes.push(OwnedNodeSpec::new(spec)),
        }
        match self.ring.space() {
            HashSpace::Ketama => self.ring = self.ketama(),
            // Tokens ignore weight changes.
            _ if !is_new => {}
            space => {
                let mut points = self.ring.points().to_vec();
                let position = widest_arc_midpoint(self.ring.points());
                points.push(Point { position, node: spec.node });
                self.ring = Ring::from_points(space, points);
            }
        }
    }

    fn leave(&mut self, node: NodeId) {
        self.nodes.retain(|member| member.node != node);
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
        let addresses = ["10.0.1.1:11211", "10.0.1.2:11211", "10.0.1.3:11211"];
        let equal = addresses.map(|address| KetamaServer { address, weight: 600 });
        // 3 servers with 40 digests of 4 points each.
        assert_eq!(ketama_points(&equal).len(), 480);
        assert_eq!(ketama_points(&[]).len(), 0);
        assert_eq!(ketama_points(&[KetamaServer { address: "a", weight: 0 }]).len(), 0);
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
