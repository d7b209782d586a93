//! The `Machine` implementation, which dispatches to a server or a client.

use super::app::Shards;
use super::message::{Message, Note, Request, Timer};
use super::reach::{ByConfiguration, ClientConfig};
use super::server::{Server, ServerConfig};
use alloc::boxed::Box;
use alloc::rc::Rc;
use shardlab_base::Rng;
use shardlab_base::machine::{Input, Machine, Turn};
use shardlab_raft::host::{Durable, Host, Label, Write};
use shardlab_runtime::client::{Client, Noted, Reply};

pub(super) type ProcessTurn<'a> = Turn<'a, Process>;

#[derive(Clone, Debug)]
pub enum Process {
    Server(Box<Server>),
    Client(Box<Client<ByConfiguration>>),
}

#[derive(Clone, Debug)]
pub enum Config {
    Server(Rc<ServerConfig>),
    Client(Rc<ClientConfig>),
}

impl Machine for Process {
    type Config = Config;
    type Durable = Durable<Shards>;
    type Write = Write<Shards>;
    type Message = Message;
    type Timer = Timer;
    type Request = Request;
    type Reply = Reply;
    type Note = Noted<Note>;

    fn boot(config: &Config, durable: &Durable<Shards>, turn: &mut Turn<'_, Self>) -> Self {
        match config {
            Config::Server(config) => Self::Server(Box::new(Server::boot(config, durable, turn))),
            Config::Client(config) => Self::Client(Box::new(Client::boot(config, turn))),
        }
    }

    fn settle(durable: &mut Durable<Shards>, write: Write<Shards>) {
        write.settle(durable);
    }

    fn step(&mut self, input: Input<Self>, turn: &mut Turn<'_, Self>) {
        match self {
            Self::Server(server) => server.step(input, turn),
            Self::Client(client) => client.step(input, turn),
        }
    }

    fn tear(write: Write<Shards>, rng: &mut Rng) -> Option<Write<Shards>> {
        <Host<Shards> as Machine>::tear(write, rng)
    }

    fn wiped_disk(_: &Self::Config) -> Durable<Shards> {
        Durable::blank()
    }

    fn corrupt(durable: &mut Durable<Shards>, rng: &mut Rng) -> bool {
        <Host<Shards> as Machine>::corrupt(durable, rng)
    }

    fn disk_bytes(durable: &Durable<Shards>) -> u64 {
        durable.bytes()
    }

    fn message_bytes(message: &Message) -> u64 {
        message.bytes()
    }

    fn message_entries(message: &Message) -> u64 {
        message.entries()
    }

    #[inline]
    fn abridged(message: &Message, digest: u64) -> Option<Message> {
        let Message::Groups(envelope) = message else { return None };
        Some(Message::Label(Label::of(envelope, digest)))
    }

    fn write_bytes(write: &Write<Shards>) -> u64 {
        write.bytes()
    }
}
