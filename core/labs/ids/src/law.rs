//! The uniqueness invariant. It needs no monitor, because the metrics already index every ID.

use crate::Process;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::NodeTable;
use shardlab_base::number::many;
use shardlab_runtime::lab::Invariant;
use shardlab_runtime::lab::Known;
pub use shardlab_runtime::lab::Unwatched as Laws;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Law {
    Unique,
}

type Of<'p> = Known<'p, Laws, super::measure::Measures>;

impl Invariant<Process> for Law {
    fn named(word: &str) -> Option<Self> {
        (word == "unique").then_some(Self::Unique)
    }

    fn is_at_end(self) -> bool {
        match self {
            Self::Unique => false,
        }
    }

    fn holds(self, of: Of<'_>) -> bool {
        match self {
            Self::Unique => of.measures.collisions == 0,
        }
    }

    fn idle(self, of: Of<'_>) -> Option<&'static str> {
        match self {
            Self::Unique => (of.measures.made < 2).then_some("no two ids were made"),
        }
    }

    fn measured(self, each: &[Of<'_>], _: &NodeTable) -> String {
        match self {
            Self::Unique => {
                let twice: u64 = each.iter().map(|of| of.measures.collisions).sum();
                format!("{} made twice", many(twice, "id"))
            }
        }
    }

    fn evidence(self, each: &[Of<'_>]) -> Vec<u32> {
        match self {
            Self::Unique => {
                let twice = each.iter().filter_map(|of| of.measures.collision_at);
                let mut events: Vec<u32> = twice.collect();
                events.sort();
                events
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::measure::Measures;
    use super::*;
    use shardlab_base::Time;

    #[test]
    fn one_id_alone_proves_nothing_and_two_of_the_same_break_the_law() {
        let laws = Laws;
        let of = |made, collisions, collision_at| {
            let mut measures = Measures::default();
            (measures.made, measures.collisions) = (made, collisions);
            measures.collision_at = collision_at;
            measures
        };
        let now = Time::ZERO;
        let idle = |measures: &Measures| Law::Unique.idle(Known { laws: &laws, measures, now });
        assert!(idle(&of(0, 0, None)).is_some() && idle(&of(1, 0, None)).is_some());
        assert_eq!(idle(&of(2, 0, None)), None);
        let (good, bad) = (of(2, 0, None), of(2, 1, Some(7)));
        let each = [&good, &bad].map(|measures| Known { laws: &laws, measures, now });
        assert_eq!(each.map(|of| Law::Unique.holds(of)), [true, false]);
        assert_eq!(Law::Unique.evidence(&each), [7]);
    }
}
