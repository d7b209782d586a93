//! Local transactions: autocommit statements that need one request to one shard, and no oracle.
//!
//! Asking the oracle for a timestamp would double the round trips of such a statement. With
//! `Settings::local_timestamps`, each heartbeat therefore begins a transaction in advance, the
//! *grant*. Local transactions take their IDs from the logical part of its timestamp, and their
//! snapshot from the shard. A statement that turns out to need more has had no effect yet, and
//! restarts at a timestamp from the oracle.
//!
//! For example, a READ COMMITTED query for one value of the shard key goes straight to its shard. A
//! query that scans all shards fails `check_local` before it sends anything, and restarts without
//! the client noticing.
//!
//! **Invariant:** the gateway reports a grant as live while it is in use. Garbage collection
//! therefore waits for local transactions like for any other.

use super::transaction::{Transaction, TxnStatus};
use crate::gateway::SessionContext;
use crate::gateway::dml::plan::Continuation;
use crate::gateway::state::{JobState, RoutedRequest};
use crate::txn::{Timestamp, TxnId, restart_error};
use shardlab_sql_syntax::statement::Statement;
use shardlab_sql_value::SqlResult;

/// The timestamp from which the gateway currently derives the IDs of local transactions.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Grant {
    /// The grant, or the last ID taken from it.
    pub(crate) last_id: Option<TxnId>,
    /// Earlier grants have been superseded, or reported as finished.
    pub(crate) valid_from: Timestamp,
}

impl Grant {
    /// Applies the reply to a heartbeat, which replaces or withdraws the grant. A reply from before
    /// `valid_from` has arrived too late, and is ignored.
    pub(crate) fn renew(&mut self, now: Timestamp, is_granted: bool) {
        if now >= self.valid_from {
            *self = Self { last_id: is_granted.then_some(now), valid_from: now.successor() };
        }
    }
}

impl Transaction {
    /// Whether this is a local transaction that certainly has not committed.
    pub(crate) fn can_restart_at_oracle(&self) -> bool {
        self.id.is_some_and(TxnId::is_local) && self.status == TxnStatus::Running
    }
}

impl SessionContext<'_> {
    /// Begins a local transaction if the statement is eligible and the gateway has a grant.
    /// Returns whether it did.
    pub(crate) fn begin_local(&mut self, statement: &Statement) -> bool {
        use Statement::{Delete, Insert, Query, Update};
        let txn = &mut self.session.txn;
        let is_eligible = matches!(statement, Query(_) | Insert(_) | Update(_) | Delete(_))
            && !txn.in_block
            && txn.is_read_committed();
        if !is_eligible {
            return false;
        }
        let Some(last) = self.gateway.grant.last_id else { return false };
        let is_exhausted = last.logical == u32::MAX;
        if is_exhausted {
            return false;
        }
        let id = last.successor();
        self.gateway.grant.last_id = Some(id);
        txn.id = Some(id);
        // This is only a lower bound. The shard moves the snapshot up to its closed timestamp.
        txn.set_snapshot(last.whole_tick());
        true
    }

    /// Fails if entering `state` would take a local transaction beyond its one request.
    pub(crate) fn check_local(&self, state: &JobState, rounds_sent: u64) -> SqlResult<()> {
        if !self.session.txn.can_restart_at_oracle() {
            return Ok(());
        }
        let is_allowed = match state {
            JobState::Ask(..) => false,
            JobState::Send(requests, next) => match &requests[..] {
                [] => true,
                // The one request must be all that the statement needs: a write that commits, or a
                // query whose rows go straight to the client.
                [RoutedRequest { request, .. }] if rounds_sent == 0 => {
                    request.commits_in_one_phase()
                        || matches!(**next, JobState::Read(_, Continuation::Return(_)))
                }
                _ => false,
            },
            // The other states send nothing themselves.
            _ => true,
        };
        if is_allowed { Ok(()) } else { Err(restart_error("it needs a global snapshot")) }
    }
}
