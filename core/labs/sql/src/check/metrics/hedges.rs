//! Counts the hedged reads of the workload and of parts, whose results are not trace events.
//!
//! A read is hedged if it is also sent to a second replica, and the hedge *wins* if that replica
//! answers first. The counts come from the gateways' result messages.

use crate::system::event::StatementOutcome;
use alloc::collections::BTreeMap;
use shardlab_base::number::Number;

/// The hedged reads of all statements that are not scripted.
#[derive(Clone, Debug, Default)]
pub(super) struct HedgeCounts {
    /// The last counted statement of each connection. A gateway may send its result again.
    last_seq: BTreeMap<u32, u64>,
    hedges: u64,
    won: u64,
}

impl HedgeCounts {
    pub(super) fn on_result(&mut self, connection: u32, seq: u64, outcome: &StatementOutcome) {
        let hedges = &outcome.hedge_stats.hedges;
        if hedges.is_empty() {
            return;
        }
        let is_retransmission = self.last_seq.insert(connection, seq) == Some(seq);
        if !is_retransmission {
            self.hedges += hedges.len() as u64;
            self.won += hedges.iter().filter(|hedge| hedge.won).count() as u64;
        }
    }

    pub(super) fn get(&self, keyword: &str) -> Option<Number> {
        match keyword {
            "hedges" => Some(Number::count(self.hedges)),
            "hedges-won" => Some(Number::count(self.won)),
            _ => None,
        }
    }
}
