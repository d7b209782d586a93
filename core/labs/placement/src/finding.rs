//! A change on paper, and what it has made of the keys.

use alloc::rc::Rc;
use alloc::vec::Vec;
use core::hash::{Hash, Hasher};
use shardlab_base::hash::tagged;

/// A change on paper.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Revision {
    /// The first placing.
    Start,
    /// A node comes, with that weight in hundredths.
    Join(Rc<str>, u32),
    /// A node goes.
    Leave(Rc<str>),
    /// A node has another weight.
    Weight(Rc<str>, u32),
    /// A range is cut so that a new one begins at this key.
    Split(Rc<str>),
    /// The range that begins at this key is joined to the one before it.
    Merge(Rc<str>),
    /// What a key belongs to is laid on a node.
    Give(Rc<str>, Rc<str>),
}

tagged!(Revision {
    0 Start,
    1 Join(a, b),
    2 Leave(a),
    3 Weight(a, b),
    4 Split(a),
    5 Merge(a),
    6 Give(a, b),
});

/// What a node would hold.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Holding {
    /// The node.
    pub name: Rc<str>,
    /// Its weight in hundredths.
    pub weight: u32,
    /// Keys on it.
    pub keys: u32,
    /// Its share of all places, in millionths, whatever keys there are.
    pub share: u32,
}

/// What was found after a change.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Finding {
    /// The change.
    pub revision: Revision,
    /// How many keys there are.
    pub keys: u32,
    /// How many of them this change moved.
    pub moved: u32,
    /// How many all changes so far moved.
    pub moved_all: u64,
    /// The share that theory expects to move, of all changes so far, in millionths.
    pub expected_all: u64,
    /// Keys that moved from a node to another, by place in `nodes`; a node that left is behind them.
    pub pairs: Vec<(u32, u32, u32)>,
    /// The nodes.
    pub nodes: Vec<Holding>,
    /// The node that left in this change.
    pub left: Option<Rc<str>>,
    /// How many nodes a range query asks, in the mean, in thousandths.
    pub fan_out: u32,
    /// What a router must remember, in bytes.
    pub bytes: u64,
    /// About how many different keys there are.
    pub distinct: u64,
    /// How often the most frequent key comes, at most.
    pub hottest: u64,
    /// Nodes that took keys over in this change.
    pub heirs: u32,
    /// What a range query asks that is about what stands behind a random prefix, if keys begin with one.
    pub behind: Aside,
}

impl Finding {
    /// How many nodes a range query asks, in the mean, in thousandths. Nobody asks for a range of random prefixes.
    #[must_use]
    pub fn asked(&self) -> u32 {
        self.behind.0.unwrap_or(self.fan_out)
    }
}

/// A figure that is no part of the hash of a trace, so that texts of old have the one that they had.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Aside(pub Option<u32>);

impl Hash for Aside {
    fn hash<H: Hasher>(&self, _: &mut H) {}
}
