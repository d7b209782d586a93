//! Storage invariants: acknowledged writes are durable and visible to reads.

use super::measure::Measures;
use super::words::{LAWS, SAFE};
use crate::Process;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::NodeTable;
use shardlab_base::number::many;
use shardlab_runtime::lab::Invariant;
use shardlab_runtime::lab::Known;
pub use shardlab_runtime::lab::Unwatched as Laws;

/// An index into `INVARIANTS`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Law(usize);

type Of<'p> = Known<'p, Laws, Measures>;

impl Law {
    fn is_safety(self) -> bool {
        LAWS[self.0].0 == SAFE
    }

    /// The number of violations and the first violating event.
    fn broken(self, of: Of<'_>) -> (u64, Option<u32>) {
        if self.is_safety() { of.measures.lost } else { of.measures.wrong }
    }
}

impl Invariant<Process> for Law {
    fn named(word: &str) -> Option<Self> {
        LAWS.iter().position(|(law, _)| *law == word).map(Self)
    }

    fn is_at_end(self) -> bool {
        false
    }

    fn holds(self, of: Of<'_>) -> bool {
        self.broken(of).0 == 0
    }

    fn idle(self, of: Of<'_>) -> Option<&'static str> {
        if self.is_safety() {
            return (of.measures.opened < 2).then_some("the engine was never off");
        }
        (of.measures.reads.total() == 0).then_some("nobody has read anything")
    }

    fn measured(self, each: &[Of<'_>], _: &NodeTable) -> String {
        let count: u64 = each.iter().map(|of| self.broken(*of).0).sum();
        match (self.is_safety(), count) {
            (true, 0) => String::from("nothing lost"),
            (true, _) => format!("{} lost", many(count, "write")),
            (false, 0) => String::from("no wrong read"),
            (false, _) => many(count, "wrong read"),
        }
    }

    fn evidence(self, each: &[Of<'_>]) -> Vec<u32> {
        each.iter().filter_map(|of| self.broken(*of).1).collect()
    }
}
