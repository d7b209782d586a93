//! Leadership transfer (dissertation §3.10). See the [crate's terms](crate#terms).
//!
//! A leader that simply stopped, say for maintenance, would leave the group without a leader for an
//! election timeout, and could not choose its successor. Instead, it refuses new proposals, brings
//! the target's log up to date and sends it `TimeoutNow`. The target starts an election at once,
//! and no voter's log is more up to date than its own.
//!
//! For example, n1 leads term 2 with a log up to 9, and n2 has the log up to 7. Once n2 has
//! acknowledged entries 8 and 9, it receives `TimeoutNow` and campaigns for term 3. Its vote
//! request makes n1 step down.
//!
//! The target may be down, so a leader that still leads after an election timeout gives up and
//! accepts proposals again.

use super::entry::Payload;
use super::message::{Body, RaftError, RaftEvent, Timer};
use super::node::{Node, NodeContext, Transfer};
use super::progress::Progress;
use shardlab_base::NodeId;

impl<P: Payload> Node<P> {
    /// Transfers leadership to `to` once it has caught up. Naming the leader itself has no effect,
    /// not even on a transfer in progress.
    ///
    /// # Errors
    ///
    /// Fails if the node is not the leader or `to` is not an eligible voter.
    pub fn transfer_leadership(
        &mut self,
        to: NodeId,
        ctx: &mut NodeContext<'_, P>,
    ) -> Result<(), RaftError> {
        self.ensure_leader()?;
        if to == self.id {
            return Ok(());
        }
        // A voter that lost its disk does not count toward quorums, and must not lead either.
        if !self.members().is_voter(to) || self.counted_progress(to).is_none() {
            return Err(RaftError::IneligibleTransferTarget);
        }
        if self.leader_state.transfer.is_some_and(|transfer| transfer.to == to) {
            return Ok(());
        }
        self.leader_state.transfer = Some(Transfer { to, timeout_now_sent: false });
        ctx.trace(RaftEvent::Transferring { to });
        ctx.set_timer(Timer::Transfer, self.config.min_election_timeout());
        self.replicate_to(to, ctx);
        self.maybe_send_timeout_now(to, ctx);
        Ok(())
    }

    /// Tells `node` to start its election, if it is the target of a transfer and has caught up.
    pub(super) fn maybe_send_timeout_now(&mut self, node: NodeId, ctx: &mut NodeContext<'_, P>) {
        let last = self.log.last().index;
        let Some(Transfer { to, timeout_now_sent: false }) = self.leader_state.transfer else {
            return;
        };
        let has_whole_log =
            |progress: &Progress<P>| !progress.data_lost && progress.matched >= last;
        if to != node || !self.progress_of(to).is_some_and(has_whole_log) {
            return;
        }
        self.leader_state.transfer = Some(Transfer { to, timeout_now_sent: true });
        // A read lease assumes that no election succeeds before a timeout, but `TimeoutNow` forces
        // one. It may arrive arbitrarily late, so leases are unsafe for the rest of the term, even
        // if the transfer aborts.
        self.leader_state.lease_revoked = true;
        self.send(to, Body::TimeoutNow, ctx);
    }

    pub(super) fn abort_transfer(&mut self, ctx: &mut NodeContext<'_, P>) {
        if self.leader_state.transfer.take().is_some() {
            ctx.cancel_timer(Timer::Transfer);
            ctx.trace(RaftEvent::TransferAborted);
        }
    }
}
