//! Offers a program the Raft implementation of `shardlab_raft`.
//!
//! Elections and replication run here, outside the sandbox, where a heartbeat costs no JavaScript.
//! The program is only the state machine. It proposes commands, and learns through [`Input`]s which
//! commands have committed and what became of its own.
//!
//! For example, the program on the leader n1 proposes a command, which becomes entry 7 of term 2.
//! Once that commits, every member gets `Apply` for index 7, and only n1's input names the proposal,
//! whose promise then resolves. If n1 loses its leadership first, it gets `Deposed` instead: the
//! entry may be overwritten, or a later leader may commit it.

use crate::system::config::Topology;
use crate::system::protocol::{Input, Json, RaftRequestId, RaftStatus};
use alloc::collections::VecDeque;
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec;
use alloc::vec::Vec;
use shardlab_base::hash::StableHasher;
use shardlab_base::machine::Context;
use shardlab_base::{Duration, NodeId, Time};
use shardlab_raft::{
    self as raft, CompletedRead, EntryData, EntryId, Index, IndexedEntry, Membership, Role, Term,
};

// After a restart, a node has its whole log to apply. It does so in *portions*, with a pause after
// each, so that a correct program stays within its limits however long the log is.
const MAX_PORTION_ENTRIES: usize = 32;
const MAX_PORTION_BYTES: u64 = 32 << 10;
const MIN_PAUSE: Duration = Duration::millis(4);
const PAUSE_MICROS_PER_BYTE: u64 = 3;

/// Programs build their own leases, and never use this one. Setting it makes a restarted node wait
/// before it votes, which keeps the promise that it may have given before its crash.
const LEASE: Duration = Duration::millis(100);

/// The payload of a log whose commands and snapshots are JSON.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct JsonLog;

impl raft::Payload for JsonLog {
    type Command = Json;
    type State = Json;

    fn command_bytes(command: &Json) -> u64 {
        command.bytes()
    }

    fn state_bytes(state: &Json) -> u64 {
        state.bytes()
    }

    fn state_digest(state: &Json) -> u64 {
        StableHasher::of(state)
    }
}

pub(crate) type RaftNode = raft::Node<JsonLog>;
pub(crate) type RaftContext<'c> = Context<'c, RaftNode>;

/// A command of this node's program that is in the log but has not been applied.
#[derive(Clone, Copy, Debug)]
struct Proposal {
    id: RaftRequestId,
    entry_id: EntryId,
}

/// The part of the status whose changes the program is told about.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Standing {
    role: Role,
    term: Term,
    leader: Option<NodeId>,
}

impl Standing {
    fn of(node: &RaftNode) -> Self {
        Self { role: node.role(), term: node.term(), leader: node.leader() }
    }
}

/// A Raft node, with the requests that its program is waiting for.
#[derive(Clone, Debug)]
pub(crate) struct Replica {
    pub(crate) node: RaftNode,
    group_name: Rc<str>,
    /// In log order.
    proposals: VecDeque<Proposal>,
    reported_standing: Standing,
    /// No entry is applied before this time on the node's monotonic clock.
    applies_from: Time,
}

impl Replica {
    pub(crate) fn start(
        topology: &Topology,
        group: u32,
        durable: &raft::Durable<JsonLog>,
        ctx: &mut RaftContext<'_>,
    ) -> Self {
        let voters = topology.in_group(group).map(|member| member.id);
        let initial_members = Rc::new(Membership::from_voters(voters));
        let config = Rc::new(raft::Config {
            initial_members,
            lease: Some(LEASE),
            ..raft::Config::default()
        });
        let node = RaftNode::start(&config, durable, ctx);
        Self {
            group_name: format!("g{}", group + 1).into(),
            proposals: VecDeque::new(),
            reported_standing: Standing::of(&node),
            applies_from: Time::ZERO,
            node,
        }
    }

    pub(crate) fn status<'s>(&'s self, topology: &'s Topology) -> RaftStatus<'s> {
        let leader = self.node.leader().and_then(|leader| topology.member(leader));
        RaftStatus {
            group: &self.group_name,
            role: role_name(self.node.role()),
            term: self.node.term().0,
            leader: leader.map(|member| &*member.name),
            commit_index: self.node.commit_index().0,
            log_length: self.node.log().len(),
        }
    }

    /// One line for the inspector.
    pub(crate) fn describe(&self) -> String {
        let node = &self.node;
        let (role, term) = (role_name(node.role()), node.term().0);
        let (committed, applied) = (node.commit_index().0, node.applied_index().0);
        let (group, entries) = (&self.group_name, node.log().len());
        format!(
            "{role} of {group} in term {term}; committed {committed}, applied {applied}, log \
             length {entries}"
        )
    }

    /// Returns whether the command was appended.
    pub(crate) fn propose(
        &mut self,
        id: RaftRequestId,
        command: Json,
        ctx: &mut RaftContext<'_>,
    ) -> bool {
        let Ok(entry_id) = self.node.propose(vec![command], ctx) else { return false };
        self.proposals.push_back(Proposal { id, entry_id });
        true
    }

    /// Starts a round of ReadIndex, and returns whether it could. A follower could forward the
    /// request to its leader, but the exercises leave that to the program.
    pub(crate) fn confirm_leadership(
        &mut self,
        id: RaftRequestId,
        ctx: &mut RaftContext<'_>,
    ) -> bool {
        let is_leader = self.node.role() == Role::Leader;
        if is_leader {
            let (read_id, allow_lease_read) = (u64::from(id), false);
            self.node.request_read_index(read_id, read_id, allow_lease_read, ctx);
        }
        is_leader
    }

    pub(crate) fn stall_until(&mut self, time: Time) {
        self.applies_from = self.applies_from.max(time);
    }

    /// When to apply the committed entries that are still waiting, if there are any.
    pub(crate) fn next_portion_at(&self) -> Option<Time> {
        self.node.has_unapplied().then_some(self.applies_from)
    }

    /// Adds everything that the program has yet to learn.
    pub(crate) fn collect_inputs(&mut self, now: Time, inputs: &mut Vec<Input>) {
        let standing = Standing::of(&self.node);
        if core::mem::replace(&mut self.reported_standing, standing) != standing {
            inputs.push(Input::StatusChange);
        }
        if now >= self.applies_from {
            self.collect_committed(now, inputs);
        }
        let leading_term = (standing.role == Role::Leader).then_some(standing.term);
        let is_orphaned = |proposal: &mut Proposal| Some(proposal.entry_id.term) != leading_term;
        while let Some(proposal) = self.proposals.pop_front_if(is_orphaned) {
            inputs.push(Input::Deposed { id: proposal.id });
        }
        while let Some(CompletedRead { read_id, result }) = self.node.take_completed_read() {
            let id = read_id as RaftRequestId;
            inputs.push(match result {
                Ok(Index(index)) => Input::Confirmed { id, index },
                Err(_) => Input::Refused { id },
            });
        }
    }

    fn collect_committed(&mut self, now: Time, inputs: &mut Vec<Input>) {
        if let Some(snapshot) = self.node.take_unapplied_snapshot() {
            let (index, state) = (snapshot.last_included.index.0, snapshot.state.clone());
            inputs.push(Input::Snapshot { index, state });
        }
        let mut bytes = 0;
        for _ in 0..MAX_PORTION_ENTRIES {
            if bytes >= MAX_PORTION_BYTES {
                break;
            }
            let Some(IndexedEntry { index, entry }) = self.node.take_next_committed() else {
                return;
            };
            let EntryData::Command(command) = &entry.data else {
                inputs.push(Input::Skip { index: index.0 });
                continue;
            };
            bytes += command.bytes();
            // The term matters, because another leader may have put its own entry at this index.
            let entry_id = EntryId::new(index, entry.term);
            let own = self.proposals.pop_front_if(|proposal| proposal.entry_id == entry_id);
            let proposal = own.map(|proposal| proposal.id);
            inputs.push(Input::Apply { index: index.0, command: command.clone(), proposal });
        }
        self.applies_from = now + MIN_PAUSE.max(Duration::micros(bytes * PAUSE_MICROS_PER_BYTE));
    }
}

/// The names that `raft.status()` gives the roles. A pre-vote counts as a campaign.
pub(crate) fn role_name(role: Role) -> &'static str {
    match role {
        Role::Leader => "leader",
        Role::Follower => "follower",
        _ => "candidate",
    }
}
