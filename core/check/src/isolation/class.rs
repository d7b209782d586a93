//! Classification of dependency cycles (Adya, 1999), with Elle's names.
//!
//! - G0: only `ww` edges.
//! - G1c: `ww` and `wr` edges.
//! - G-single: exactly one `rw`.
//! - G-nonadjacent: several `rw`, no two adjacent.
//! - G2: any number of `rw`.
//! - G-cursor: one `rw`, otherwise `ww`, all on one key.
//! - G-monotonic: one `rw`; a statement misses a write that an earlier statement depends on.
//! - G-MSR: the same within one statement, which therefore did not read a snapshot.
//!
//! The suffix `-item` marks cycles without predicate edges; `-process` and `-realtime` mark those
//! that need session or real-time order.
//!
//! Adya's G-monotonic also counts overwritten versions as observed. We count only reads, because a
//! history does not record when a buffered write was installed.

use super::graph::{Kind, Kinds};

pub(super) struct Class {
    /// Anomaly names: with data edges only, with session order, with real-time order.
    pub(super) names: [&'static str; 3],
    /// Kind of the required first edge.
    pub(super) first: Kind,
    /// Kinds allowed for the remaining edges.
    pub(super) others: Kinds,
    pub(super) form: Form,
}

/// Arrangement of a cycle's anti-dependencies (`rw`), including predicate ones.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Form {
    /// At most one `rw`.
    Any,
    /// Several `rw`, no two adjacent.
    Apart,
    /// Two adjacent `rw`.
    Joined,
    /// A predicate `rw` directly follows the first `rw`.
    Sought,
    /// One `rw`, and all edges are on its key.
    OneKey,
    /// One `rw`, and the cycle closes at an earlier read of the same transaction.
    EarlierRead,
    /// One `rw`, and the cycle closes at the same statement.
    SameRead,
}

impl Form {
    pub(super) fn is_special(self) -> bool {
        matches!(self, Self::OneKey | Self::EarlierRead | Self::SameRead)
    }
}

const PLAIN: Kinds = Kinds::WW.and(Kinds::WR);
/// All edges except session and real-time order.
pub(super) const ANTI: Kinds = PLAIN.and(Kinds::RW).and(Kinds::SEARCH);

pub(super) const CLASSES: [Class; 14] = [
    Class {
        names: ["G0", "G0-process", "G0-realtime"],
        first: Kind::Ww,
        others: Kinds::WW,
        form: Form::Any,
    },
    Class {
        names: ["G1c", "G1c-process", "G1c-realtime"],
        first: Kind::Wr,
        others: PLAIN,
        form: Form::Any,
    },
    Class {
        names: ["G-single-item", "G-single-item-process", "G-single-item-realtime"],
        first: Kind::Rw,
        others: PLAIN,
        form: Form::Any,
    },
    Class {
        names: ["G-nonadjacent-item", "G-nonadjacent-item-process", "G-nonadjacent-item-realtime"],
        first: Kind::Rw,
        others: PLAIN.and(Kinds::RW),
        form: Form::Apart,
    },
    Class {
        names: ["G2-item", "G2-item-process", "G2-item-realtime"],
        first: Kind::Rw,
        others: PLAIN.and(Kinds::RW),
        form: Form::Joined,
    },
    Class { names: ["G-single", "", ""], first: Kind::Search, others: PLAIN, form: Form::Any },
    Class {
        names: ["G-nonadjacent", "", ""],
        first: Kind::Search,
        others: ANTI,
        form: Form::Apart,
    },
    Class { names: ["G2", "", ""], first: Kind::Search, others: ANTI, form: Form::Joined },
    // The predicate edge may be the second of the adjacent pair.
    Class { names: ["G2", "", ""], first: Kind::Rw, others: ANTI, form: Form::Sought },
    Class { names: ["G-cursor", "", ""], first: Kind::Rw, others: Kinds::WW, form: Form::OneKey },
    Class {
        names: ["G-monotonic", "", ""],
        first: Kind::Rw,
        others: PLAIN,
        form: Form::EarlierRead,
    },
    Class {
        names: ["G-monotonic", "", ""],
        first: Kind::Search,
        others: PLAIN,
        form: Form::EarlierRead,
    },
    Class { names: ["G-MSR", "", ""], first: Kind::Rw, others: PLAIN, form: Form::SameRead },
    Class { names: ["G-MSR", "", ""], first: Kind::Search, others: PLAIN, form: Form::SameRead },
];
