//! Connects the lab's nodes to the simulator.
//!
//! The simulator runs one type of `Machine` per cluster, so [`Process`] wraps the three kinds of
//! node. A node learns its kind from the configuration when it boots.

use crate::system::clients::Clients;
use crate::system::config::ClusterConfig;
use crate::system::gateway::Gateway;
use crate::system::server::{self, SqlServer};
use crate::system::service::SqlService;
use crate::{Message, Request, SqlEvent, Timer};
use alloc::boxed::Box;
use alloc::rc::Rc;
use shardlab_base::Rng;
use shardlab_base::machine::{Context, Input, Machine};
use shardlab_raft::host::{self, Host};
use shardlab_runtime::client::{NodeEvent, Reply};
use shardlab_sharding::app::ShardsApp;

/// A node's access to its clock, timers, network and trace during one step.
pub(crate) type ProcessContext<'a> = Context<'a, Process>;
type App = ShardsApp<SqlService>;
/// A node's disk, which holds Raft logs and snapshots. Only servers write to theirs.
pub type Durable = host::Durable<App>;

/// The volatile state of a node, which a crash destroys.
#[derive(Clone, Debug)]
pub enum Process {
    /// A storage node or a controller.
    Server(Box<SqlServer>),
    Gateway(Box<Gateway>),
    /// An application node.
    Clients(Box<Clients>),
}

impl Machine for Process {
    type Config = Rc<ClusterConfig>;
    type Durable = Durable;
    type Write = host::Write<App>;
    type Message = Message;
    type Timer = Timer;
    type Request = Request;
    type Reply = Reply;
    type TraceEvent = NodeEvent<SqlEvent>;

    fn boot(config: &Rc<ClusterConfig>, durable: &Durable, ctx: &mut ProcessContext<'_>) -> Self {
        match config.gateways.iter().position(|node| *node == ctx.id) {
            Some(index) => Self::Gateway(Box::new(Gateway::boot(config, index, ctx))),
            None if config.application_nodes().any(|node| node == ctx.id) => {
                Self::Clients(Box::new(Clients::boot(config, ctx)))
            }
            None => Self::Server(Box::new(server::boot(config, durable, ctx))),
        }
    }

    fn step(&mut self, input: Input<Self>, ctx: &mut ProcessContext<'_>) {
        // Any kind of node can be asked to report on a command, so these two requests are handled
        // here.
        if let Input::Request { request: Request::Refuse(alert), .. } = input {
            return ctx.trace(SqlEvent::PartError(alert));
        }
        if let Input::Request { request: Request::ReportDeferred(id), .. } = input {
            return ctx.trace(SqlEvent::CommandDeferred(id));
        }
        match self {
            Self::Server(node) => server::step(node, input, ctx),
            Self::Gateway(gateway) => gateway.step(input, ctx),
            Self::Clients(clients) => clients.step(input, ctx),
        }
    }

    fn apply_write(durable: &mut Durable, write: Self::Write) {
        write.apply(durable);
    }

    fn tear_write(write: Self::Write, rng: &mut Rng) -> Option<Self::Write> {
        Host::<App>::tear_write(write, rng)
    }

    fn wiped_disk(_: &Self::Config) -> Durable {
        Durable::blank()
    }

    fn corrupt(durable: &mut Durable, rng: &mut Rng) -> bool {
        Host::<App>::corrupt(durable, rng)
    }

    fn disk_bytes(durable: &Durable) -> u64 {
        durable.bytes()
    }

    fn message_bytes(message: &Message) -> u64 {
        message.bytes()
    }

    fn message_entries(message: &Message) -> u64 {
        message.entry_count()
    }

    fn summarize_for_trace(message: &Message, digest: u64) -> Option<Message> {
        let Message::Sharding(message) = message else { return None };
        message.summarize_for_trace(digest).map(Message::Sharding)
    }

    fn write_bytes(write: &Self::Write) -> u64 {
        write.bytes()
    }
}
