//! Cycles of dependencies, by the names that they have.
//!
//! | name | a cycle |
//! | --- | --- |
//! | G0 | of `ww` alone |
//! | G1c | of `ww` and `wr` |
//! | G-single | with one `rw` |
//! | G-nonadjacent | with several `rw`, of which no two follow each other |
//! | G2 | with any |
//! | G-cursor | of one `rw` and `ww`, all on one key |
//! | G-monotonic | with one `rw`: a statement missed what an earlier one of its transaction had seen, or what that depends on |
//! | G-MSR | the same within one statement, which therefore read no snapshot |
//!
//! The first five are called `-item` if no search for rows is needed for them. Each may need that a client sees its own transactions in their order (`-process`), or all see all in the order in
//! which they were (`-realtime`). Adya's G-monotonic also counts what a transaction has overwritten as seen; here only reads
//! do, as a history does not tell when a buffered write took its place.

use super::graph::{Kind, Kinds};

/// What a cycle is made of.
pub(super) struct Class {
    /// Its names: by dependencies alone, with the order of each client, with the order of all.
    pub(super) names: [&'static str; 3],
    /// The kind of edge that there must be.
    pub(super) first: Kind,
    /// The kinds of the others.
    pub(super) others: Kinds,
    /// How its `rw` lie, those of searches among them.
    pub(super) form: Form,
}

/// How the `rw` of a cycle lie to each other.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Form {
    /// There is one at most.
    Any,
    /// There are several, and no two follow each other.
    Apart,
    /// Two follow each other.
    Joined,
    /// A search follows the first one.
    Sought,
    /// There is one, and all edges are about its key.
    OneKey,
    /// There is one, and the cycle comes back to an earlier read of its transaction.
    EarlierRead,
    /// There is one, and the cycle comes back to the same statement.
    SameRead,
}

impl Form {
    /// True if such a cycle is a special case of G-single.
    pub(super) fn is_special(self) -> bool {
        matches!(self, Self::OneKey | Self::EarlierRead | Self::SameRead)
    }
}

const PLAIN: Kinds = Kinds::WW.and(Kinds::WR);
/// The same with what somebody has replaced, or let fit.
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
    // The search may be the second of two that follow each other.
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
