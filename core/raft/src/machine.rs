//! `Machine` implementation for a bare Raft node, for tests and benchmarks.

use super::config::Config;
use super::disk::{Durable, Write};
use super::entry::Payload;
use super::entry_id::{EntryId, Index};
use super::message::{Message, Note, Refusal, Timer};
use super::node::{Node, NodeTurn};
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::hash::tagged;
use shardlab_base::machine::{Input, Machine, RequestId, Turn};
use shardlab_base::{NodeId, Rng};

#[derive(Clone, Debug, PartialEq)]
pub enum Request<P: Payload> {
    /// Starts an election.
    Campaign,
    Propose(Vec<P::Command>),
    /// Requests the read index for a linearizable read.
    Read {
        /// Skip the heartbeat round if the leader holds a lease.
        lease: bool,
    },
    /// Sets the voters and learners.
    Members(Vec<NodeId>, Vec<NodeId>),
    /// Transfers leadership.
    Transfer(NodeId),
}

tagged!(Request<P> where P: Payload {
    0 Campaign,
    1 Propose(a),
    2 Read { lease },
    3 Members(a, b),
    4 Transfer(a),
});

#[derive(Clone, Debug, PartialEq)]
pub enum Reply {
    /// Appended to the leader's log; may or may not commit.
    Proposed(EntryId),
    Noted,
    /// Definitely not executed.
    Refused(Refusal),
    /// The read may be served once this index is applied.
    ReadAt(Index),
}

tagged!(Reply {
    0 Proposed(a),
    1 Noted,
    2 Refused(a),
    3 ReadAt(a),
});

impl<P: Payload> Node<P> {
    /// Read results arrive later through `next_read`, keyed by `id`.
    pub(super) fn asked(
        &mut self,
        id: RequestId,
        request: Request<P>,
        turn: &mut NodeTurn<'_, P>,
    ) -> Reply {
        let done = match request {
            Request::Campaign => {
                self.campaign(turn);
                Ok(Reply::Noted)
            }
            Request::Propose(commands) => self.propose(commands, turn).map(Reply::Proposed),
            Request::Read { lease } => {
                self.read(u64::from(id.0), u64::from(id.0), lease, turn);
                Ok(Reply::Noted)
            }
            Request::Members(voters, learners) => {
                self.reconfigure(&voters, &learners, turn).map(|_| Reply::Noted)
            }
            Request::Transfer(to) => self.transfer(to, turn).map(|()| Reply::Noted),
        };
        done.unwrap_or_else(Reply::Refused)
    }
}

impl<P: Payload> Machine for Node<P> {
    type Config = Rc<Config>;
    type Durable = Durable<P>;
    type Write = Write<P>;
    type Message = Message<P>;
    type Timer = Timer;
    type Request = Request<P>;
    type Reply = Reply;
    type Note = Note<P>;

    fn boot(config: &Rc<Config>, durable: &Durable<P>, turn: &mut Turn<'_, Self>) -> Self {
        Self::start(config, durable, turn)
    }

    fn settle(durable: &mut Durable<P>, write: Write<P>) {
        write.settle(durable);
    }

    fn step(&mut self, input: Input<Self>, turn: &mut Turn<'_, Self>) {
        match input {
            Input::Message { from, message } => self.receive(from, &message, turn),
            Input::Timer(timer) => self.ring(timer, turn),
            // The disk state is unknown until recovery runs.
            Input::WriteFailed(_) => return turn.halt(),
            Input::Request { id, request } => {
                let reply = self.asked(id, request, turn);
                if reply != Reply::Noted || !self.reading.answers.is_empty() {
                    turn.reply(id, reply);
                }
            }
        }
        let _ = self.next_installed();
        while self.next_committed().is_some() {}
        while let Some((own, index)) = self.next_read() {
            let reply = index.map_or_else(Reply::Refused, Reply::ReadAt);
            turn.reply(RequestId(own as u32), reply);
        }
    }

    fn tear(write: Write<P>, rng: &mut Rng) -> Option<Write<P>> {
        write.torn(rng)
    }

    fn wiped_disk(_: &Self::Config) -> Durable<P> {
        Durable::blank()
    }

    fn corrupt(durable: &mut Durable<P>, rng: &mut Rng) -> bool {
        durable.damage(rng)
    }

    fn disk_bytes(durable: &Durable<P>) -> u64 {
        durable.bytes()
    }

    fn message_bytes(message: &Message<P>) -> u64 {
        message.bytes()
    }

    fn message_entries(message: &Message<P>) -> u64 {
        message.entries()
    }

    fn write_bytes(write: &Write<P>) -> u64 {
        write.bytes()
    }
}
