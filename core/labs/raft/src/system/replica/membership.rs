//! Join and leave requests, and execution of admin commands on the leader.
//!
//! Only the leader can change the membership, it makes one change at a time, and it may be replaced
//! at any moment. Pending requests are kept only in memory, so a node that joins or leaves repeats
//! its request until its own log shows the change, and the leader tries its pending work again
//! after every input. A scenario does not know the leader, so it gives an admin command to every
//! replica. A follower keeps the command in case it is elected, and drops it once it knows that a
//! leader was alive to receive it.
//!
//! For example, n4 sends `JoinRequest` to n2, which redirects it to the leader n1. If n1 crashes
//! before it has proposed the change, n4's next requests reach the new leader, which starts over.
//!
//! `ctx.run_embedded` calls into the Raft node and forwards its messages, timers and disk writes.
//! The [crate documentation](crate) defines the terms.

use super::{LeaderCommand, MemberRole};
use crate::system::machine::ProcessContext;
use crate::system::message::{Message, ReplicaEvent, Timer};
use alloc::rc::Rc;
use core::mem;
use shardlab_base::{Duration, NodeId, Time};
use shardlab_raft::{Membership, RaftError};

const MEMBERSHIP_RETRY_INTERVAL: Duration = Duration::millis(100);

/// An admin command that cannot run within this time is dropped.
const COMMAND_TIMEOUT: Duration = Duration::seconds(10);

/// An admin command that has not been executed yet.
#[derive(Clone, Debug)]
pub(super) struct PendingCommand {
    command: LeaderCommand,
    origin: CommandOrigin,
}

/// The source of a pending command, which determines how long it is kept.
#[derive(Clone, Copy, Debug)]
enum CommandOrigin {
    /// The scenario gives a command only once, so a leader tries it for up to `COMMAND_TIMEOUT`.
    Scenario { received_at: Time },
    /// The leaving node repeats its request, so any leader can recreate the command. It does not
    /// expire, but a follower drops it at once.
    LeaveRequest,
}

/// A node that wants to become a member.
#[derive(Clone, Copy, Debug)]
pub(super) struct PendingJoin {
    pub(super) node: NodeId,
    pub(super) role: MemberRole,
}

impl PendingJoin {
    /// A voter also satisfies a request to be a learner.
    fn is_satisfied_by(self, members: &Membership) -> bool {
        members.is_voter(self.node)
            || (self.role == MemberRole::Learner && members.learners.contains(&self.node))
    }
}

impl super::Replica {
    /// Sends the outstanding join or leave request, if any, and schedules a retry.
    pub(super) fn send_membership_request(&mut self, ctx: &mut ProcessContext<'_>) {
        let local_id = ctx.id;
        let Some(message) = self.membership_request(local_id) else {
            // The join is over, even if a `members` command later demotes or removes this node.
            self.requested_role = None;
            return;
        };
        ctx.set_timer(Timer::MembershipRetry, MEMBERSHIP_RETRY_INTERVAL);
        let initial_voters = &self.config.initial_voters;
        let leader = self.raft().leader();
        let recipient = leader.or_else(|| {
            let index = ctx.rng.below(initial_voters.len().max(1) as u64) as usize;
            initial_voters.get(index).copied()
        });
        match recipient {
            // A leader is already a member, so its own request can only be to leave.
            Some(to) if to == local_id => self.handle_leave_request(local_id),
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
        let join = PendingJoin { node: local_id, role: self.requested_role? };
        let voter = join.role == MemberRole::Voter;
        (!join.is_satisfied_by(members)).then_some(Message::JoinRequest { voter })
    }

    #[must_use]
    pub fn is_command_pending(&self, command: &LeaderCommand) -> bool {
        self.pending_commands.iter().any(|pending| pending.command == *command)
    }

    /// Queues a command in place of an earlier one of the same kind, whose goal it overrides. A
    /// removal that a leaving node requested gives way too, because that node asks again.
    pub(super) fn queue_scenario_command(&mut self, command: LeaderCommand, received_at: Time) {
        self.pending_commands.retain(|earlier| {
            matches!(earlier.origin, CommandOrigin::Scenario { .. })
                && mem::discriminant(&earlier.command) != mem::discriminant(&command)
        });
        let origin = CommandOrigin::Scenario { received_at };
        self.pending_commands.push(PendingCommand { command, origin });
    }

    #[must_use]
    pub fn has_membership_request(&self, local_id: NodeId) -> bool {
        self.membership_request(local_id).is_some()
    }

    /// Whether the node was told to leave since it last started or was listed in `members`.
    #[must_use]
    pub fn is_leaving(&self) -> bool {
        self.is_leaving
    }

    /// Queues a join, in place of any earlier request of the same node.
    pub(super) fn handle_join_request(&mut self, join: PendingJoin) {
        self.join_requests.retain(|earlier| earlier.node != join.node);
        self.join_requests.push(join);
    }

    /// Makes the removal of `node` the pending command, unless another change is under way. The
    /// node then asks again.
    pub(super) fn handle_leave_request(&mut self, node: NodeId) {
        self.join_requests.retain(|join| join.node != node);
        let members = self.raft().members();
        if !members.contains(node) || members.is_joint() || !self.pending_commands.is_empty() {
            return;
        }
        let without_node = |list: &[NodeId]| -> Rc<[NodeId]> {
            list.iter().copied().filter(|other| *other != node).collect()
        };
        let command = LeaderCommand::ChangeMembers {
            voters: without_node(&members.voters),
            learners: without_node(&members.learners),
        };
        self.pending_commands.push(PendingCommand { command, origin: CommandOrigin::LeaveRequest });
    }

    /// Drops a follower's pending command once it is complete or a leader is known to have received
    /// it. A command derived from a leave request is dropped at once.
    ///
    /// Every replica receives the command, but it is meant for the current leader, or the next one
    /// if there is none. A follower that kept it would replay it when elected much later.
    pub(super) fn discard_obsolete_commands(&mut self) {
        let mut commands = mem::take(&mut self.pending_commands);
        commands.retain(|pending| !self.is_obsolete(pending));
        self.pending_commands = commands;
    }

    fn is_obsolete(&self, PendingCommand { command, origin }: &PendingCommand) -> bool {
        let members = self.raft().members();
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
        let min_election_timeout = self.config.raft.election_timeout.min;
        let is_left_to_leader = match *origin {
            CommandOrigin::Scenario { received_at } => {
                self.raft().has_leader_contact_since(received_at + min_election_timeout)
            }
            CommandOrigin::LeaveRequest => true,
        };
        is_complete || is_left_to_leader
    }

    /// Attempts the oldest admin command, then the oldest join request.
    pub(super) fn run_leader_commands(&mut self, ctx: &mut ProcessContext<'_>) {
        self.run_pending_command(ctx);
        self.admit_oldest_joiner(ctx);
    }

    fn run_pending_command(&mut self, ctx: &mut ProcessContext<'_>) {
        let Some(PendingCommand { command, origin }) = self.pending_commands.first().cloned()
        else {
            return;
        };
        let is_expired = match origin {
            CommandOrigin::Scenario { received_at } => ctx.now.since(received_at) > COMMAND_TIMEOUT,
            CommandOrigin::LeaveRequest => false,
        };
        let result = if is_expired {
            Err(RaftError::NotReadyToReconfigure)
        } else {
            ctx.run_embedded(|raft_ctx| match &command {
                LeaderCommand::ChangeMembers { voters, learners } => {
                    self.raft_mut().reconfigure(voters, learners, raft_ctx).map(|_| ())
                }
                LeaderCommand::Transfer(to) => self.raft_mut().transfer_leadership(*to, raft_ctx),
            })
        };
        // Only transient errors are retried, until the timeout.
        let is_retryable =
            matches!(result, Err(RaftError::NotReadyToReconfigure | RaftError::Transferring));
        if is_retryable && !is_expired {
            return;
        }
        self.pending_commands.remove(0);
        let rejection = result.err().filter(|error| !matches!(error, RaftError::NotLeader(_)));
        // A leaving node keeps retrying, so do not trace the same rejection twice in a row.
        if let Some(error) = rejection.filter(|error| self.last_rejection != Some(*error)) {
            ctx.trace(ReplicaEvent::CommandRejected(error));
        }
        self.last_rejection = rejection;
    }

    fn admit_oldest_joiner(&mut self, ctx: &mut ProcessContext<'_>) {
        let Some(join) = self.join_requests.first().copied() else { return };
        let joiner = join.node;
        let members = self.raft().members().clone();
        if join.is_satisfied_by(&members) {
            self.join_requests.remove(0);
            return;
        }
        let mut voters = members.voters.clone();
        let mut learners = members.learners.clone();
        // A *pending voter* catches up as a learner before its promotion. A new reconfiguration
        // would cancel that promotion, so wait for it, unless that node is unresponsive.
        let min_election_timeout = self.config.raft.election_timeout.min;
        let other_is_catching_up = self.raft().progress().iter().any(|peer| {
            let is_alive = peer
                .progress
                .last_contact
                .is_some_and(|last_contact| ctx.now.since(last_contact) <= min_election_timeout);
            members.is_pending_voter(peer.node) && is_alive
        });
        if members.is_pending_voter(joiner) || other_is_catching_up {
            return;
        }
        learners.retain(|learner| *learner != joiner);
        match join.role {
            MemberRole::Voter => voters.push(joiner),
            MemberRole::Learner => learners.push(joiner),
        }
        // A failed attempt is retried when the replica next handles a message or timer.
        let _ =
            ctx.run_embedded(|raft_ctx| self.raft_mut().reconfigure(&voters, &learners, raft_ctx));
    }
}
