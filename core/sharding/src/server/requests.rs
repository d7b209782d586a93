//! Runs a handler's proposals and linearizable reads, and reports how each one ends.
//!
//! Both kinds share one queue and reach Raft in the order of issue, one per step. The handler
//! attaches a *token* to each, and gets it back in the callback that reports the result.
//!
//! A proposal is remembered with the term and index of its log entry. For example, one appended at
//! index 7 in term 2 succeeds when that entry is applied. If the replica passes index 7 without
//! applying it, the proposal has been superseded. A read first obtains a read index from Raft, and
//! is ready once the replica has applied its log up to there.

use super::{
    CurrentProposal, Handler, IMMEDIATE_REQUEST, ProposalError, Server, ServerContext, Task,
};
use crate::app::ShardCommand;
use crate::service::Service;
use alloc::vec::Vec;
use shardlab_base::machine::{Input, RequestId};
use shardlab_raft::host::{self, GroupId};
use shardlab_raft::machine::{Reply as RaftReply, Request as RaftRequest};
use shardlab_raft::{EntryId, Index, Term};
use smallvec::SmallVec;

/// A proposal that is in the log but not yet applied.
#[derive(Clone, Debug)]
pub(super) struct InFlightRequest<T> {
    group: GroupId,
    entry_id: EntryId,
    token: T,
}

/// A read that waits for its read index, or for the replica to apply that index.
#[derive(Clone, Debug)]
pub(super) struct PendingRead<T> {
    id: RequestId,
    group: GroupId,
    /// The read index, once the leader has confirmed it.
    index: Option<Index>,
    token: T,
}

impl<S: Service, H: Handler<Service = S>> Server<S, H> {
    /// Queues a command, which is appended only if this node leads the group now and still does so
    /// in the same term. Ends in `Handler::on_applied` or `Handler::on_proposal_failed`.
    pub fn propose(
        &mut self,
        group: GroupId,
        command: S::Command,
        token: H::Token,
        ctx: &mut ServerContext<'_, H>,
    ) {
        let term = self.leader_term(group);
        self.tasks.push_back(Task::Request { group, term, command, token });
        self.schedule_tasks(ctx);
    }

    /// Bypasses the queue and uses up the step's disk write. The only callback that may call this
    /// is `Handler::on_deferred`.
    pub fn propose_now(
        &mut self,
        group: GroupId,
        command: S::Command,
        token: H::Token,
        ctx: &mut ServerContext<'_, H>,
    ) {
        let propose = RaftRequest::Propose(Vec::from([ShardCommand::Service(command)]));
        let request = host::Request::Group(group, propose);
        let proposal = CurrentProposal { group, token };
        self.step_host(Input::Request { id: IMMEDIATE_REQUEST, request }, Some(proposal), ctx);
    }

    /// The tokens of the commands that this node has proposed in its present term as the group's
    /// leader, and that have yet to be applied.
    pub fn proposed_tokens(&self, group: GroupId) -> impl Iterator<Item = &H::Token> {
        let term = self.leader_term(group);
        let is_current = move |request: &&InFlightRequest<H::Token>| {
            request.group == group && Some(request.entry_id.term) == term
        };
        self.in_flight.iter().filter(is_current).map(|request| &request.token)
    }

    /// Queues a read, which ends in `Handler::on_read_ready` or `Handler::on_read_refused`. A
    /// follower asks its leader for the read index once, so callers need their own timeout. With
    /// `lease`, a leader may rely on its lease instead of a round of heartbeats.
    pub fn read(
        &mut self,
        group: GroupId,
        lease: bool,
        token: H::Token,
        ctx: &mut ServerContext<'_, H>,
    ) {
        self.watches.last_active_at = ctx.now;
        self.tasks.push_back(Task::Read { group, lease, token });
        self.schedule_tasks(ctx);
    }

    /// Queues `Handler::on_deferred`. Outside of callbacks, follow with `schedule_tasks`.
    pub fn defer(&mut self, group: GroupId, token: H::Token) {
        self.tasks.push_back(Task::Deferred(group, token));
    }

    /// The number of the handler's proposals that are appended but not applied.
    #[must_use]
    pub fn in_flight_count(&self) -> usize {
        self.in_flight.len()
    }

    /// The group's term, if this node leads it.
    #[must_use]
    pub fn leader_term(&self, group: GroupId) -> Option<Term> {
        Some(self.local_leader(group)?.node().term())
    }

    pub(super) fn on_proposal_reply(
        &mut self,
        group: GroupId,
        token: H::Token,
        reply: &host::Reply,
        ctx: &mut ServerContext<'_, H>,
    ) {
        match *reply {
            host::Reply::Group(RaftReply::Proposed(entry_id)) => {
                self.in_flight.push(InFlightRequest { group, entry_id, token });
            }
            _ => H::on_proposal_failed(self, group, token, ProposalError::NotLeader, ctx),
        }
    }

    /// Removes and returns the token of the entry, if it was proposed here.
    pub(super) fn take_token(&mut self, group: GroupId, entry_id: EntryId) -> Option<H::Token> {
        let position = self
            .in_flight
            .iter()
            .position(|request| (request.group, request.entry_id) == (group, entry_id))?;
        Some(self.in_flight.swap_remove(position).token)
    }

    /// Fails the requests that remain at an applied index after `take_token`.
    pub(super) fn fail_superseded(&mut self, ctx: &mut ServerContext<'_, H>) {
        let superseded = self.in_flight.extract_if(.., |request| {
            let replica = self.host.replica(request.group);
            replica.is_none_or(|replica| replica.node().applied_index() >= request.entry_id.index)
        });
        for InFlightRequest { group, token, .. } in superseded.collect::<Vec<_>>() {
            H::on_proposal_failed(self, group, token, ProposalError::Superseded, ctx);
        }
    }

    pub(super) fn start_read(
        &mut self,
        group: GroupId,
        lease: bool,
        token: H::Token,
        ctx: &mut ServerContext<'_, H>,
    ) {
        let id = RequestId(self.next_read_id);
        self.next_read_id = self.next_read_id.checked_add(1).unwrap_or(1);
        self.reads.push(PendingRead { id, group, index: None, token });
        let request = host::Request::Group(group, RaftRequest::Read { lease });
        self.step_host(Input::Request { id, request }, None, ctx);
    }

    pub(super) fn on_read_reply(
        &mut self,
        id: RequestId,
        reply: &host::Reply,
        ctx: &mut ServerContext<'_, H>,
    ) {
        let Some(position) = self.reads.iter().position(|read| read.id == id) else { return };
        if let host::Reply::Group(RaftReply::ReadAt(index)) = reply {
            self.reads[position].index = Some(*index);
        } else {
            let read = self.reads.remove(position);
            H::on_read_refused(self, read.group, read.token, ctx);
        }
    }

    /// Reports the reads whose index has been applied, and refuses those whose replica is gone.
    pub(super) fn complete_reads(&mut self, ctx: &mut ServerContext<'_, H>) {
        let completed = self.reads.extract_if(.., |read| {
            let applied =
                self.host.replica(read.group).map(|replica| replica.node().applied_index());
            applied.is_none_or(|applied| read.index.is_some_and(|index| index <= applied))
        });
        for PendingRead { group, token, .. } in completed.collect::<SmallVec<_, 1>>() {
            match self.host.replica(group) {
                Some(_) => H::on_read_ready(self, group, token, ctx),
                None => H::on_read_refused(self, group, token, ctx),
            }
        }
    }
}
