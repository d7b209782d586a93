//! Mutual exclusion: at most one node holds the token, in memory or, while crashed, on disk.

use super::machine::Process;
use super::{Note, measure::Measures};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::NodeTable;
use shardlab_runtime::lab::Invariant;
use shardlab_runtime::lab::Monitor;
use shardlab_runtime::lab::{Known, Moment, Seen, Site, Watched};
use shardlab_runtime::metric::Common;

#[derive(Clone, Debug, Default)]
pub struct Laws {
    /// Peak number of simultaneous token holders.
    most: usize,
    /// The first event after which two nodes held the token.
    broken_at: Option<u32>,
}

impl Monitor<Process> for Laws {
    fn read(
        &mut self,
        moment: Moment,
        seen: Seen<'_, Note>,
        site: &Site<'_, Process>,
        _: &mut Common,
    ) -> Watched {
        let Seen::Own(_) = seen else { return Watched::default() };
        let has = |node: &_| match site.machine(*node) {
            Some(machine) => machine.has_token(),
            None => site.durable(*node).is_some_and(|held| held.has),
        };
        let count = site.nodes().filter(has).count();
        self.most = self.most.max(count);
        let broken = count > 1 && self.broken_at.is_none();
        if broken {
            self.broken_at = Some(moment.seq);
        }
        Watched { broken, counted: false }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Law {
    OneToken,
}

type Of<'p> = Known<'p, Laws, Measures>;

impl Invariant<Process> for Law {
    fn named(word: &str) -> Option<Self> {
        (word == "one-token").then_some(Self::OneToken)
    }

    fn is_at_end(self) -> bool {
        false
    }

    fn holds(self, of: Of<'_>) -> bool {
        of.laws.broken_at.is_none()
    }

    fn idle(self, of: Of<'_>) -> Option<&'static str> {
        (of.measures.passes == 0).then_some("the token was never handed on")
    }

    fn measured(self, each: &[Of<'_>], _: &NodeTable) -> String {
        let most = each.iter().map(|of| of.laws.most).max().unwrap_or(0);
        format!("{most} at once")
    }

    fn evidence(self, each: &[Of<'_>]) -> Vec<u32> {
        each.iter().filter_map(|of| of.laws.broken_at).collect()
    }
}
