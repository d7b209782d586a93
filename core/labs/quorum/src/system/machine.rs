//! The interface between this lab and the simulator.
//!
//! A simulated machine is a storage node or a client, and this module passes each input to the
//! right one. It also defines the contents of a node's disk, and what writes and disk faults do to
//! them. The [crate documentation](crate) defines the terms.

use super::message::{Message, QuorumEvent, Reply, Request, Timer, Write};
use super::node::{Node, NodeConfig};
use super::record::Record;
use super::router::{ClientConfig, QuorumRouter};
use crate::system::replication::Hint;
use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::Rng;
use shardlab_base::machine::{Context, Input, Machine};
use shardlab_runtime::client::{Client, NodeEvent};
use shardlab_storage::CowMap;

/// The clocks, RNG and effects of one step of a node or client.
pub(crate) type ProcessContext<'a> = Context<'a, Process>;

/// The memory of one simulated machine, which a crash discards.
#[derive(Clone, Debug)]
pub enum Process {
    Node(Box<Node>),
    Client(Box<Client<QuorumRouter>>),
}

/// The settings with which a machine boots, which also decide its kind.
#[derive(Clone, Debug)]
pub enum Config {
    Node(Rc<NodeConfig>),
    Client(Rc<ClientConfig>),
}

/// State that survives a crash.
#[derive(Clone, Debug, Default)]
pub struct Durable {
    pub records: CowMap<Record>,
    /// Hinted handoff: writes held for unreachable replicas, by hint ID.
    pub hints: BTreeMap<u64, Hint<Record>>,
    /// The disk was wiped and its records are not yet rebuilt from peers. A real node would detect
    /// this by a missing initialization marker.
    pub wiped: bool,
    /// The number of records that fail their checksum and have not been rebuilt.
    pub corrupt_records: u32,
}

impl Durable {
    /// Whether a node that boots from this disk can tell that records are missing.
    #[must_use]
    pub fn needs_rebuild(&self) -> bool {
        self.wiped || self.corrupt_records > 0
    }
}

impl Machine for Process {
    type Config = Config;
    type Durable = Durable;
    type Write = Write;
    type Message = Message;
    type Timer = Timer;
    type Request = Request;
    type Reply = Reply;
    type TraceEvent = NodeEvent<QuorumEvent>;

    fn boot(config: &Config, durable: &Durable, ctx: &mut Context<'_, Self>) -> Self {
        match config {
            Config::Node(config) => Self::Node(Box::new(Node::boot(config, durable, ctx))),
            Config::Client(config) => Self::Client(Box::new(Client::boot(config, ctx))),
        }
    }

    fn apply_write(durable: &mut Durable, write: Write) {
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
                durable.hints.insert(hint.id, *hint);
            }
            Write::RemoveHint { hint_id } => {
                durable.hints.remove(&hint_id);
            }
            Write::RemoveKey(key) => {
                durable.records.remove(&key);
            }
            Write::RebuildComplete { corrupt_records } => {
                durable.wiped = false;
                durable.corrupt_records = durable.corrupt_records.saturating_sub(corrupt_records);
            }
        }
    }

    fn step(&mut self, input: Input<Self>, ctx: &mut Context<'_, Self>) {
        match self {
            Self::Node(node) => node.step(input, ctx),
            Self::Client(client) => {
                if let Input::Request { request: Request::SetLevels(levels), .. } = &input {
                    client.router_mut().levels = *levels;
                }
                client.step(input, ctx);
            }
        }
    }

    /// The part of `write` that reaches the disk if the node crashes in the middle of it.
    fn tear_write(write: Write, rng: &mut Rng) -> Option<Write> {
        match write {
            // A torn batch keeps a prefix. Single records are checksummed and therefore atomic.
            Write::Records(records) => {
                let prefix_len = rng.below(records.len() as u64) as usize;
                (prefix_len > 0).then(|| Write::Records(Rc::new(records[..prefix_len].to_vec())))
            }
            Write::Record(_)
            | Write::Hint(_)
            | Write::RemoveHint { .. }
            | Write::RemoveKey(_)
            | Write::RebuildComplete { .. } => None,
        }
    }

    /// The state after a disk wipe. Only `Write::RebuildComplete` clears the `wiped` flag.
    fn wiped_disk(_: &Self::Config) -> Durable {
        Durable { wiped: true, ..Durable::default() }
    }

    /// Corrupts a random record. Returns false if the disk has none.
    fn corrupt(durable: &mut Durable, rng: &mut Rng) -> bool {
        let records: Vec<&Record> = durable.records.iter().collect();
        if records.is_empty() {
            return false;
        }
        // A corrupt record fails its checksum at the next start, which triggers a rebuild.
        let key = records[rng.below(records.len() as u64) as usize].key.clone();
        durable.records.remove(&key);
        durable.corrupt_records += 1;
        true
    }

    fn disk_bytes(durable: &Durable) -> u64 {
        let records: u64 = durable.records.iter().map(Record::bytes).sum();
        records + durable.hints.values().map(|hint| hint.payload.bytes()).sum::<u64>()
    }

    fn message_bytes(message: &Message) -> u64 {
        message.bytes()
    }

    /// The number of items in the message, each of which costs simulated CPU time.
    fn message_entries(message: &Message) -> u64 {
        message.entry_count()
    }

    fn write_bytes(write: &Write) -> u64 {
        write.bytes()
    }
}
