//! A minimal embedder, whose shards are append-only lists.

use shardlab_base::Rng;
use shardlab_base::hash::StableHasher;
use shardlab_base::machine::{Context, Input, Machine};
use shardlab_raft::host::{Durable, GroupId, Write};
use shardlab_raft::{EntryId, Index};
use shardlab_sharding::app::{ApplyResult, ReplicaState, ShardsApp};
use shardlab_sharding::build::ServerConfig;
use shardlab_sharding::configuration::ShardId;
use shardlab_sharding::controller::ControllerCommand;
use shardlab_sharding::message::{ShardingEvent, ShardingMessage, ShardingTimer};
use shardlab_sharding::server::ProposalError;
use shardlab_sharding::service::NextBatch;
use shardlab_sharding::{Handler, Server, Service};
use std::rc::Rc;

/// The command that appends `value` to the list of `shard`.
#[derive(Clone, Debug, PartialEq, Hash)]
pub(crate) struct AppendCommand {
    pub(crate) shard: ShardId,
    pub(crate) value: u8,
}

/// A service in which a command appends one byte to a shard.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct List;

impl Service for List {
    type Shard = Vec<u8>;
    type Cursor = usize;
    type Batch = Vec<u8>;
    type Handoff = ();
    type CopyState = ();
    type State = ();
    type Command = AppendCommand;
    type Output = ();

    fn apply(
        replica: &mut ReplicaState<Self>,
        _: Index,
        &AppendCommand { shard, value }: &Self::Command,
    ) -> ApplyResult<Self> {
        let Some(list) = replica.store.served_shard_mut(shard) else { return ApplyResult::NoOp };
        list.push(value);
        ApplyResult::Service(())
    }

    fn command_bytes(_: &Self::Command) -> u64 {
        3
    }

    fn shard_bytes(list: &Vec<u8>) -> u64 {
        list.len() as u64
    }

    fn shard_digest(list: &Vec<u8>) -> u64 {
        StableHasher::of(list)
    }

    fn item_count(list: &Vec<u8>) -> u64 {
        list.len() as u64
    }

    fn checksum(list: &Vec<u8>) -> u64 {
        StableHasher::of(list)
    }

    fn next_batch(list: &Vec<u8>, cursor: &usize, _: u64) -> Option<NextBatch<Self>> {
        let end = list.len().min(cursor + 1);
        Some(NextBatch { batch: list.get(*cursor..end)?.to_vec(), end })
    }

    fn completed_rounds(_: &usize) -> u32 {
        0
    }

    fn is_caught_up(list: &Vec<u8>, cursor: &usize) -> bool {
        *cursor == list.len()
    }

    fn ingest(copy: &mut Vec<u8>, batch: &Vec<u8>, (): &()) {
        copy.extend(batch);
    }

    fn is_batch_empty(batch: &Vec<u8>) -> bool {
        batch.is_empty()
    }

    fn batch_bytes(batch: &Vec<u8>) -> u64 {
        batch.len() as u64
    }

    fn batch_items(batch: &Vec<u8>) -> u64 {
        batch.len() as u64
    }

    fn handoff(_: &Vec<u8>) {}

    fn apply_handoff(_: &mut Vec<u8>, (): &()) {}

    fn handoff_bytes((): &()) -> u64 {
        0
    }
}

/// The callback with which a request ended.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Outcome {
    Applied,
    Failed(ProposalError),
    Read(Option<Vec<u8>>),
    Refused,
}

/// A handler that only records the outcomes of requests, in order.
#[derive(Clone, Debug, Default)]
pub(crate) struct Recorder(pub Vec<Outcome>);

impl Handler for Recorder {
    type Service = List;
    type Machine = Node;
    type Token = ShardId;

    fn wrap_event(event: ShardingEvent<List>) -> ShardingEvent<List> {
        event
    }

    fn on_applied(
        server: &mut Server<List, Self>,
        _: GroupId,
        _: EntryId,
        _: &ApplyResult<List>,
        token: Option<ShardId>,
        _: &mut Context<'_, Node>,
    ) {
        server.handler.0.extend(token.map(|_| Outcome::Applied));
    }

    fn on_proposal_failed(
        server: &mut Server<List, Self>,
        _: GroupId,
        _: ShardId,
        error: ProposalError,
        _: &mut Context<'_, Node>,
    ) {
        server.handler.0.push(Outcome::Failed(error));
    }

    fn on_read_ready(
        server: &mut Server<List, Self>,
        group: GroupId,
        shard: ShardId,
        _: &mut Context<'_, Node>,
    ) {
        let list = server.served_shard_mut(group, shard).cloned();
        server.handler.0.push(Outcome::Read(list));
    }

    fn on_read_refused(
        server: &mut Server<List, Self>,
        _: GroupId,
        _: ShardId,
        _: &mut Context<'_, Node>,
    ) {
        server.handler.0.push(Outcome::Refused);
    }
}

/// A test's instruction to a node.
#[derive(Clone, Debug, Hash)]
pub(crate) enum Request {
    Append(GroupId, ShardId, Vec<u8>),
    Read(GroupId, ShardId),
    Submit(ControllerCommand),
}

/// A machine that consists of a server alone.
#[derive(Clone, Debug)]
pub(crate) struct Node(pub Server<List, Recorder>);

impl Machine for Node {
    type Config = Rc<ServerConfig<List>>;
    type Durable = Durable<ShardsApp<List>>;
    type Write = Write<ShardsApp<List>>;
    type Message = ShardingMessage<List>;
    type Timer = ShardingTimer;
    type Request = Request;
    type Reply = ();
    type TraceEvent = ShardingEvent<List>;

    fn boot(config: &Self::Config, durable: &Self::Durable, ctx: &mut Context<'_, Self>) -> Self {
        Self(Server::boot(config, Recorder::default(), durable, ctx))
    }

    fn step(&mut self, input: Input<Self>, ctx: &mut Context<'_, Self>) {
        match input {
            Input::Message { from, message } => self.0.on_message(from, message, ctx),
            Input::Timer(timer) => self.0.on_timer(timer, ctx),
            Input::Request { request, .. } => match request {
                Request::Append(group, shard, values) => {
                    for value in values {
                        self.0.propose(group, AppendCommand { shard, value }, shard, ctx);
                    }
                }
                Request::Read(group, shard) => {
                    self.0.read(group, /* lease */ false, shard, ctx);
                }
                Request::Submit(command) => self.0.submit(0, &Rc::new(command), ctx),
            },
            Input::WriteFailed(_) => ctx.halt(),
        }
    }

    fn apply_write(durable: &mut Self::Durable, write: Self::Write) {
        write.apply(durable);
    }

    fn tear_write(_: Self::Write, _: &mut Rng) -> Option<Self::Write> {
        None
    }

    fn corrupt(_: &mut Self::Durable, _: &mut Rng) -> bool {
        false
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
