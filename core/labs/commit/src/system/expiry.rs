//! Expires the outcomes and saga steps that shards keep. The crate root defines the terms.
//!
//! A shard remembers a finished transfer because another node may ask about it or repeat a request.
//! Age alone never makes it safe to forget: a participant can be down for an hour and then ask.
//! The shard therefore runs a *round*, in which it asks all shards and the coordinator which
//! transfers they have not finished. It then forgets the others, except each client's latest.
//!
//! For example, n1 has records of a client's attempts 5 to 9, and n2 answers that it is still
//! prepared for 6. Then n1 forgets 5, 7 and 8. It keeps 9, whose client may still be waiting.
//!
//! A message about a forgotten transfer may still arrive, arbitrarily late:
//!
//! - Percolator and parallel commits answer that it aborted. If it committed, then all participants
//!   had prepared before the round and have since finished, so none acts on that answer.
//! - Calvin recognizes its sequence number as old.
//! - A saga's step is ignored, because the `ExpiryHorizon` covers it.
//!
//! Invariant: no saga that the horizon covers is running or can begin. A node that answers a round
//! refuses to begin older attempts from then on. If it restarts and forgets the round, it still
//! refuses them, because they were addressed to its previous incarnation.

use super::message::{AttemptId, Message};
use super::node::{BankNode, Ctx};
use super::snapshot::record_attempt;
use super::wal::WalRecord;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::{Duration, NodeId, Time};

/// Rounds begin this late so that a short run shows only the messages of the commit protocol.
const FIRST_ROUND_AT: Time = Time(Duration::seconds(30).0);
/// The pause between the end of one round and the start of the next.
const ROUND_INTERVAL: Duration = Duration::seconds(5);
/// The time after which the query is sent again to the nodes that have not answered.
const RETRANSMIT_INTERVAL: Duration = Duration::seconds(1);
/// A shard with fewer records starts no round, since it would free too little.
const MIN_RECORDS: usize = 64;

/// The transfers whose records a shard has discarded.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ExpiryHorizon {
    /// Each client's latest attempt when the round began. Earlier ones have expired.
    latest_attempts: BTreeMap<u32, u32>,
    /// The exceptions, on which some node was still working.
    unfinished: BTreeSet<AttemptId>,
}

impl ExpiryHorizon {
    /// Whether the records of `txn` have expired.
    pub(crate) fn covers(&self, txn: AttemptId) -> bool {
        self.latest_attempts.get(&txn.client).is_some_and(|latest| txn.attempt < *latest)
            && !self.unfinished.contains(&txn)
    }
}

/// Distinguishes a shard's rounds, so that a late answer cannot count for a later one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct RoundId {
    incarnation: Time,
    started_at: Time,
}

/// The contents of a round's query or of an answer to it.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct RoundMessage {
    round: RoundId,
    /// Each client's latest attempt in a query, and the unfinished attempts in an answer.
    pub(crate) attempts: Vec<AttemptId>,
}

/// A round in progress. Each answer adds exceptions to `horizon`, which takes effect only once
/// every node has answered.
#[derive(Clone, Debug)]
struct Round {
    id: RoundId,
    horizon: ExpiryHorizon,
    unanswered: BTreeSet<NodeId>,
}

/// A shard's progress with expiry, which a crash may safely lose.
#[derive(Clone, Debug, Default)]
pub(crate) struct Expiry {
    round: Option<Round>,
    next_query_at: Time,
}

impl BankNode {
    /// Begins a round or repeats its query, if that is due. No timer is needed, because a shard
    /// without inputs gains no records.
    pub(crate) fn drive_expiry(&mut self, ctx: Ctx<'_, '_>) {
        let record_count = self.state.outcomes.len() + self.state.saga_steps.len();
        if record_count < MIN_RECORDS || ctx.now < self.expiry.next_query_at.max(FIRST_ROUND_AT) {
            return;
        }
        let round = self.expiry.round.take().unwrap_or_else(|| self.new_round(ctx.now));
        let latest = round.horizon.latest_attempts.iter();
        let attempts = latest.map(|(&client, &attempt)| AttemptId { client, attempt }).collect();
        let query = Rc::new(RoundMessage { round: round.id, attempts });
        for node in &round.unanswered {
            ctx.send(*node, Message::QueryUnfinished(query.clone()));
        }
        self.expiry = Expiry { round: Some(round), next_query_at: ctx.now + RETRANSMIT_INTERVAL };
    }

    fn new_round(&self, now: Time) -> Round {
        let mut latest_attempts = BTreeMap::new();
        let sagas = self.state.saga_steps.keys().map(|step| step.txn);
        for txn in self.state.outcomes.keys().copied().chain(sagas) {
            record_attempt(&mut latest_attempts, txn);
        }
        // A transfer that is undecided here may prepare on another shard after that one has
        // answered, so its outcome must survive this round.
        let unfinished = self.unfinished_attempts().collect();
        Round {
            id: RoundId { incarnation: self.incarnation, started_at: now },
            horizon: ExpiryHorizon { latest_attempts, unfinished },
            unanswered: self
                .settings
                .shards
                .iter()
                .copied()
                .chain(self.settings.coordinator)
                .collect(),
        }
    }

    /// The attempts on which this node is working, in any role. Some may be listed twice.
    fn unfinished_attempts(&self) -> impl Iterator<Item = AttemptId> {
        let active = self.state.prepared.keys().chain(self.active_transfers.keys()).copied();
        let queued = self.state.execution_queue.iter().map(|queued| queued.transfer.txn);
        active.chain(queued).chain(self.state.unfinished_transfers())
    }

    pub(crate) fn on_unfinished_query(
        &mut self,
        from: NodeId,
        query: &RoundMessage,
        ctx: Ctx<'_, '_>,
    ) {
        // A client has given up on every attempt before its latest. Marking those as begun makes
        // this node refuse a delayed request for one as a duplicate.
        for latest in &query.attempts {
            self.state
                .try_begin(AttemptId { attempt: latest.attempt.saturating_sub(1), ..*latest });
        }
        let attempts = self.unfinished_attempts().collect();
        // The answer implies that all other transfers are finished. It must therefore wait for the
        // log to be durable, or a crash could bring one of them back.
        ctx.fence();
        ctx.send(from, Message::Unfinished(Rc::new(RoundMessage { round: query.round, attempts })));
    }

    pub(crate) fn on_unfinished_answer(
        &mut self,
        from: NodeId,
        answer: &RoundMessage,
        ctx: Ctx<'_, '_>,
    ) {
        let Some(round) = self.expiry.round.as_mut().filter(|round| round.id == answer.round)
        else {
            return;
        };
        round.horizon.unfinished.extend(answer.attempts.iter().copied());
        round.unanswered.remove(&from);
        if !round.unanswered.is_empty() {
            return;
        }
        let horizon = Rc::new(core::mem::take(&mut round.horizon));
        self.expiry = Expiry { round: None, next_query_at: ctx.now + ROUND_INTERVAL };
        // Late duplicates of Calvin's read results leave entries behind.
        self.funds_checks.retain(|txn, _| !horizon.covers(*txn));
        self.append_to_wal(WalRecord::Expired(horizon), ctx);
    }
}
