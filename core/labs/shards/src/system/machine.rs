//! The state machine that the simulator runs on each node of this lab. It only dispatches to a
//! server or a client, and leaves everything about disks to the Raft host.

use super::app::ShardsApp;
use super::message::{Message, Request, ShardEvent, Timer};
use super::router::{ClientConfig, ShardRouter};
use super::server::{KvHandler, Server, ServerConfig};
use alloc::boxed::Box;
use alloc::rc::Rc;
use shardlab_base::Rng;
use shardlab_base::machine::{Context, Input, Machine};
use shardlab_raft::host::{Durable, Host, Write};
use shardlab_runtime::client::{Client, NodeEvent, Reply};

/// The interface through which a node emits its effects.
pub(crate) type ProcessContext<'a> = Context<'a, Process>;

/// The volatile state of a node. Storage nodes and controllers are both servers.
#[derive(Clone, Debug)]
pub enum Process {
    Server(Box<Server>),
    Client(Box<Client<ShardRouter>>),
}

/// The settings from which a node boots, which also decide its kind.
#[derive(Clone, Debug)]
pub enum Config {
    Server(Rc<ServerConfig>),
    Client(Rc<ClientConfig>),
}

impl Machine for Process {
    type Config = Config;
    type Durable = Durable<ShardsApp>;
    type Write = Write<ShardsApp>;
    type Message = Message;
    type Timer = Timer;
    type Request = Request;
    type Reply = Reply;
    type TraceEvent = NodeEvent<ShardEvent>;

    fn boot(config: &Config, durable: &Durable<ShardsApp>, ctx: &mut Context<'_, Self>) -> Self {
        match config {
            Config::Server(config) => Self::Server(Box::new(KvHandler::boot(config, durable, ctx))),
            Config::Client(config) => Self::Client(Box::new(Client::boot(config, ctx))),
        }
    }

    fn apply_write(durable: &mut Durable<ShardsApp>, write: Write<ShardsApp>) {
        write.apply(durable);
    }

    fn step(&mut self, input: Input<Self>, ctx: &mut Context<'_, Self>) {
        match self {
            Self::Server(server) => KvHandler::step(server, input, ctx),
            Self::Client(client) => client.step(input, ctx),
        }
    }

    fn tear_write(write: Write<ShardsApp>, rng: &mut Rng) -> Option<Write<ShardsApp>> {
        <Host<ShardsApp> as Machine>::tear_write(write, rng)
    }

    fn wiped_disk(_: &Self::Config) -> Durable<ShardsApp> {
        Durable::blank()
    }

    fn corrupt(durable: &mut Durable<ShardsApp>, rng: &mut Rng) -> bool {
        <Host<ShardsApp> as Machine>::corrupt(durable, rng)
    }

    fn disk_bytes(durable: &Durable<ShardsApp>) -> u64 {
        durable.bytes()
    }

    fn message_bytes(message: &Message) -> u64 {
        message.bytes()
    }

    fn message_entries(message: &Message) -> u64 {
        message.entry_count()
    }

    #[inline]
    fn summarize_for_trace(message: &Message, digest: u64) -> Option<Message> {
        let Message::Sharding(message) = message else { return None };
        message.summarize_for_trace(digest).map(Message::Sharding)
    }

    fn write_bytes(write: &Write<ShardsApp>) -> u64 {
        write.bytes()
    }
}
