//! The cost of a statement, by shard and by plan stage.

use super::way::Slot;
use alloc::vec::Vec;
use core::hash::{Hash, Hasher};
use serde::Serialize;
use shardlab_base::Span;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Cost {
    pub all: u32,
    /// Number of request rounds between the gateway and the shards.
    pub rounds: u32,
    /// Totals for each shard contacted, sorted by shard index.
    pub shards: Vec<Share>,
    /// Totals for each plan stage that contacts shards.
    pub stages: Vec<Share>,
    /// Per-shard costs, indexed by stage. Here `rows` counts only the rows returned.
    pub parts: Vec<Vec<Share>>,
}

/// Omits `stage_shards`, which follows from messages that are already hashed.
impl Hash for Cost {
    fn hash<H: Hasher>(&self, state: &mut H) {
        (self.all, self.rounds, &self.shards, &self.stages).hash(state);
    }
}

/// The cost incurred by one shard or one plan stage.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize)]
pub struct Share {
    /// Shard index or stage number.
    pub at: u32,
    /// Requests plus responses.
    pub messages: u32,
    /// Rows transferred in both directions.
    pub rows: u64,
    /// Bytes transferred in both directions.
    pub bytes: u64,
    pub work: u64,
    /// Time from request to last response, summed over rounds.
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
    /// Unanswered requests are charged a latency of `waited`.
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
            // A shard serves a round's requests sequentially, so its last response determines the
            // latency.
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
