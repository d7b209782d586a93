//! The lab's `Machine`, which is the interface between the simulator and a node.
//!
//! The simulator boots a `Process` from its configuration and its disk, and then passes it one
//! input at a time. This module dispatches each input to an unreplicated node, a Raft replica or
//! the clients. It also tells the simulator how writes change a disk and how large messages are.
//! The crate root defines the terms.

use super::clients::{self, Clients};
use super::group::{GroupMember, ReplicatedWal};
use super::node::BankNode;
use super::settings::BankSettings;
use super::wal::{ACCOUNT_BYTES, DurableState, HEADER_BYTES, WalEntry};
use crate::{BankEvent, Message, Request, Timer};
use alloc::boxed::Box;
use alloc::rc::Rc;
use shardlab_base::Rng;
use shardlab_base::machine::{Context, Input, Machine};
use shardlab_raft as raft;
use shardlab_runtime::client::{NodeEvent, Reply};

/// The in-memory state of one simulated node, which a crash destroys.
#[derive(Clone, Debug)]
pub enum Process {
    /// An unreplicated shard, coordinator or timestamp oracle.
    Node(Box<BankNode>),
    /// One replica of such a node.
    Replica(Box<GroupMember>),
    /// All clients and auditors, and their coordinator if they run their own.
    Clients(Box<Clients>),
}

/// The configuration from which the corresponding `Process` boots.
#[derive(Clone, Debug)]
pub enum ProcessConfig {
    Node(Rc<BankSettings>),
    /// A replica, with the state before its first log entry.
    Replica(Rc<BankSettings>, Rc<DurableState>),
    Clients(Rc<clients::ClientsConfig>),
}

/// The part of a node that survives a crash.
#[derive(Clone, Debug, Default)]
pub struct BankDisk {
    /// The result of replaying the WAL of an unreplicated node.
    pub state: DurableState,
    /// The Raft state of a replica; `None` after a disk wipe.
    pub log: Option<Box<raft::Durable<ReplicatedWal>>>,
}

/// One write to a `BankDisk`: to its `state` or to its `log`.
#[derive(Clone, Debug)]
pub enum DiskWrite {
    Wal(WalEntry),
    Raft(Box<raft::Write<ReplicatedWal>>),
}

type RaftNode = raft::Node<ReplicatedWal>;

impl Machine for Process {
    type Config = ProcessConfig;
    type Durable = BankDisk;
    type Write = DiskWrite;
    type Message = Message;
    type Timer = Timer;
    type Request = Request;
    type Reply = Reply;
    type TraceEvent = NodeEvent<BankEvent>;

    fn boot(config: &ProcessConfig, disk: &BankDisk, ctx: &mut Context<'_, Self>) -> Self {
        match config {
            ProcessConfig::Node(settings) => {
                let mut node = BankNode::new(ctx.id, settings, &disk.state, ctx.now);
                node.recover(ctx);
                Self::Node(Box::new(node))
            }
            ProcessConfig::Replica(settings, initial_state) => {
                let blank = raft::Durable::blank();
                let log = disk.log.as_deref().unwrap_or(&blank);
                Self::Replica(Box::new(GroupMember::boot(settings, initial_state, log, ctx)))
            }
            ProcessConfig::Clients(config) => {
                let mut clients = Clients::boot(config, ctx);
                clients.start_local_coordinator(&disk.state, ctx);
                Self::Clients(Box::new(clients))
            }
        }
    }

    fn apply_write(disk: &mut BankDisk, write: DiskWrite) {
        match write {
            DiskWrite::Wal(entry) => disk.state.replay(&entry),
            DiskWrite::Raft(write) => {
                write.apply(disk.log.get_or_insert_with(|| raft::Durable::blank().into()));
            }
        }
    }

    fn step(&mut self, input: Input<Self>, ctx: &mut Context<'_, Self>) {
        // A coordinator on the clients' node shares its inputs with them.
        if let Self::Clients(clients) = self {
            clients.step_local_coordinator(&input, ctx);
        }
        match (self, input) {
            (Self::Node(node), input) => node.step(input, ctx),
            (Self::Replica(replica), input) => replica.step(input, ctx),
            (Self::Clients(clients), Input::Message { from, message }) => {
                clients.on_message(from, message, ctx);
            }
            (Self::Clients(clients), Input::Timer(timer)) => clients.on_timer(timer, ctx),
            (Self::Clients(clients), Input::Request { request, .. }) => {
                clients.on_request(&request, ctx);
            }
            (Self::Clients(_), Input::WriteFailed(_)) => {}
        }
    }

    /// Returns the part of a write that survives a crash. A torn WAL record is discarded whole.
    fn tear_write(write: DiskWrite, rng: &mut Rng) -> Option<DiskWrite> {
        match write {
            DiskWrite::Wal(_) => None,
            DiskWrite::Raft(write) => RaftNode::tear_write(*write, rng)
                .map(|partial_write| DiskWrite::Raft(Box::new(partial_write))),
        }
    }

    fn corrupt(disk: &mut BankDisk, rng: &mut Rng) -> bool {
        disk.log.as_mut().is_some_and(|log| RaftNode::corrupt(log, rng))
    }

    fn disk_bytes(disk: &BankDisk) -> u64 {
        disk.state.bytes() + disk.log.as_ref().map_or(0, |log| log.bytes())
    }

    fn message_bytes(message: &Message) -> u64 {
        let legs = match message {
            Message::Transfer { transfer, .. } => transfer.legs.len(),
            Message::Prepare(branch)
            | Message::ExecuteStep(branch)
            | Message::Compensate(branch) => branch.legs.len(),
            Message::Execute(sequenced) => sequenced.transfer.legs.len(),
            Message::QueryUnfinished(list) | Message::Unfinished(list) => list.attempts.len(),
            Message::Raft(message) => return message.bytes(),
            _ => 0,
        };
        HEADER_BYTES + legs as u64 * ACCOUNT_BYTES
    }

    fn message_entries(message: &Message) -> u64 {
        match message {
            Message::Raft(message) => message.entry_count(),
            _ => 0,
        }
    }

    fn write_bytes(write: &DiskWrite) -> u64 {
        match write {
            DiskWrite::Wal(entry) => entry.record.bytes(),
            DiskWrite::Raft(write) => write.bytes(),
        }
    }
}
