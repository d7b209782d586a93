//! The lab's `Machine`: a database node or a client node.

use super::clients::{self, Clients};
use super::database::Database;
use super::level::Book;
use super::log::Rows;
use super::replica::{self, Replica};
use super::terminals::Terminals;
use super::{Message, Note, Request, Timer};
use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::sync::Arc;
use alloc::vec::Vec;
use shardlab_base::machine::{Effect, Input, Machine, Turn};
use shardlab_base::{NodeId, Rng};
use shardlab_isolation::{self as isolation, Level};
use shardlab_raft as raft;
use shardlab_runtime::client::{Noted, Reply};

#[derive(Clone, Debug)]
pub enum Process {
    /// An unreplicated database.
    Database(Box<Database>),
    Clients(Box<Clients>),
    Replica(Box<Replica>),
    /// The scripted sessions of a replicated database.
    Terminals(Box<Terminals>),
}

#[derive(Clone, Debug)]
pub enum Config {
    Database(Rc<Setting>),
    Clients(Rc<clients::Config>),
    Replica(Rc<replica::Config>),
    Terminals(Rc<[NodeId]>),
}

#[derive(Clone, Debug)]
pub struct Setting {
    pub book: Book,
    /// The default isolation level.
    pub level: Level,
    pub bugs: isolation::Bugs,
    /// Planted bug: acknowledge commits before they are durable.
    pub early: bool,
    /// Initial rows.
    pub rows: Rc<[(Arc<str>, i64)]>,
    /// With a workload, accesses go to the online checker instead of the full history.
    pub is_busy: bool,
    /// Commit read-only transactions through the log too, in case the leader has been deposed.
    pub confirms: bool,
    pub deadlocks: isolation::Deadlocks,
    pub hybrid: bool,
}

#[derive(Clone, Debug, Default)]
pub struct Held {
    /// Committed rows of an unreplicated database.
    pub rows: BTreeMap<Arc<str>, i64>,
    /// Set by the first write or a wipe, so that the initial rows are not loaded again.
    pub ran: bool,
    /// Raft state of a replica, which leaves `rows` empty.
    pub log: raft::Durable<Rows>,
}

/// Row values written atomically; `None` for a deletion.
#[derive(Clone, Debug)]
pub struct Kept(pub(super) Vec<(Arc<str>, Option<i64>)>);

#[derive(Clone, Debug)]
pub enum Write {
    Rows(Kept),
    Log(raft::Write<Rows>),
}

/// Runs one step of an unreplicated database and saves all its commits in a single write.
///
/// A second save would wait for the first. A later step could overtake it and then be overwritten
/// by it.
fn in_one_write(turn: &mut Turn<'_, Process>, run: impl FnOnce(&mut Turn<'_, Process>)) {
    let mut effects = Vec::new();
    let mut inner = Turn::new(turn.id, turn.now, &mut *turn.rng, &mut effects);
    inner.wall = turn.wall;
    run(&mut inner);
    let (mut rows, mut fenced): (Option<Vec<_>>, Option<Vec<_>>) = (None, None);
    for effect in effects {
        match (effect, &mut fenced) {
            (Effect::Save(Write::Rows(Kept(more))), _) => rows.get_or_insert_default().extend(more),
            (Effect::Fence, fenced) => _ = fenced.get_or_insert_default(),
            (effect, Some(fenced)) => fenced.push(effect),
            (effect, None) => replica::say(effect, turn),
        }
    }
    match rows {
        Some(rows) => turn.save(Write::Rows(Kept(rows))),
        None if fenced.is_some() => turn.fence(),
        None => {}
    }
    fenced.into_iter().flatten().for_each(|effect| replica::say(effect, turn));
}

impl Machine for Process {
    type Config = Config;
    type Durable = Held;
    type Write = Write;
    type Message = Message;
    type Timer = Timer;
    type Request = Request;
    type Reply = Reply;
    type Note = Noted<Note>;

    fn boot(config: &Config, held: &Held, turn: &mut Turn<'_, Self>) -> Self {
        match config {
            Config::Database(setting) => {
                Self::Database(Box::new(Database::boot(setting, held, turn)))
            }
            Config::Clients(config) => Self::Clients(Box::new(Clients::boot(config, turn))),
            Config::Replica(config) => Self::Replica(Box::new(Replica::boot(config, held, turn))),
            Config::Terminals(replicas) => {
                Self::Terminals(Box::new(Terminals::new(replicas.clone())))
            }
        }
    }

    fn settle(durable: &mut Held, write: Write) {
        let Kept(rows) = match write {
            Write::Rows(rows) => rows,
            Write::Log(write) => return write.settle(&mut durable.log),
        };
        durable.ran = true;
        for (name, value) in rows {
            match value {
                Some(value) => durable.rows.insert(name, value),
                None => durable.rows.remove(&name),
            };
        }
    }

    fn step(&mut self, input: Input<Self>, turn: &mut Turn<'_, Self>) {
        match (self, input) {
            (Self::Database(it), Input::Request { request: Request::Do(deed), .. }) => {
                in_one_write(turn, |turn| it.ask(&deed, turn));
            }
            (Self::Database(it), Input::Message { from, message: Message::Ask(asked) }) => {
                in_one_write(turn, |turn| it.serve(from, &asked, turn));
            }
            (Self::Database(_), Input::WriteFailed(_)) => turn.halt(),
            (Self::Clients(it), Input::Message { message: Message::Tell(told), .. }) => {
                it.hear(&told, turn);
            }
            (Self::Clients(it), Input::Timer(timer)) => it.ring(timer, turn),
            (Self::Replica(it), input) => it.step(input, turn),
            (Self::Terminals(it), Input::Request { request: Request::Do(deed), .. }) => {
                it.take(&deed, turn);
            }
            (
                Self::Terminals(it),
                Input::Message { message: Message::Answered(session, number), .. },
            ) => it.answered(&session, number, turn),
            (Self::Terminals(it), Input::Message { message: Message::Elsewhere(leader), .. }) => {
                it.elsewhere(leader, turn);
            }
            (Self::Terminals(it), Input::Timer(_)) => it.again(turn),
            (Self::Database(_), Input::Message { .. } | Input::Timer(_))
            | (
                Self::Clients(_) | Self::Terminals(_),
                Input::Message { .. } | Input::Request { .. } | Input::WriteFailed(_),
            ) => {}
        }
    }

    /// A commit is a single record, discarded if torn.
    fn tear(write: Write, rng: &mut Rng) -> Option<Write> {
        match write {
            Write::Rows(_) => None,
            Write::Log(write) => write.torn(rng).map(Write::Log),
        }
    }

    fn wiped_disk(_: &Self::Config) -> Held {
        Held { ran: true, log: raft::Durable::blank(), ..Held::default() }
    }

    fn corrupt(held: &mut Held, rng: &mut Rng) -> bool {
        held.log.damage(rng)
    }

    fn disk_bytes(held: &Held) -> u64 {
        // An unreplicated database has no log.
        let log = held.log.replica.map_or(0, |_| held.log.bytes());
        log + held.rows.keys().map(|name| name.len() as u64 + 8).sum::<u64>()
    }

    fn message_bytes(message: &Message) -> u64 {
        match message {
            Message::Ask(_) => 48,
            Message::Tell(_) => 32,
            Message::Raft(message) => message.bytes(),
            Message::Type(_) => 48,
            Message::Answered(..) | Message::Elsewhere(..) => 16,
        }
    }

    fn message_entries(message: &Message) -> u64 {
        match message {
            Message::Raft(message) => message.entries(),
            _ => 0,
        }
    }

    fn write_bytes(write: &Write) -> u64 {
        match write {
            Write::Rows(Kept(rows)) => rows.iter().map(|(name, _)| name.len() as u64 + 8).sum(),
            Write::Log(write) => write.bytes(),
        }
    }
}
