//! Runs a bare Raft node, with no application on top, as a simulator `Machine` for tests and
//! benchmarks. The multi-group host reuses its request and reply types.

use super::config::Config;
use super::disk::{Durable, Write};
use super::entry::Payload;
use super::entry_id::{EntryId, Index};
use super::message::{Message, RaftError, RaftEvent, Timer};
use super::node::{Node, NodeContext};
use super::read::CompletedRead;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::hash::tagged;
use shardlab_base::machine::{Context, Input, Machine, RequestId};
use shardlab_base::{NodeId, Rng};

/// An operation that a caller asks of a node.
#[derive(Clone, Debug, PartialEq)]
pub enum Request<P: Payload> {
    /// Starts an election.
    Campaign,
    /// Appends the commands to the leader's log, all or none.
    Propose(Vec<P::Command>),
    /// Requests the read index for a linearizable read.
    Read {
        /// Skip the heartbeat round if the leader holds a lease.
        lease: bool,
    },
    /// Sets the voters and learners.
    ChangeMembership {
        voters: Vec<NodeId>,
        learners: Vec<NodeId>,
    },
    TransferLeadership(NodeId),
}

// Implements `Hash` with a fixed tag per variant, which keeps trace hashes stable.
tagged!(Request<P> where P: Payload {
    0 Campaign,
    1 Propose(payload),
    2 Read { lease },
    3 ChangeMembership { voters, learners },
    4 TransferLeadership(payload),
});

/// The answer to a [`Request`].
#[derive(Clone, Debug, PartialEq)]
pub enum Reply {
    /// Appended to the leader's log; may or may not commit.
    Proposed(EntryId),
    /// A campaign, membership change or leadership transfer was accepted; it may yet fail.
    Accepted,
    /// Definitely not executed.
    Refused(RaftError),
    /// The read may be served once this index is applied.
    ReadAt(Index),
}

tagged!(Reply {
    0 Proposed(payload),
    1 Accepted,
    2 Refused(payload),
    3 ReadAt(payload),
});

impl<P: Payload> Node<P> {
    /// Starts an operation. The result of a read arrives later through `take_completed_read`, under
    /// `id`.
    pub(super) fn handle_request(
        &mut self,
        id: RequestId,
        request: Request<P>,
        ctx: &mut NodeContext<'_, P>,
    ) -> Reply {
        let result = match request {
            Request::Campaign => {
                self.campaign(ctx);
                Ok(Reply::Accepted)
            }
            Request::Propose(commands) => self.propose(commands, ctx).map(Reply::Proposed),
            Request::Read { lease } => {
                // Only a planted bug, which confuses reads with equal tokens, uses `client_token`.
                let (read_id, client_token) = (u64::from(id.0), u64::from(id.0));
                self.request_read_index(read_id, client_token, lease, ctx);
                // The caller discards this placeholder, and answers the read when it completes.
                Ok(Reply::Accepted)
            }
            Request::ChangeMembership { voters, learners } => {
                self.reconfigure(&voters, &learners, ctx).map(|_| Reply::Accepted)
            }
            Request::TransferLeadership(to) => {
                self.transfer_leadership(to, ctx).map(|()| Reply::Accepted)
            }
        };
        result.unwrap_or_else(Reply::Refused)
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
    type TraceEvent = RaftEvent<P>;

    fn boot(config: &Rc<Config>, durable: &Durable<P>, ctx: &mut Context<'_, Self>) -> Self {
        Self::start(config, durable, ctx)
    }

    fn apply_write(durable: &mut Durable<P>, write: Write<P>) {
        write.apply(durable);
    }

    fn step(&mut self, input: Input<Self>, ctx: &mut Context<'_, Self>) {
        match input {
            Input::Message { from, message } => self.receive(from, &message, ctx),
            Input::Timer(timer) => self.on_timer(timer, ctx),
            // The disk state is unknown until recovery runs.
            Input::WriteFailed(_) => return ctx.halt(),
            Input::Request { id, request } => {
                let is_read = matches!(request, Request::Read { .. });
                let reply = self.handle_request(id, request, ctx);
                // The loop below answers a read, in this step or a later one.
                if !is_read {
                    ctx.reply(id, reply);
                }
            }
        }
        // There is no application, so discard snapshots and committed entries.
        let _ = self.take_unapplied_snapshot();
        while self.take_next_committed().is_some() {}
        while let Some(CompletedRead { read_id, result }) = self.take_completed_read() {
            let reply = result.map_or_else(Reply::Refused, Reply::ReadAt);
            ctx.reply(RequestId(read_id as u32), reply);
        }
    }

    fn tear_write(write: Write<P>, rng: &mut Rng) -> Option<Write<P>> {
        write.tear(rng)
    }

    fn wiped_disk(_: &Self::Config) -> Durable<P> {
        Durable::blank()
    }

    fn corrupt(durable: &mut Durable<P>, rng: &mut Rng) -> bool {
        durable.corrupt(rng)
    }

    fn disk_bytes(durable: &Durable<P>) -> u64 {
        durable.bytes()
    }

    fn message_bytes(message: &Message<P>) -> u64 {
        message.bytes()
    }

    fn message_entries(message: &Message<P>) -> u64 {
        message.entry_count()
    }

    fn write_bytes(write: &Write<P>) -> u64 {
        write.bytes()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::TestPayload;
    use shardlab_base::Time;
    use shardlab_base::machine::Effect;

    /// The replies of a node that knows no leader.
    fn replies_to(request: Request<TestPayload>) -> Vec<Reply> {
        let mut rng = Rng::derive(/* seed */ 1, /* stream */ 1);
        let mut effects: Vec<Effect<Node<TestPayload>>> = Vec::new();
        {
            let mut ctx = Context::new(NodeId(0), Time::ZERO, &mut rng, &mut effects);
            let mut node =
                Node::<TestPayload>::start(&Rc::default(), &Durable::default(), &mut ctx);
            node.step(Input::Request { id: RequestId(1), request }, &mut ctx);
        }
        let replies = effects.into_iter().filter_map(|effect| match effect {
            Effect::Reply { reply, .. } => Some(reply),
            _ => None,
        });
        replies.collect()
    }

    #[test]
    fn each_request_gets_one_reply() {
        let refused = Reply::Refused(RaftError::NotLeader(None));
        assert_eq!(replies_to(Request::Read { lease: false }), [refused]);
        assert_eq!(replies_to(Request::Campaign), [Reply::Accepted]);
    }
}
