//! The lab's `Machine`, which dispatches to a standalone node, a Raft replica or the clients.
//!
//! The atomic commit lab models a sharded bank. A transfer consists of legs, each a debit or credit
//! of one account, and a branch holds the legs of one shard. One process runs all clients, along
//! with their "local coordinator" if the clients coordinate their own transfers.

use super::clients::{self, Clients};
use super::group::{GroupMember, ReplicatedWal};
use super::node::BankNode;
use super::settings::BankSettings;
use super::wal::{ACCOUNT_BYTES, DurableState, HEADER_BYTES, WalEntry};
use super::{BankEvent, Message, Request, Timer};
use alloc::boxed::Box;
use alloc::rc::Rc;
use shardlab_base::Rng;
use shardlab_base::machine::{Context, Input, Machine};
use shardlab_raft as raft;
use shardlab_runtime::client::{NodeEvent, Reply};

#[derive(Clone, Debug)]
pub enum Process {
    Node(Box<BankNode>),
    Replica(Box<GroupMember>),
    Clients(Box<Clients>),
}

#[derive(Clone, Debug)]
pub enum ProcessConfig {
    Node(Rc<BankSettings>),
    /// A replica, with the state before its first log entry.
    Replica(Rc<BankSettings>, Rc<DurableState>),
    Clients(Rc<clients::ClientsConfig>),
}

#[derive(Clone, Debug, Default)]
pub struct BankDisk {
    /// Used by unreplicated nodes.
    pub state: DurableState,
    /// Used by replicas; `None` after a disk wipe.
    pub log: Option<Box<raft::Durable<ReplicatedWal>>>,
}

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
                let mut node = BankNode::new(settings, &disk.state, ctx.now);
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

    /// A torn WAL record is discarded.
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
