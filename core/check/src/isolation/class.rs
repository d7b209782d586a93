//! Classification of dependency cycles (Adya, 1999), with Elle's names.
//!
//! An edge is a write dependency (`ww`), a read dependency (`wr`) or an anti-dependency (`rw`).
//!
//! - G0: only `ww` edges.
//! - G1c: `ww` and `wr` edges.
//! - G-single: exactly one `rw`.
//! - G-nonadjacent: several `rw`, no two adjacent.
//! - G2: several `rw`, two of them adjacent. Adya's G2 also covers the previous two classes.
//! - G-cursor: one `rw`, otherwise `ww`, all on one key.
//! - G-monotonic: one `rw`; a statement misses a write that an earlier statement depends on.
//! - G-MSR (monotonic snapshot read): the same within one statement, which therefore did not read
//!   a snapshot.
//!
//! The suffix `-item` marks cycles without predicate edges; `-process` and `-realtime` mark those
//! that need session or real-time order.
//! A predicate edge is an `rw` from a predicate read to a write that changes what it matches.
//!
//! Adya's G-monotonic also counts overwritten versions as observed. We count only reads, because a
//! history does not record when a buffered write was installed.

use super::graph::{EdgeKind, EdgeKinds};

pub(super) struct CycleClass {
    /// Anomaly names: with data edges only, with session order, with real-time order.
    /// An empty name means that the variant is not searched for.
    pub(super) names: [&'static str; 3],
    /// Kind of the required first edge.
    pub(super) first_edge: EdgeKind,
    /// Kinds allowed for the remaining edges.
    pub(super) other_edges: EdgeKinds,
    pub(super) shape: CycleShape,
}

/// Arrangement of a cycle's anti-dependencies (`rw`), including predicate ones.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum CycleShape {
    /// No constraint beyond the class's edge kinds, which allow at most one `rw`.
    Any,
    /// Several `rw`, no two adjacent.
    NonAdjacent,
    /// Two adjacent `rw`.
    Adjacent,
    /// A predicate `rw` directly follows the first `rw`.
    AdjacentPredicate,
    /// Any cycle through a predicate `rw`. This shape catches those that no other class describes,
    /// such as two adjacent item `rw` with a predicate `rw` elsewhere.
    Remaining,
    /// One `rw`, and all edges are on its key.
    SingleKey,
    /// One `rw`. The transaction that missed a write had, in an earlier statement, observed a
    /// write that depends on the missed one.
    EarlierRead,
    /// Like `EarlierRead`, but a single statement both observes and misses.
    SameRead,
}

impl CycleShape {
    pub(super) fn refines_g_single(self) -> bool {
        matches!(self, Self::SingleKey | Self::EarlierRead | Self::SameRead)
    }
}

const WW_WR: EdgeKinds = EdgeKinds::WW.union(EdgeKinds::WR);
/// All edges except session and real-time order.
pub(super) const DATA_EDGES: EdgeKinds = WW_WR.union(EdgeKinds::RW).union(EdgeKinds::PREDICATE_RW);

pub(super) const CLASSES: [CycleClass; 15] = [
    CycleClass {
        names: ["G0", "G0-process", "G0-realtime"],
        first_edge: EdgeKind::Ww,
        other_edges: EdgeKinds::WW,
        shape: CycleShape::Any,
    },
    CycleClass {
        names: ["G1c", "G1c-process", "G1c-realtime"],
        first_edge: EdgeKind::Wr,
        other_edges: WW_WR,
        shape: CycleShape::Any,
    },
    CycleClass {
        names: ["G-single-item", "G-single-item-process", "G-single-item-realtime"],
        first_edge: EdgeKind::Rw,
        other_edges: WW_WR,
        shape: CycleShape::Any,
    },
    CycleClass {
        names: ["G-nonadjacent-item", "G-nonadjacent-item-process", "G-nonadjacent-item-realtime"],
        first_edge: EdgeKind::Rw,
        other_edges: WW_WR.union(EdgeKinds::RW),
        shape: CycleShape::NonAdjacent,
    },
    CycleClass {
        names: ["G2-item", "G2-item-process", "G2-item-realtime"],
        first_edge: EdgeKind::Rw,
        other_edges: WW_WR.union(EdgeKinds::RW),
        shape: CycleShape::Adjacent,
    },
    CycleClass {
        names: ["G-single", "G-single-process", "G-single-realtime"],
        first_edge: EdgeKind::PredicateRw,
        other_edges: WW_WR,
        shape: CycleShape::Any,
    },
    CycleClass {
        names: ["G-nonadjacent", "G-nonadjacent-process", "G-nonadjacent-realtime"],
        first_edge: EdgeKind::PredicateRw,
        other_edges: DATA_EDGES,
        shape: CycleShape::NonAdjacent,
    },
    CycleClass {
        names: ["G2", "", ""],
        first_edge: EdgeKind::PredicateRw,
        other_edges: DATA_EDGES,
        shape: CycleShape::Adjacent,
    },
    // The predicate edge may be the second of the adjacent pair.
    CycleClass {
        names: ["G2", "", ""],
        first_edge: EdgeKind::Rw,
        other_edges: DATA_EDGES,
        shape: CycleShape::AdjacentPredicate,
    },
    CycleClass {
        names: ["G2", "G2-process", "G2-realtime"],
        first_edge: EdgeKind::PredicateRw,
        other_edges: DATA_EDGES,
        shape: CycleShape::Remaining,
    },
    CycleClass {
        names: ["G-cursor", "", ""],
        first_edge: EdgeKind::Rw,
        other_edges: EdgeKinds::WW,
        shape: CycleShape::SingleKey,
    },
    CycleClass {
        names: ["G-monotonic", "", ""],
        first_edge: EdgeKind::Rw,
        other_edges: WW_WR,
        shape: CycleShape::EarlierRead,
    },
    CycleClass {
        names: ["G-monotonic", "", ""],
        first_edge: EdgeKind::PredicateRw,
        other_edges: WW_WR,
        shape: CycleShape::EarlierRead,
    },
    CycleClass {
        names: ["G-MSR", "", ""],
        first_edge: EdgeKind::Rw,
        other_edges: WW_WR,
        shape: CycleShape::SameRead,
    },
    CycleClass {
        names: ["G-MSR", "", ""],
        first_edge: EdgeKind::PredicateRw,
        other_edges: WW_WR,
        shape: CycleShape::SameRead,
    },
];
