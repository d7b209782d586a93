//! The interface between this lab and the simulator.
//!
//! A simulated machine is a storage node, the controller or a client, and this module passes each
//! input to the right one. It also defines the contents of a disk, and what writes and disk faults
//! do to them. The [crate documentation](crate) defines the terms.
//!
//! The storage node and the controller halt if a disk write fails: the disk's state is unknown
//! until the next start reads it.

use super::controller::{Controller, ControllerConfig, ControllerState};
use super::message::{Batch, Message, Reply, Request, RingEvent, Timer, Write};
use super::router::{ClientConfig, RingRouter};
use super::storage::{RecentWrites, Storage, StorageConfig};
use alloc::boxed::Box;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::Rng;
use shardlab_base::machine::{Context, Input, Machine};
use shardlab_runtime::client::{Client, NodeEvent};
use shardlab_storage::{CowMap, Item};

/// The clocks, RNG and effects of one step of a machine.
pub(crate) type ProcessContext<'a> = Context<'a, Process>;

/// A node of the ring lab, in one of its three roles.
#[derive(Clone, Debug)]
pub enum Process {
    Storage(Box<Storage>),
    Controller(Controller),
    Client(Client<RingRouter>),
}

/// The settings with which a machine boots, which also decide its role.
#[derive(Clone, Debug)]
pub enum Config {
    Storage(Rc<StorageConfig>),
    Controller(Rc<ControllerConfig>),
    Client(Rc<ClientConfig>),
}

/// A storage node's disk.
#[derive(Clone, Debug, Default)]
pub struct Disk {
    pub items: CowMap<Item>,
    pub(crate) recent_writes: RecentWrites,
    /// Chosen at random on formatting, unless it is `UNFORMATTED_DISK_ID` or `INITIAL_DISK_ID`.
    pub id: u64,
    /// Whether a node has booted from this disk.
    pub has_booted: bool,
    /// Whether a record fails its checksum.
    pub corrupted: bool,
}

/// The ID of a new or wiped disk, which is that of `Disk::default()`.
pub const UNFORMATTED_DISK_ID: u64 = 0;

/// The disk ID of every member of the initial map, which is made before any node has booted.
pub const INITIAL_DISK_ID: u64 = 1;

/// State that survives a crash.
#[derive(Clone, Debug, Default)]
pub struct Durable {
    pub disk: Disk,
    pub controller_state: Option<Rc<ControllerState>>,
    /// The disk was erased. A real controller would detect this by a missing initialization marker.
    pub was_wiped: bool,
}

impl Disk {
    fn put_if_newer(&mut self, item: &Item) {
        let existing = self.items.get(&item.key);
        if existing.is_none_or(|existing| existing.version < item.version) {
            self.items.put(item.clone());
        }
    }

    /// Marks the disk as belonging to an initial member.
    pub fn mark_initial_member(&mut self) {
        self.id = INITIAL_DISK_ID;
    }

    /// Fills the disk before the first start.
    pub fn preload(&mut self, batch: &Batch) {
        self.mark_initial_member();
        let should_replace = |old: &Item, new: &Item| old.version < new.version;
        self.items.bulk_insert(batch.items.iter().cloned(), should_replace);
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
    type TraceEvent = NodeEvent<RingEvent>;

    fn boot(config: &Config, durable: &Durable, ctx: &mut Context<'_, Self>) -> Self {
        match config {
            Config::Storage(config) => {
                Self::Storage(Box::new(Storage::boot(config, &durable.disk, ctx)))
            }
            Config::Controller(config) => Self::Controller(Controller::boot(config, durable, ctx)),
            Config::Client(config) => Self::Client(Client::boot(config, ctx)),
        }
    }

    fn apply_write(durable: &mut Durable, write: Write) {
        match write {
            Write::Format(id) => {
                durable.disk.id = id;
                durable.disk.has_booted = true;
                durable.disk.corrupted = false;
            }
            Write::Item { item, records } => {
                for record in records {
                    durable.disk.recent_writes.insert(record);
                }
                durable.disk.put_if_newer(&item);
            }
            Write::Batch { batch, records } => {
                for record in records {
                    durable.disk.recent_writes.insert(record);
                }
                for item in &batch.items {
                    durable.disk.put_if_newer(item);
                }
            }
            Write::DeleteKeys(keys) => {
                for key in keys.iter() {
                    durable.disk.items.remove(key);
                }
            }
            Write::ControllerState(controller_state) => {
                durable.controller_state = Some(controller_state);
            }
        }
    }

    fn step(&mut self, input: Input<Self>, ctx: &mut Context<'_, Self>) {
        match self {
            Self::Storage(storage) => storage.step(ctx.id, input, ctx),
            Self::Controller(controller) => controller.step(input, ctx),
            Self::Client(client) => client.step(input, ctx),
        }
    }

    fn wiped_disk(_: &Config) -> Durable {
        Durable { was_wiped: true, ..Durable::default() }
    }

    /// The part of `write` that reaches the disk if the node crashes in the middle of it.
    fn tear_write(write: Write, rng: &mut Rng) -> Option<Write> {
        match write {
            // A torn batch keeps its records, which are written first, and a prefix of its items.
            // Single items are checksummed and therefore atomic.
            Write::Batch { batch, .. } if batch.items.is_empty() => None,
            Write::Batch { batch, records } => {
                let prefix_len = rng.below(batch.items.len() as u64) as usize;
                let items = batch.items[..prefix_len].to_vec();
                let batch = Rc::new(Batch::new(batch.from, items));
                (prefix_len > 0).then_some(Write::Batch { batch, records })
            }
            Write::DeleteKeys(keys) => {
                let prefix_len = rng.below(keys.len() as u64) as usize;
                Some(Write::DeleteKeys(Rc::new(keys[..prefix_len].to_vec())))
            }
            Write::Format(_) | Write::Item { .. } | Write::ControllerState(_) => None,
        }
    }

    /// Corrupts a random record. Returns false if the disk has none.
    fn corrupt(durable: &mut Durable, rng: &mut Rng) -> bool {
        let items: Vec<&Item> = durable.disk.items.iter().collect();
        if items.is_empty() {
            return false;
        }
        // A corrupt record fails its checksum at the next start and is treated as absent.
        let key = items[rng.below(items.len() as u64) as usize].key.clone();
        durable.disk.items.remove(&key);
        durable.disk.corrupted = true;
        true
    }

    fn disk_bytes(durable: &Durable) -> u64 {
        durable.disk.items.iter().map(Item::bytes).sum()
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
