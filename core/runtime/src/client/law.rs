//! Invariants shared by all key-value stores.

use super::measure::{Measures, NEVER_CHECKED};
use crate::metric::Common;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::number::many;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Law {
    /// Every key has a running owner and every operation an answer.
    Available,
    /// No acknowledged write is lost.
    Durable,
    /// Every key is fully replicated at the end of the run.
    Replicated,
    /// No read misses a write that was acknowledged before it began.
    Fresh,
    /// The history is linearizable. Checked separately, after the run.
    Linearizable,
}

/// The metrics of one cluster on which a `ClientInvariant` is evaluated.
#[derive(Clone, Copy, Debug)]
pub struct Party<'p> {
    pub common: &'p Common,
    pub client: &'p Measures,
    /// Target replication factor.
    pub copies: usize,
}

impl Law {
    #[must_use]
    pub fn named(word: &str) -> Option<Self> {
        Some(match word {
            "available" => Self::Available,
            "durable" => Self::Durable,
            "replicated" => Self::Replicated,
            "fresh" => Self::Fresh,
            "linearizable" => Self::Linearizable,
            _ => return None,
        })
    }

    #[must_use]
    pub fn is_at_end(self) -> bool {
        matches!(self, Self::Replicated | Self::Linearizable)
    }

    #[must_use]
    pub fn is_about_operations(self) -> bool {
        // Durability also applies to preloaded keys.
        matches!(self, Self::Available | Self::Fresh | Self::Linearizable)
    }

    #[must_use]
    pub fn holds(self, of: &Party<'_>) -> bool {
        match self {
            Self::Available => {
                of.common.ledger.unavailable() == 0
                    && of.client.failed == 0
                    && of.client.not_begun == 0
            }
            Self::Durable => of.common.ledger.lost() == 0,
            Self::Replicated => of.common.ledger.short_of(of.copies) == 0,
            Self::Fresh => of.client.wrong == 0,
            // Decided by the history checker.
            Self::Linearizable => true,
        }
    }

    /// The reason why the run has not exercised the invariant, if it has not.
    #[must_use]
    pub fn idle(self, of: &Party<'_>) -> Option<&'static str> {
        let ledger = &of.common.ledger;
        let (words, exercised) = match self {
            Self::Available => (
                "there was no key, and nobody asked for one",
                ledger.keys() > 0 || of.client.answered_count() + of.client.failed > 0,
            ),
            Self::Durable if of.client.writes > 0 && !ledger.has_acknowledged() => (
                "no write came to any node of the store",
                // A write that correctly went unacknowledged also exercises the invariant.
                of.client.reached || of.client.answered_count() > 0,
            ),
            Self::Durable => ("there was no key, and nobody wrote one", ledger.has_acknowledged()),
            Self::Replicated => ("there is no key", ledger.keys() > 0),
            Self::Fresh => (NEVER_CHECKED, of.client.checked > 0),
            Self::Linearizable => return None,
        };
        (!exercised).then_some(words)
    }

    /// Describes the observations behind the verdict.
    #[must_use]
    pub fn measured(self, each: &[Party<'_>]) -> String {
        let sum = |f: fn(&Party<'_>) -> u64| -> u64 { each.iter().map(f).sum() };
        match self {
            Self::Available => {
                let (most, failed) =
                    (sum(|of| of.common.ledger.unavailable_most()), sum(|of| of.client.failed));
                let text = format!(
                    "{} unavailable at worst, {} failed",
                    many(most, "key"),
                    many(failed, "operation")
                );
                match sum(|of| of.client.not_begun) {
                    0 => text,
                    some => format!("{text}, {some} could not begin"),
                }
            }
            Self::Durable => {
                let now = sum(|of| of.common.ledger.lost());
                // A lost key may have been rewritten since.
                let before = each.iter().any(|of| of.common.lost_at.is_some());
                match (now, before) {
                    (0, true) => String::from("no keys lost now, but some before"),
                    (now, _) => format!("{} lost", many(now, "key")),
                }
            }
            Self::Replicated => {
                format!(
                    "{} short of copies",
                    many(sum(|of| of.common.ledger.short_of(of.copies)), "key")
                )
            }
            Self::Fresh => many(sum(|of| of.client.wrong), "wrong read"),
            // Reported by the history checker.
            Self::Linearizable => String::new(),
        }
    }

    /// Sorted sequence numbers of the events that support the verdict.
    #[must_use]
    pub fn evidence(self, each: &[Party<'_>]) -> Vec<u32> {
        let events = each.iter().flat_map(|of| match self {
            Self::Available => {
                [of.common.unavailable_at, of.client.failed_at.or(of.client.not_begun_at)]
            }
            Self::Durable => [of.common.lost_at, None],
            Self::Replicated => [of.common.changed_at, None],
            Self::Fresh => [of.client.wrong_at, None],
            Self::Linearizable => [None, None],
        });
        let mut events: Vec<u32> = events.flatten().collect();
        events.sort();
        events
    }
}
