//! The classes of dependency cycles (Adya, 1999), with Elle's names.
//!
//! Weaker isolation levels tolerate some cycles, so the checker must know which kinds a history
//! has. Adya distinguishes them mainly by their anti-dependencies. For example, write skew is a
//! cycle of two adjacent `rw` edges, which snapshot isolation allows, whereas read skew has one
//! `rw` and one `wr` edge, which it forbids. This module describes each class as data, and `cycle`
//! searches for them. The parent module defines the kinds of edge.
//!
//! - G0 has only `ww` edges.
//! - G1c has `ww` and `wr` edges.
//! - G-single has exactly one `rw`.
//! - G-nonadjacent has several `rw`, but no two in a row.
//! - G2 has two `rw` in a row. Adya's G2 also covers the previous two classes.
//! - G-cursor is a G-single whose other edges are `ww`, all on one key.
//! - G-monotonic is a G-single in which a statement misses a write that an earlier statement of its
//!   transaction depends on.
//! - G-MSR (monotonic snapshot read) is the same within one statement, which therefore did not read
//!   a snapshot.
//!
//! The suffix `-item` marks cycles without predicate edges. The suffixes `-process` and `-realtime`
//! mark those that need session or real-time order.
//!
//! Adya's G-monotonic also counts overwritten versions as observed. We count only reads, because a
//! history does not record when a buffered write was installed.

use super::graph::{EdgeKind, EdgeKinds};

/// The order that a search respects in addition to the data edges, from weakest to strongest.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum ExtraOrder {
    None,
    Session,
    /// Subsumes session order.
    RealTime,
}

impl ExtraOrder {
    pub(super) const ALL: [Self; 3] = [Self::None, Self::Session, Self::RealTime];

    pub(super) fn edges(self) -> EdgeKinds {
        match self {
            Self::None => EdgeKinds::NONE,
            Self::Session => EdgeKinds::PROCESS,
            Self::RealTime => EdgeKinds::REALTIME,
        }
    }
}

/// The names of a class's anomalies, which also tell which variants are searched for.
#[derive(Clone, Copy)]
enum Names {
    /// Only cycles of data edges are searched for.
    DataOnly(&'static str),
    /// A name for each order, in the sequence of `ExtraOrder::ALL`.
    ByOrder([&'static str; 3]),
}

/// A pattern of edges that makes a cycle an anomaly of a certain name.
pub(super) struct CycleClass {
    names: Names,
    /// Kind of the required first edge.
    pub(super) first_edge: EdgeKind,
    /// Kinds allowed for the remaining edges.
    pub(super) other_edges: EdgeKinds,
    pub(super) shape: CycleShape,
}

impl CycleClass {
    /// The anomaly's name if its cycle needs `order`, or `None` if that variant is not searched
    /// for.
    pub(super) fn name(&self, order: ExtraOrder) -> Option<&'static str> {
        match self.names {
            Names::DataOnly(name) => (order == ExtraOrder::None).then_some(name),
            Names::ByOrder(names) => Some(names[order as usize]),
        }
    }

    pub(super) fn needs_predicate_edge(&self) -> bool {
        self.first_edge == EdgeKind::PredicateRw || self.shape == CycleShape::AdjacentPredicate
    }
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
    /// Whether every cycle of this shape is also a G-single.
    pub(super) fn refines_g_single(self) -> bool {
        matches!(self, Self::SingleKey | Self::EarlierRead | Self::SameRead)
    }
}

const WW_WR: EdgeKinds = EdgeKinds::WW.union(EdgeKinds::WR);
/// All edges except session and real-time order.
pub(super) const DATA_EDGES: EdgeKinds = WW_WR.union(EdgeKinds::RW).union(EdgeKinds::PREDICATE_RW);

/// The classes in the order of the search. Special cases and the catch-all come after the classes
/// whose results decide whether they are searched for.
pub(super) const CLASSES: [CycleClass; 15] = [
    CycleClass {
        names: Names::ByOrder(["G0", "G0-process", "G0-realtime"]),
        first_edge: EdgeKind::Ww,
        other_edges: EdgeKinds::WW,
        shape: CycleShape::Any,
    },
    CycleClass {
        names: Names::ByOrder(["G1c", "G1c-process", "G1c-realtime"]),
        first_edge: EdgeKind::Wr,
        other_edges: WW_WR,
        shape: CycleShape::Any,
    },
    CycleClass {
        names: Names::ByOrder(["G-single-item", "G-single-item-process", "G-single-item-realtime"]),
        first_edge: EdgeKind::Rw,
        other_edges: WW_WR,
        shape: CycleShape::Any,
    },
    CycleClass {
        names: Names::ByOrder([
            "G-nonadjacent-item",
            "G-nonadjacent-item-process",
            "G-nonadjacent-item-realtime",
        ]),
        first_edge: EdgeKind::Rw,
        other_edges: WW_WR.union(EdgeKinds::RW),
        shape: CycleShape::NonAdjacent,
    },
    CycleClass {
        names: Names::ByOrder(["G2-item", "G2-item-process", "G2-item-realtime"]),
        first_edge: EdgeKind::Rw,
        other_edges: WW_WR.union(EdgeKinds::RW),
        shape: CycleShape::Adjacent,
    },
    CycleClass {
        names: Names::ByOrder(["G-single", "G-single-process", "G-single-realtime"]),
        first_edge: EdgeKind::PredicateRw,
        other_edges: WW_WR,
        shape: CycleShape::Any,
    },
    CycleClass {
        names: Names::ByOrder(["G-nonadjacent", "G-nonadjacent-process", "G-nonadjacent-realtime"]),
        first_edge: EdgeKind::PredicateRw,
        other_edges: DATA_EDGES,
        shape: CycleShape::NonAdjacent,
    },
    CycleClass {
        names: Names::DataOnly("G2"),
        first_edge: EdgeKind::PredicateRw,
        other_edges: DATA_EDGES,
        shape: CycleShape::Adjacent,
    },
    // The predicate edge may be the second of the adjacent pair.
    CycleClass {
        names: Names::DataOnly("G2"),
        first_edge: EdgeKind::Rw,
        other_edges: DATA_EDGES,
        shape: CycleShape::AdjacentPredicate,
    },
    CycleClass {
        names: Names::ByOrder(["G2", "G2-process", "G2-realtime"]),
        first_edge: EdgeKind::PredicateRw,
        other_edges: DATA_EDGES,
        shape: CycleShape::Remaining,
    },
    CycleClass {
        names: Names::DataOnly("G-cursor"),
        first_edge: EdgeKind::Rw,
        other_edges: EdgeKinds::WW,
        shape: CycleShape::SingleKey,
    },
    CycleClass {
        names: Names::DataOnly("G-monotonic"),
        first_edge: EdgeKind::Rw,
        other_edges: WW_WR,
        shape: CycleShape::EarlierRead,
    },
    CycleClass {
        names: Names::DataOnly("G-monotonic"),
        first_edge: EdgeKind::PredicateRw,
        other_edges: WW_WR,
        shape: CycleShape::EarlierRead,
    },
    CycleClass {
        names: Names::DataOnly("G-MSR"),
        first_edge: EdgeKind::Rw,
        other_edges: WW_WR,
        shape: CycleShape::SameRead,
    },
    CycleClass {
        names: Names::DataOnly("G-MSR"),
        first_edge: EdgeKind::PredicateRw,
        other_edges: WW_WR,
        shape: CycleShape::SameRead,
    },
];
