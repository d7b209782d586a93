//! The lab's `Machine`, which dispatches to a standalone node, a Raft replica or the clients.

use super::books::{Books, ENTRY, HEAD, Line};
use super::clients::{self, Clients};
use super::group::{Member, Records};
use super::node::Node;
use super::setting::Setting;
use super::{Message, Note, Request, Timer};
use alloc::boxed::Box;
use alloc::rc::Rc;
use shardlab_base::Rng;
use shardlab_base::machine::{Input, Machine, Turn};
use shardlab_raft as raft;
use shardlab_runtime::client::{Noted, Reply};

#[derive(Clone, Debug)]
pub enum Process {
    Node(Box<Node>),
    Member(Box<Member>),
    Clients(Box<Clients>),
}

#[derive(Clone, Debug)]
pub enum Config {
    Node(Rc<Setting>),
    /// A replica, with the state before its first log entry.
    Member(Rc<Setting>, Rc<Books>),
    Clients(Rc<clients::Config>),
}

#[derive(Clone, Debug, Default)]
pub struct Disk {
    /// Used by unreplicated nodes.
    pub books: Books,
    /// Used by replicas; `None` after a disk wipe.
    pub log: Option<Box<raft::Durable<Records>>>,
}

#[derive(Clone, Debug)]
pub enum Write {
    Line(Line),
    Raft(Box<raft::Write<Records>>),
}

type Log = raft::Node<Records>;

impl Machine for Process {
    type Config = Config;
    type Durable = Disk;
    type Write = Write;
    type Message = Message;
    type Timer = Timer;
    type Request = Request;
    type Reply = Reply;
    type Note = Noted<Note>;

    fn boot(config: &Config, disk: &Disk, turn: &mut Turn<'_, Self>) -> Self {
        match config {
            Config::Node(setting) => {
                let mut node = Node::new(setting, &disk.books, turn.now);
                node.recover(turn);
                Self::Node(Box::new(node))
            }
            Config::Member(setting, opening) => {
                let blank = raft::Durable::blank();
                let log = disk.log.as_deref().unwrap_or(&blank);
                Self::Member(Box::new(Member::boot(setting, opening, log, turn)))
            }
            Config::Clients(config) => {
                let mut clients = Clients::boot(config, turn);
                clients.start_own(&disk.books, turn);
                Self::Clients(Box::new(clients))
            }
        }
    }

    fn settle(disk: &mut Disk, write: Write) {
        match write {
            Write::Line(line) => disk.books.read(&line),
            Write::Raft(write) => {
                write.settle(disk.log.get_or_insert_with(|| raft::Durable::blank().into()));
            }
        }
    }

    fn step(&mut self, input: Input<Self>, turn: &mut Turn<'_, Self>) {
        if let Self::Clients(it) = self {
            it.coordinate(&input, turn);
        }
        match (self, input) {
            (Self::Node(it), input) => it.step(input, turn),
            (Self::Member(it), input) => it.step(input, turn),
            (Self::Clients(it), Input::Message { from, message }) => it.hear(from, message, turn),
            (Self::Clients(it), Input::Timer(timer)) => it.ring(timer, turn),
            (Self::Clients(it), Input::Request { request, .. }) => it.obey(&request, turn),
            (Self::Clients(_), Input::WriteFailed(_)) => {}
        }
    }

    /// A torn WAL record is discarded.
    fn tear(write: Write, rng: &mut Rng) -> Option<Write> {
        match write {
            Write::Line(_) => None,
            Write::Raft(write) => Log::tear(*write, rng).map(|rest| Write::Raft(Box::new(rest))),
        }
    }

    fn corrupt(disk: &mut Disk, rng: &mut Rng) -> bool {
        disk.log.as_mut().is_some_and(|log| Log::corrupt(log, rng))
    }

    fn disk_bytes(disk: &Disk) -> u64 {
        disk.books.bytes() + disk.log.as_ref().map_or(0, |log| log.bytes())
    }

    fn message_bytes(message: &Message) -> u64 {
        let legs = match message {
            Message::Pay(transfer, _) => transfer.legs.len(),
            Message::Prepare(work) | Message::Step(work) | Message::Undo(work) => work.legs.len(),
            Message::Run(ordered) => ordered.transfer.legs.len(),
            Message::Raft(message) => return message.bytes(),
            _ => 0,
        };
        HEAD + legs as u64 * ENTRY
    }

    fn write_bytes(write: &Write) -> u64 {
        match write {
            Write::Line(line) => line.1.bytes(),
            Write::Raft(write) => write.bytes(),
        }
    }
}
