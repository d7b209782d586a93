//! The `Machine` implementation, which dispatches to a storage node, the controller or a client.
//!
//! A failed disk write halts the process: the disk's state is unknown until the next start reads
//! it.

use super::controller::{Controller, ControllerConfig, Ledger};
use super::message::{Batch, Message, Note, Reply, Request, Timer, Write};
use super::reach::{ByPlan, ClientConfig};
use super::storage::{Storage, StorageConfig};
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::Rng;
use shardlab_base::machine::{Input, Machine, Turn};
use shardlab_runtime::client::{Client, Noted};
use shardlab_storage::{CowMap, Item};

pub(super) type ProcessTurn<'a> = Turn<'a, Process>;

#[derive(Clone, Debug)]
pub enum Process {
    Storage(Storage),
    Controller(Controller),
    Client(Client<ByPlan>),
}

#[derive(Clone, Debug)]
pub enum Config {
    Storage(Rc<StorageConfig>),
    Controller(Rc<ControllerConfig>),
    Client(Rc<ClientConfig>),
}

/// A storage node's disk.
#[derive(Clone, Debug, Default)]
pub struct Disk {
    pub shelf: CowMap<Item>,
    /// Chosen at random on formatting; 0 if unformatted, `INITIAL_DISK_ID` for a founding member.
    pub number: u64,
    /// Whether a node has booted from this disk.
    pub used: bool,
    /// Whether a record fails its checksum.
    pub damaged: bool,
}

pub const GIVEN: u64 = 1;

/// State that survives a crash.
#[derive(Clone, Debug, Default)]
pub struct Durable {
    pub disk: Disk,
    pub ledger: Option<Rc<Ledger>>,
}

impl Disk {
    fn keep(&mut self, item: &Item) {
        let known = self.shelf.get(&item.key);
        if known.is_none_or(|known| known.version < item.version) {
            self.shelf.put(item.clone());
        }
    }

    /// Marks the disk as belonging to a founding member.
    pub fn give(&mut self) {
        self.number = GIVEN;
    }

    /// Fills the disk before the first start.
    pub fn load(&mut self, batch: &Batch) {
        self.give();
        self.shelf.load(batch.items.iter().cloned(), |old, new| old.version < new.version);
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
    type Note = Noted<Note>;

    fn boot(config: &Config, durable: &Durable, turn: &mut Turn<'_, Self>) -> Self {
        match config {
            Config::Storage(config) => Self::Storage(Storage::boot(config, &durable.disk, turn)),
            Config::Controller(config) => {
                Self::Controller(Controller::boot(config, durable.ledger.as_deref(), turn))
            }
            Config::Client(config) => Self::Client(Client::boot(config, turn)),
        }
    }

    fn settle(durable: &mut Durable, write: Write) {
        match write {
            Write::Format(number) => {
                durable.disk.number = number;
                (durable.disk.used, durable.disk.damaged) = (true, false);
            }
            Write::Item(item) => durable.disk.keep(&item),
            Write::Batch(batch) => {
                for item in &batch.items {
                    durable.disk.keep(item);
                }
            }
            Write::Drop(keys) => {
                for key in keys.iter() {
                    durable.disk.shelf.take(key);
                }
            }
            Write::ClusterMap(ledger) => durable.ledger = Some(ledger),
        }
    }

    fn step(&mut self, input: Input<Self>, turn: &mut Turn<'_, Self>) {
        match self {
            Self::Storage(storage) => storage.step(turn.id, input, turn),
            Self::Controller(controller) => controller.step(input, turn),
            Self::Client(client) => client.step(input, turn),
        }
    }

    fn tear(write: Write, rng: &mut Rng) -> Option<Write> {
        match write {
            // A torn batch keeps a prefix. Single items are checksummed and therefore atomic.
            Write::Batch(batch) => {
                let kept = rng.below(batch.items.len() as u64) as usize;
                let items = batch.items[..kept].to_vec();
                (kept > 0).then(|| Write::Batch(Rc::new(Batch::new(batch.from, items))))
            }
            Write::Drop(keys) => {
                let kept = rng.below(keys.len() as u64) as usize;
                Some(Write::Drop(Rc::new(keys[..kept].to_vec())))
            }
            Write::Format(_) | Write::Item(_) | Write::ClusterMap(_) => None,
        }
    }

    fn corrupt(durable: &mut Durable, rng: &mut Rng) -> bool {
        let items: Vec<&Item> = durable.disk.shelf.iter().collect();
        if items.is_empty() {
            return false;
        }
        // A corrupt record fails its checksum at the next start and is treated as absent.
        let key = items[rng.below(items.len() as u64) as usize].key.clone();
        durable.disk.shelf.take(&key);
        durable.disk.damaged = true;
        true
    }

    fn disk_bytes(durable: &Durable) -> u64 {
        durable.disk.shelf.iter().map(Item::bytes).sum()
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
