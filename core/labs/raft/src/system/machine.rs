//! A simulated node of the Raft lab: either a replica or a client. The simulator drives it, and
//! injects disk faults such as torn writes, through the `Machine` trait.

use super::kv::Kv;
use super::message::{Message, ReplicaEvent, Reply, Request, Timer};
use super::replica::{Replica, ReplicaConfig};
use super::router::{ClientConfig, LeaderRouter};
use alloc::boxed::Box;
use alloc::rc::Rc;
use shardlab_base::Rng;
use shardlab_base::machine::{Context, Input, Machine};
use shardlab_raft as raft;
use shardlab_runtime::client::{Client, NodeEvent};

/// The clocks, RNG and effects of one step of a replica or client.
pub(crate) type ProcessContext<'a> = Context<'a, Process>;

/// The memory of one simulated machine, which a crash discards.
#[derive(Clone, Debug)]
pub enum Process {
    Replica(Box<Replica>),
    Client(Box<Client<LeaderRouter>>),
}

/// The settings with which a machine boots, which also decide its kind.
#[derive(Clone, Debug)]
pub enum Config {
    Replica(Rc<ReplicaConfig>),
    Client(Rc<ClientConfig>),
}

impl Machine for Process {
    type Config = Config;
    type Durable = raft::Durable<Kv>;
    type Write = raft::Write<Kv>;
    type Message = Message;
    type Timer = Timer;
    type Request = Request;
    type Reply = Reply;
    type TraceEvent = NodeEvent<ReplicaEvent>;

    fn boot(config: &Config, durable: &raft::Durable<Kv>, ctx: &mut Context<'_, Self>) -> Self {
        match config {
            Config::Replica(config) => Self::Replica(Box::new(Replica::boot(config, durable, ctx))),
            Config::Client(config) => Self::Client(Box::new(Client::boot(config, ctx))),
        }
    }

    fn apply_write(durable: &mut raft::Durable<Kv>, write: raft::Write<Kv>) {
        write.apply(durable);
    }

    fn step(&mut self, input: Input<Self>, ctx: &mut Context<'_, Self>) {
        match self {
            Self::Replica(replica) => replica.step(input, ctx),
            Self::Client(client) => client.step(input, ctx),
        }
    }

    fn tear_write(write: raft::Write<Kv>, rng: &mut Rng) -> Option<raft::Write<Kv>> {
        write.tear(rng)
    }

    fn wiped_disk(_: &Self::Config) -> raft::Durable<Kv> {
        raft::Durable::blank()
    }

    fn corrupt(durable: &mut raft::Durable<Kv>, rng: &mut Rng) -> bool {
        durable.corrupt(rng)
    }

    fn disk_bytes(durable: &raft::Durable<Kv>) -> u64 {
        durable.bytes()
    }

    fn message_bytes(message: &Message) -> u64 {
        message.bytes()
    }

    fn message_entries(message: &Message) -> u64 {
        message.entry_count()
    }

    fn write_bytes(write: &raft::Write<Kv>) -> u64 {
        write.bytes()
    }
}
