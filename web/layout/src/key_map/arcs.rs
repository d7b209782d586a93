//! The fate of the keys on each arc of a ring: where their second copies are, and whether they are lost.
//!
//! Both come from the keys themselves rather than from a rule, so they hold for any replication
//! strategy. An arc without keys therefore has neither.

use std::collections::BTreeMap;
use std::f64::consts::TAU;

use shardlab_base::NodeId;
use shardlab_placement_view::{PlacedKey, RingToken};

use crate::point::ring_angle;

/// The arc that leads up to one token. Its angles are clockwise, and `start` may be negative.
pub(super) struct OccupiedArc {
    pub start: f64,
    pub end: f64,
    pub second_owner: Option<NodeId>,
    /// Whether every key on the arc is lost.
    pub is_lost: bool,
}

/// The arcs that contain at least one of `keys`. The tokens must be sorted by position.
pub(super) fn occupied(tokens: &[RingToken], keys: &[PlacedKey]) -> Vec<OccupiedArc> {
    let Some(last) = tokens.last() else { return Vec::new() };
    let mut arcs_by_token: BTreeMap<usize, OccupiedArc> = BTreeMap::new();
    for key in keys {
        let index = tokens.partition_point(|token| token.position < key.position) % tokens.len();
        let arc = arcs_by_token.entry(index).or_insert_with(|| OccupiedArc {
            start: match index {
                0 => ring_angle(last.position) - TAU,
                _ => ring_angle(tokens[index - 1].position),
            },
            end: ring_angle(tokens[index].position),
            second_owner: key.owners.get(1).copied(),
            is_lost: true,
        });
        arc.is_lost &= key.is_lost;
    }
    arcs_by_token.into_values().collect()
}
