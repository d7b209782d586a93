//! Join and leave requests, and execution of admin commands on the leader.
//!
//! An *admin command* (`LeaderCommand`) changes the membership or transfers leadership. A pending
//! command is stored with the time at which it was received. `Time::NEVER` instead marks a command
//! derived from a node's leave request, which does not expire.
//!
//! `ctx.run_embedded` calls into the Raft node and forwards its messages, timers and disk writes.

use super::LeaderCommand;
use crate::machine::ProcessContext;
use crate::message::{Message, ReplicaEvent, Timer};
use alloc::rc::Rc;
use shardlab_base::{Duration, NodeId, Time};
use shardlab_raft::RaftError;

const MEMBERSHIP_RETRY_INTERVAL: Duration = Duration::millis(100);

/// An admin command that cannot run within this time is dropped.
const COMMAND_TIMEOUT: Duration = Duration::seconds(10);

impl super::Replica {
    /// Sends the outstanding join or leave request, if any, and schedules a retry.
    pub(super) fn send_membership_request(&mut self, ctx: &mut ProcessContext<'_>) {
        let local_id = ctx.id;
        let Some(message) = self.membership_request(local_id) else { return };
        ctx.set_timer(Timer::MembershipRetry, MEMBERSHIP_RETRY_INTERVAL);
        let initial_voters = &self.config.initial_voters;
        let leader = self.raft().leader();
        let recipient = leader.or_else(|| {
            let index = ctx.rng.below(initial_voters.len().max(1) as u64) as usize;
            initial_voters.get(index).copied()
        });
        match recipient {
            // A leader is already a member, so its own request can only be to leave.
            Some(to) if to == local_id => {
                self.handle_membership_request(local_id, /* join_as_voter */ None);
            }
            Some(to) => ctx.send(to, message),
            None => {}
        }
    }

    /// The join or leave request that the current membership does not yet satisfy.
    pub(super) fn membership_request(&self, local_id: NodeId) -> Option<Message> {
        let members = self.raft().members();
        if self.is_leaving {
            return members.contains(local_id).then_some(Message::LeaveRequest);
        }
        // `join_as_voter` is `None` for an initial member, which never asks to join.
        let as_voter = self.config.join_as_voter?;
        let has_joined =
            members.is_voter(local_id) || (!as_voter && members.learners.contains(&local_id));
        (!has_joined).then_some(Message::JoinRequest { voter: as_voter })
    }

    #[must_use]
    pub fn pending_command(&self) -> Option<&LeaderCommand> {
        self.pending_command.as_ref().map(|(command, _)| command)
    }

    #[must_use]
    pub fn has_membership_request(&self, local_id: NodeId) -> bool {
        self.membership_request(local_id).is_some()
    }

    /// Whether the node was told to leave since it last started.
    #[must_use]
    pub fn is_leaving(&self) -> bool {
        self.is_leaving
    }

    /// Queues a join request, or a leave request if `join_as_voter` is `None`.
    pub(super) fn handle_membership_request(&mut self, node: NodeId, join_as_voter: Option<bool>) {
        self.join_requests.retain(|(joiner, _)| *joiner != node);
        match join_as_voter {
            Some(as_voter) => self.join_requests.push((node, as_voter)),
            None => {
                let members = self.raft().members();
                let without_node = |list: &[NodeId]| -> Rc<[NodeId]> {
                    list.iter().copied().filter(|other| *other != node).collect()
                };
                let command = LeaderCommand::ChangeMembers {
                    voters: without_node(&members.voters),
                    learners: without_node(&members.learners),
                };
                if members.contains(node) && !members.is_joint() {
                    self.pending_command.get_or_insert((command, Time::NEVER));
                }
            }
        }
    }

    /// Drops a follower's pending command once it is complete or a leader has had the chance to run
    /// it. A command derived from a leave request is dropped at once.
    ///
    /// Every replica receives the command, but it is meant for the current leader, or the next one
    /// if there is none. A follower that kept it would replay it when elected much later.
    pub(super) fn discard_obsolete_command(&mut self) {
        let members = self.raft().members();
        let Some((command, received_at)) = &self.pending_command else { return };
        let is_complete = match command {
            LeaderCommand::Transfer(to) => self.raft().leader() == Some(*to),
            LeaderCommand::ChangeMembers { voters, learners } => {
                let same_nodes = |current: &[NodeId], target: &[NodeId]| {
                    current.len() == target.len()
                        && target.iter().all(|node| current.contains(node))
                };
                !members.is_joint()
                    && same_nodes(&members.voters, voters)
                    && same_nodes(&members.learners, learners)
            }
        };
        // Contact with a leader shows that it was alive to receive the command, but only after a
        // grace period: an earlier message may come from a leader that had already crashed.
        let (min_election_timeout, _) = self.config.raft.election_timeout;
        // A command derived from a leave request (`Time::NEVER`) can always be dropped: the leaving
        // node repeats its request, so the next leader recreates the command.
        if is_complete
            || *received_at == Time::NEVER
            || self.raft().has_leader_contact_since(*received_at + min_election_timeout)
        {
            self.pending_command = None;
        }
    }

    /// Attempts the pending admin command, then the oldest join request.
    pub(super) fn run_leader_commands(&mut self, ctx: &mut ProcessContext<'_>) {
        let is_expired = |received_at: Time, now: Time| {
            received_at != Time::NEVER && now.since(received_at) > COMMAND_TIMEOUT
        };
        if let Some((command, received_at)) = self.pending_command.clone() {
            let result = match &command {
                _ if is_expired(received_at, ctx.now) => Err(RaftError::NotReadyToReconfigure),
                LeaderCommand::ChangeMembers { voters, learners } => ctx
                    .run_embedded(|raft_ctx| {
                        self.raft_mut().reconfigure(voters, learners, raft_ctx)
                    })
                    .map(|_| ()),
                LeaderCommand::Transfer(to) => {
                    ctx.run_embedded(|raft_ctx| self.raft_mut().transfer_leadership(*to, raft_ctx))
                }
            };
            // Only transient errors are retried, until the timeout.
            let is_retryable =
                matches!(result, Err(RaftError::NotReadyToReconfigure | RaftError::Transferring));
            if !is_retryable || is_expired(received_at, ctx.now) {
                self.pending_command = None;
                let rejection =
                    result.err().filter(|error| !matches!(error, RaftError::NotLeader(_)));
                // A leaving node keeps retrying, so do not trace the same rejection twice in a row.
                if let Some(error) = rejection.filter(|error| self.last_rejection != Some(*error)) {
                    ctx.trace(ReplicaEvent::CommandRejected(error));
                }
                self.last_rejection = rejection;
            }
        }
        let Some((joiner, as_voter)) = self.join_requests.first().copied() else { return };
        let members = self.raft().members().clone();
        if members.is_voter(joiner) || (!as_voter && members.learners.contains(&joiner)) {
            self.join_requests.remove(0);
            return;
        }
        let mut voters = members.voters.clone();
        let mut learners = members.learners.clone();
        // A *pending voter* catches up as a learner before its promotion. A new reconfiguration
        // would cancel that promotion, so wait for it, unless that node is unresponsive.
        let (min_election_timeout, _) = self.config.raft.election_timeout;
        let other_is_catching_up = self.raft().progress().iter().any(|(node, progress)| {
            let is_alive =
                progress.last_contact.is_some_and(|at| ctx.now.since(at) <= min_election_timeout);
            members.is_pending_voter(*node) && is_alive
        });
        if members.is_pending_voter(joiner) || other_is_catching_up {
            return;
        }
        learners.retain(|learner| *learner != joiner);
        if as_voter {
            voters.push(joiner);
        } else {
            learners.push(joiner);
        }
        // A failed attempt is retried when the replica next handles a message or timer.
        let _ =
            ctx.run_embedded(|raft_ctx| self.raft_mut().reconfigure(&voters, &learners, raft_ctx));
    }
}
