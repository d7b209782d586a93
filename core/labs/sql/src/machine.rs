//! The lab's `Machine`: a node is either the gateway or a shard.

use super::gateway::{Books, Gateway};
use super::message::Work;
use super::shard::{Shard, Shelf};
use super::spec::Hedge;
use super::{Message, Note, Request, Timer};
use alloc::boxed::Box;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::machine::{Effect, Input, Machine, Turn};
use shardlab_base::{NodeId, Rng, Span, Watch};
use shardlab_runtime::client::{Noted, Reply};
use shardlab_sql::shard::{Open, Request as Wanted};

#[derive(Clone, Debug)]
pub enum Process {
    Gateway(Box<Gateway>),
    Shard(Box<Shard>),
}

#[derive(Clone, Debug)]
pub enum Config {
    Gateway(Rc<Setting>),
    Shard {
        /// Planted bug: acknowledge writes before they are durable.
        early: bool,
        /// Scan in batches, so that a hedged read can be cancelled.
        stops: bool,
        watch: Watch,
    },
}

#[derive(Clone, Debug)]
pub struct Setting {
    /// Storage nodes: the first replica of every shard, then the second, and so on.
    pub nodes: Rc<[NodeId]>,
    /// Replicas per shard.
    pub replicas: u32,
    pub hedge: Option<Hedge>,
    /// Statement timeout.
    pub timeout: Span,
    /// Answer queries without unresponsive shards, and mark the result as partial.
    pub partial: bool,
    /// Planted bug: return partial results without marking them.
    pub hides: bool,
    pub watch: Watch,
}

/// A node's disk. Only the field for its role is set, once it has written.
#[derive(Clone, Debug, Default)]
pub struct Held {
    pub books: Option<Box<Books>>,
    pub shelf: Option<Box<Shelf>>,
}

#[derive(Clone, Debug)]
pub enum Kept {
    Books(Box<Books>),
    /// A non-transactional write: sequence number, request and the budget for applying it.
    Change(u64, Rc<Wanted>, Watch),
    /// The write set of a prepared transaction.
    Promise(Box<Open>),
    Commit(Rc<Wanted>),
}

impl Setting {
    #[must_use]
    pub fn shards(&self) -> usize {
        self.nodes.len() / (self.replicas as usize).max(1)
    }
}

/// Runs a gateway step and saves only its last snapshot, at the position of its first save.
///
/// A second save would be issued only after the first had landed. By then a later step may have
/// saved a commit decision, which the stale snapshot would overwrite.
fn with_single_save(turn: &mut Turn<'_, Process>, step: impl FnOnce(&mut Turn<'_, Process>)) {
    let mut effects = Vec::new();
    let mut first_save = None;
    let mut buffer = |effect| match (&effect, first_save) {
        (Effect::Save(_), Some(position)) => effects[position] = effect,
        (Effect::Save(_), None) => {
            first_save = Some(effects.len());
            effects.push(effect);
        }
        _ => effects.push(effect),
    };
    step(&mut Turn::passing(turn.id, turn.now, turn.rng, &mut buffer));
    for effect in effects {
        turn.emit(effect);
    }
}

impl Machine for Process {
    type Config = Config;
    type Durable = Held;
    type Write = Kept;
    type Message = Message;
    type Timer = Timer;
    type Request = Request;
    type Reply = Reply;
    type Note = Noted<Note>;

    fn boot(config: &Config, held: &Held, turn: &mut Turn<'_, Self>) -> Self {
        match config {
            Config::Gateway(setting) => {
                Self::Gateway(Box::new(Gateway::boot(setting, held.books.as_deref(), turn)))
            }
            Config::Shard { early, stops, watch } => {
                Self::Shard(Box::new(Shard::boot((*early, *stops), held.shelf.as_deref(), *watch)))
            }
        }
    }

    fn settle(durable: &mut Held, write: Kept) {
        match write {
            Kept::Books(books) => durable.books = Some(books),
            Kept::Change(number, wanted, watch) => {
                let shelf = durable.shelf.get_or_insert_default();
                shelf.store.watch = watch;
                shelf.change(number, &wanted);
            }
            Kept::Promise(open) => durable.shelf.get_or_insert_default().store.keep(*open),
            Kept::Commit(wanted) => {
                durable.shelf.get_or_insert_default().store.answer(&wanted);
            }
        }
    }

    fn step(&mut self, input: Input<Self>, turn: &mut Turn<'_, Self>) {
        match (self, input) {
            (Self::Gateway(it), Input::Request { request: Request::Run(deed, status), .. }) => {
                with_single_save(turn, |turn| it.run(&deed, status, turn));
            }
            (Self::Gateway(it), Input::Message { from, message: Message::Tell(told) }) => {
                with_single_save(turn, |turn| it.hear(from, &told, turn));
            }
            (Self::Gateway(it), Input::Timer(timer)) => {
                with_single_save(turn, |turn| it.ring(timer, turn));
            }
            (Self::Shard(it), Input::Message { from, message: Message::Ask(asked) }) => {
                it.ask(from, &asked, turn);
            }
            (Self::Shard(it), Input::Message { message: Message::Read(work), .. }) => {
                it.done(work.place, turn);
            }
            (Self::Shard(it), Input::Message { message: Message::Stop(place), .. }) => {
                it.stop(place);
            }
            (_, Input::WriteFailed(_)) => turn.halt(),
            (Self::Gateway(_), Input::Message { .. })
            | (Self::Shard(_), Input::Message { .. } | Input::Request { .. } | Input::Timer(_)) => {
            }
        }
    }

    /// Each write is a single record, discarded if torn.
    fn tear(_: Kept, _: &mut Rng) -> Option<Kept> {
        None
    }

    fn corrupt(_: &mut Held, _: &mut Rng) -> bool {
        false
    }

    fn disk_bytes(held: &Held) -> u64 {
        let parts = held.shelf.iter().flat_map(|shelf| shelf.store.parts());
        let rows = parts.flat_map(|(_, part)| part.rows());
        let rows = rows.map(|row| row.iter().map(shardlab_sql::Value::bytes).sum::<u64>()).sum();
        held.books.as_ref().map_or(rows, |books| books.bytes())
    }

    fn message_bytes(message: &Message) -> u64 {
        match message {
            Message::Ask(asked) => asked.wanted.bytes(),
            Message::Tell(told) => told.answer.bytes(),
            // A self-message that never crosses the network.
            Message::Read(_) => 0,
            Message::Stop(_) => 16,
        }
    }

    fn message_entries(message: &Message) -> u64 {
        match message {
            Message::Ask(asked) => asked.wanted.rows(),
            Message::Tell(told) => told.answer.rows(),
            Message::Read(Work { rows, .. }) => *rows,
            Message::Stop(_) => 0,
        }
    }

    fn write_bytes(write: &Kept) -> u64 {
        match write {
            Kept::Books(books) => books.bytes(),
            Kept::Change(_, wanted, _) | Kept::Commit(wanted) => wanted.bytes(),
            Kept::Promise(open) => open.bytes(),
        }
    }
}
