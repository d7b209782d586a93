//! What a statement cost: on which shards, at which step of its plan.

use super::way::Slot;
use alloc::vec::Vec;
use core::hash::{Hash, Hasher};
use serde::Serialize;
use shardlab_base::Span;

/// What a statement cost.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Cost {
    /// How many shards there are.
    pub all: u32,
    /// How often the gateway asked and waited.
    pub rounds: u32,
    /// What each shard did that was asked, in their order.
    pub shards: Vec<Share>,
    /// What came of each stage of the plan in which shards are asked.
    pub stages: Vec<Share>,
    /// What each shard did in each stage, by the number of the stage. Of rows only those count that it answered with.
    pub parts: Vec<Vec<Share>>,
}

/// The parts say nothing that the messages have not said.
impl Hash for Cost {
    fn hash<H: Hasher>(&self, state: &mut H) {
        (self.all, self.rounds, &self.shards, &self.stages).hash(state);
    }
}

/// The part of a shard, or of a stage of the plan.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize)]
pub struct Share {
    /// The place of the shard among all, or the number of the stage.
    pub at: u32,
    /// Questions and answers.
    pub messages: u32,
    /// Rows that travelled, both ways.
    pub rows: u64,
    /// Bytes that travelled, both ways.
    pub bytes: u64,
    /// Rows that were gone through.
    pub work: u64,
    /// From the question to the last answer; of several rounds the sum.
    pub took: Span,
}

fn of(shares: &mut Vec<Share>, at: u32) -> &mut Share {
    let place = shares.partition_point(|share| share.at < at);
    if shares.get(place).is_none_or(|share| share.at != at) {
        shares.insert(place, Share { at, ..Share::default() });
    }
    &mut shares[place]
}

impl Cost {
    /// Adds a round. Of one without an end, `waited` is how long it was waited for.
    pub(super) fn add(&mut self, slots: &[Slot], waited: Span) {
        self.rounds += 1;
        for slot in slots {
            let Some(stage) = slot.stage.map(|it| it as usize) else { continue };
            while self.parts.len() <= stage {
                self.parts.push(Vec::new());
            }
            let (_, bytes, work, took) = slot.moved(waited);
            let part = of(&mut self.parts[stage], slot.shard);
            part.rows += slot.rows();
            part.bytes += bytes;
            part.work += work;
            part.took = part.took + took;
        }
        for shares in [false, true] {
            // Who is asked several things in a round does them one after the other: the last answer counts.
            let mut ends: Vec<Share> = Vec::new();
            for slot in slots {
                let at = match (shares, slot.stage) {
                    (true, None) => continue,
                    (true, Some(stage)) => stage,
                    (false, _) => slot.shard,
                };
                let (rows, bytes, work, took) = slot.moved(waited);
                let end = of(&mut ends, at);
                end.messages += 1 + u32::from(slot.is_answered());
                end.rows += rows;
                end.bytes += bytes;
                end.work += work;
                end.took = end.took.max(took);
            }
            let all = if shares { &mut self.stages } else { &mut self.shards };
            for end in ends {
                let share = of(all, end.at);
                share.messages += end.messages;
                share.rows += end.rows;
                share.bytes += end.bytes;
                share.work += end.work;
                share.took = share.took + end.took;
            }
        }
    }

    /// The sum over all shards.
    #[must_use]
    pub fn sum(&self, of: fn(&Share) -> u64) -> u64 {
        self.shards.iter().map(of).sum()
    }

    /// The shard that took longest, if several were asked.
    #[must_use]
    pub fn slowest(&self) -> Option<&Share> {
        if self.shards.len() < 2 {
            return None;
        }
        self.shards.iter().max_by_key(|share| share.took)
    }
}
