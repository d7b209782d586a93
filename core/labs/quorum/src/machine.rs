//! The `Machine` implementation, which dispatches to a storage node or a client.

use super::message::{Message, Note, Reply, Request, Timer, Write};
use super::node::{Node, NodeConfig};
use super::reach::{ByHomes, ClientConfig};
use super::record::Record;
use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::Rng;
use shardlab_base::machine::{Input, Machine, Turn};
use shardlab_quorum::Hint;
use shardlab_runtime::client::{Client, Noted};
use shardlab_storage::CowMap;

pub(super) type ProcessTurn<'a> = Turn<'a, Process>;

#[derive(Clone, Debug)]
pub enum Process {
    Node(Box<Node>),
    Client(Client<ByHomes>),
}

#[derive(Clone, Debug)]
pub enum Config {
    Node(Rc<NodeConfig>),
    Client(Rc<ClientConfig>),
}

/// State that survives a crash.
#[derive(Clone, Debug, Default)]
pub struct Durable {
    pub records: CowMap<Record>,
    /// Hints by ID.
    pub hints: BTreeMap<u64, Hint<Record>>,
    /// The disk was wiped and is not yet rebuilt. Models the absence of an initialization marker.
    pub emptied: bool,
}

impl Machine for Process {
    type Config = Config;
    type Durable = Durable;
    type Write = Write;
    type Message = Message;
    type Timer = Timer;
    type Request = Request;
    type Reply = Reply;
    type Note = Noted<Note>;

    fn boot(config: &Config, durable: &Durable, turn: &mut Turn<'_, Self>) -> Self {
        match config {
            Config::Node(config) => Self::Node(Box::new(Node::boot(config, durable, turn))),
            Config::Client(config) => Self::Client(Client::boot(config, turn)),
        }
    }

    fn settle(durable: &mut Durable, write: Write) {
        match write {
            Write::Record(record) => {
                durable.records.put(*record);
            }
            Write::Records(records) => {
                for record in records.iter() {
                    durable.records.put(record.clone());
                }
            }
            Write::Hint(hint) => {
                durable.hints.insert(hint.number, *hint);
            }
            Write::HintDone(number) => {
                durable.hints.remove(&number);
            }
            Write::Forget(key) => {
                durable.records.take(&key);
            }
            Write::Whole => durable.emptied = false,
        }
    }

    fn step(&mut self, input: Input<Self>, turn: &mut Turn<'_, Self>) {
        match self {
            Self::Node(node) => node.step(input, turn),
            Self::Client(client) => client.step(input, turn),
        }
    }

    fn tear(write: Write, rng: &mut Rng) -> Option<Write> {
        match write {
            // A torn batch keeps a prefix. Single records are checksummed and therefore atomic.
            Write::Records(records) => {
                let kept = rng.below(records.len() as u64) as usize;
                (kept > 0).then(|| Write::Records(Rc::new(records[..kept].to_vec())))
            }
            Write::Record(_)
            | Write::Hint(_)
            | Write::HintDone(_)
            | Write::Forget(_)
            | Write::Whole => None,
        }
    }

    /// A wiped disk lacks the initialization marker until its rebuild completes, whatever else is
    /// written to it.
    fn wiped_disk(_: &Self::Config) -> Durable {
        Durable { emptied: true, ..Durable::default() }
    }

    fn corrupt(durable: &mut Durable, rng: &mut Rng) -> bool {
        let records: Vec<&Record> = durable.records.iter().collect();
        if records.is_empty() {
            return false;
        }
        // A corrupt record fails its checksum at the next start and is treated as absent.
        let key = records[rng.below(records.len() as u64) as usize].key.clone();
        durable.records.take(&key);
        true
    }

    fn disk_bytes(durable: &Durable) -> u64 {
        let records: u64 = durable.records.iter().map(Record::bytes).sum();
        records + durable.hints.values().map(|hint| hint.what.bytes()).sum::<u64>()
    }

    fn message_bytes(message: &Message) -> u64 {
        message.bytes()
    }

    fn message_entries(message: &Message) -> u64 {
        message.entries()
    }

    fn write_bytes(write: &Write) -> u64 {
        write.bytes()
    }
}
