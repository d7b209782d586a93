//! A Raft node with a minimal state machine: a command count and an order-sensitive digest.

use std::rc::Rc;

use shardlab_base::Rng;
use shardlab_base::hash::mix;
use shardlab_base::machine::{Context, Embeds, Input, Machine};
use shardlab_raft::machine::{Reply, Request};
use shardlab_raft::{
    CompletedRead, Config, Durable, EntryData, IndexedEntry, Message, Node, Payload, RaftEvent,
    Timer, Write,
};

/// Commands are plain numbers, and the state is their checksum.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Default)]
pub(crate) struct TestPayload;

/// The number of applied commands, and a hash of them in order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub(crate) struct Checksum {
    pub(crate) count: u64,
    pub(crate) digest: u64,
}

impl Payload for TestPayload {
    type Command = u32;
    type State = Checksum;
    fn command_bytes(_: &u32) -> u64 {
        4
    }
    fn state_bytes(state: &Checksum) -> u64 {
        // An arbitrary simulated size that grows with the log.
        100 + 10 * state.count
    }
    fn state_digest(state: &Checksum) -> u64 {
        state.digest
    }
}

/// A node together with the state that it has applied.
#[derive(Clone, Debug)]
pub(crate) struct Replica {
    pub(crate) node: Node<TestPayload>,
    pub(crate) checksum: Checksum,
}

/// A request that the test can make of a replica.
#[derive(Clone, Debug, PartialEq, Hash)]
pub(crate) enum TestCommand {
    Raft(Request<TestPayload>),
    Compact,
}

impl Replica {
    fn apply_committed(&mut self) {
        if let Some(snapshot) = self.node.take_unapplied_snapshot() {
            self.checksum = snapshot.state;
        }
        while let Some(IndexedEntry { entry, .. }) = self.node.take_next_committed() {
            if let EntryData::Command(number) = entry.data {
                self.checksum.count += 1;
                self.checksum.digest = mix(self.checksum.digest ^ u64::from(number));
            }
        }
    }
}

/// Lets `run_embedded` run the Raft node inside this machine. Its outputs pass through unchanged.
impl Embeds<Node<TestPayload>> for Replica {
    fn lift_trace_event(event: RaftEvent<TestPayload>) -> Self::TraceEvent {
        event
    }

    fn lift_reply(reply: Reply) -> Reply {
        reply
    }
}

impl Machine for Replica {
    type Config = Rc<Config>;
    type Durable = Durable<TestPayload>;
    type Write = Write<TestPayload>;
    type Message = Message<TestPayload>;
    type Timer = Timer;
    type Request = TestCommand;
    type Reply = Reply;
    type TraceEvent = RaftEvent<TestPayload>;

    fn boot(config: &Rc<Config>, durable: &Self::Durable, ctx: &mut Context<'_, Self>) -> Self {
        let node = ctx.run_embedded(|inner| Node::start(config, durable, inner));
        let mut replica = Self { node, checksum: Checksum::default() };
        replica.apply_committed();
        replica
    }

    fn apply_write(durable: &mut Self::Durable, write: Self::Write) {
        write.apply(durable);
    }

    fn step(&mut self, input: Input<Self>, ctx: &mut Context<'_, Self>) {
        // A read is answered later, when `take_completed_read` yields its result.
        let mut deferred_read = None;
        ctx.run_embedded(|ctx: &mut Context<'_, Node<TestPayload>>| match input {
            Input::Message { from, message } => self.node.receive(from, &message, ctx),
            Input::Timer(timer) => self.node.on_timer(timer, ctx),
            Input::WriteFailed(_) => ctx.halt(),
            Input::Request { request: TestCommand::Compact, .. } => {
                self.node.compact(self.node.applied_index(), self.checksum, ctx);
            }
            Input::Request { id, request: TestCommand::Raft(request) } => {
                let result = match request {
                    Request::Campaign => {
                        self.node.campaign(ctx);
                        Ok(Reply::Accepted)
                    }
                    Request::Propose(commands) => {
                        self.node.propose(commands, ctx).map(Reply::Proposed)
                    }
                    Request::Read { lease } => {
                        deferred_read = Some(id);
                        // `read_id` comes back with the result. `client_token` identifies the
                        // caller, and only a deliberately planted bug uses it.
                        let (read_id, client_token) = (u64::from(id.0), u64::from(id.0));
                        self.node.request_read_index(read_id, client_token, lease, ctx);
                        Ok(Reply::Accepted)
                    }
                    Request::ChangeMembership { voters, learners } => {
                        self.node.reconfigure(&voters, &learners, ctx).map(|_| Reply::Accepted)
                    }
                    Request::TransferLeadership(to) => {
                        self.node.transfer_leadership(to, ctx).map(|()| Reply::Accepted)
                    }
                };
                if deferred_read.is_none() {
                    ctx.reply(id, result.unwrap_or_else(Reply::Refused));
                }
            }
        });
        self.apply_committed();
        while let Some(CompletedRead { read_id, result }) = self.node.take_completed_read() {
            let reply = result.map_or_else(Reply::Refused, Reply::ReadAt);
            ctx.reply(shardlab_base::machine::RequestId(read_id as u32), reply);
        }
    }

    fn tear_write(write: Self::Write, rng: &mut Rng) -> Option<Self::Write> {
        <Node<TestPayload> as Machine>::tear_write(write, rng)
    }

    fn wiped_disk(_: &Self::Config) -> Self::Durable {
        Durable::blank()
    }

    fn corrupt(durable: &mut Self::Durable, rng: &mut Rng) -> bool {
        <Node<TestPayload> as Machine>::corrupt(durable, rng)
    }

    fn disk_bytes(durable: &Self::Durable) -> u64 {
        durable.bytes()
    }

    fn message_bytes(message: &Self::Message) -> u64 {
        message.bytes()
    }

    fn write_bytes(write: &Self::Write) -> u64 {
        write.bytes()
    }
}
