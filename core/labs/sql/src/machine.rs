//! The SQL lab's `Machine`, the state machine that the simulator runs on each node. A node is
//! either a shard replica or the gateway, which plans statements and coordinates transactions.
//!
//! A `budget` is an optional limit on the work that executing SQL may take. A write record carries
//! one because applying the record to the disk executes the write again.
//!
//! A *snapshot* here is the gateway's whole persisted state, not an MVCC snapshot.

use super::gateway::{Gateway, GatewaySnapshot};
use super::message::ScanBatch;
use super::shard::{Shard, ShardState};
use super::spec::HedgePolicy;
use super::{Message, Request, SqlEvent, Timer};
use alloc::boxed::Box;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::machine::{Context, Effect, Input, Machine};
use shardlab_base::{BudgetRef, Duration, NodeId, Rng};
use shardlab_runtime::client::{NodeEvent, Reply};
use shardlab_sql::shard::{ShardRequest, ShardTxn};

/// Simulated wire size of `Message::Cancel`.
const CANCEL_BYTES: u64 = 16;

#[derive(Clone, Debug)]
pub enum Process {
    Gateway(Box<Gateway>),
    Shard(Box<Shard>),
}

#[derive(Clone, Debug)]
pub enum Config {
    Gateway(Rc<GatewayConfig>),
    Shard {
        /// Planted bug: acknowledge writes before they are durable.
        early_ack: bool,
        /// Scan in batches, so that a hedged read can be cancelled.
        cancellable: bool,
        budget: BudgetRef,
    },
}

#[derive(Clone, Debug)]
pub struct GatewayConfig {
    /// Storage nodes: the first replica of every shard, then the second, and so on.
    pub nodes: Rc<[NodeId]>,
    /// Replicas per shard.
    pub replicas: u32,
    pub hedge: Option<HedgePolicy>,
    /// Statement timeout.
    pub timeout: Duration,
    /// Answer queries without unresponsive shards, and mark the result as partial.
    pub allow_partial: bool,
    /// Planted bug: return partial results without marking them.
    pub omit_partial_flag: bool,
    pub budget: BudgetRef,
}

/// A node's disk. A gateway uses only `gateway`, and a shard replica only `shard`.
#[derive(Clone, Debug, Default)]
pub struct SqlDurableState {
    pub gateway: Option<Box<GatewaySnapshot>>,
    pub shard: Option<Box<ShardState>>,
}

#[derive(Clone, Debug)]
pub enum SqlWalRecord {
    /// Replaces the gateway's entire durable state.
    Snapshot(Box<GatewaySnapshot>),
    /// A non-transactional write.
    Write {
        /// The shard keeps its last write's sequence number to recognize a retransmission.
        seq: u64,
        payload: Rc<ShardRequest>,
        budget: BudgetRef,
    },
    /// The write set of a prepared transaction.
    Prepare(Box<ShardTxn>),
    /// The request that commits a transaction on this shard.
    Commit(Rc<ShardRequest>),
}

impl GatewayConfig {
    #[must_use]
    pub fn shard_count(&self) -> usize {
        self.nodes.len() / (self.replicas as usize).max(1)
    }
}

/// Runs a gateway step and merges its `Persist` effects: the last snapshot takes the place of the
/// first, and the others are dropped.
///
/// The effects after a `Persist` are held back until it is durable, so a second `Persist` would be
/// issued late. By then a later step may have persisted a commit decision, which the stale snapshot
/// would overwrite.
fn with_single_persist(
    ctx: &mut Context<'_, Process>,
    step: impl FnOnce(&mut Context<'_, Process>),
) {
    let mut effects = Vec::new();
    let mut first_persist_index = None;
    let mut buffer = |effect| match (&effect, first_persist_index) {
        (Effect::Persist(_), Some(position)) => effects[position] = effect,
        (Effect::Persist(_), None) => {
            first_persist_index = Some(effects.len());
            effects.push(effect);
        }
        _ => effects.push(effect),
    };
    step(&mut Context::with_callback(ctx.id, ctx.now, ctx.rng, &mut buffer));
    for effect in effects {
        ctx.emit(effect);
    }
}

impl Machine for Process {
    type Config = Config;
    type Durable = SqlDurableState;
    type Write = SqlWalRecord;
    type Message = Message;
    type Timer = Timer;
    type Request = Request;
    type Reply = Reply;
    type TraceEvent = NodeEvent<SqlEvent>;

    fn boot(config: &Config, durable: &SqlDurableState, ctx: &mut Context<'_, Self>) -> Self {
        match config {
            Config::Gateway(gateway_config) => Self::Gateway(Box::new(Gateway::boot(
                gateway_config,
                durable.gateway.as_deref(),
                ctx,
            ))),
            Config::Shard { early_ack, cancellable, budget } => Self::Shard(Box::new(Shard::boot(
                (*early_ack, *cancellable),
                durable.shard.as_deref(),
                *budget,
            ))),
        }
    }

    fn apply_write(durable: &mut SqlDurableState, write: SqlWalRecord) {
        match write {
            SqlWalRecord::Snapshot(snapshot) => durable.gateway = Some(snapshot),
            SqlWalRecord::Write { seq, payload, budget } => {
                let state = durable.shard.get_or_insert_default();
                state.store.budget = budget;
                state.apply_write(seq, &payload);
            }
            SqlWalRecord::Prepare(prepared) => {
                durable.shard.get_or_insert_default().store.restore_prepared(*prepared);
            }
            SqlWalRecord::Commit(payload) => {
                durable.shard.get_or_insert_default().store.handle(&payload);
            }
        }
    }

    fn step(&mut self, input: Input<Self>, ctx: &mut Context<'_, Self>) {
        match (self, input) {
            (
                Self::Gateway(gateway),
                Input::Request { request: Request::Run(command, txn_status), .. },
            ) => {
                with_single_persist(ctx, |ctx| gateway.on_request(&command, txn_status, ctx));
            }
            (
                Self::Gateway(gateway),
                Input::Message { from, message: Message::Response(response) },
            ) => {
                with_single_persist(ctx, |ctx| gateway.on_response(from, &response, ctx));
            }
            (Self::Gateway(gateway), Input::Timer(timer)) => {
                with_single_persist(ctx, |ctx| gateway.on_timer(timer, ctx));
            }
            (Self::Shard(shard), Input::Message { from, message: Message::Request(request) }) => {
                shard.on_request(from, &request, ctx);
            }
            (Self::Shard(shard), Input::Message { message: Message::Scan(batch), .. }) => {
                shard.on_batch_scanned(batch.request_id, ctx);
            }
            (Self::Shard(shard), Input::Message { message: Message::Cancel(request_id), .. }) => {
                shard.cancel(request_id);
            }
            (_, Input::WriteFailed(_)) => ctx.halt(),
            (Self::Gateway(_), Input::Message { .. })
            | (Self::Shard(_), Input::Message { .. } | Input::Request { .. } | Input::Timer(_)) => {
            }
        }
    }

    /// Each write is a single record, discarded if torn.
    fn tear_write(_: SqlWalRecord, _: &mut Rng) -> Option<SqlWalRecord> {
        None
    }

    /// This lab does not model disk corruption.
    fn corrupt(_: &mut SqlDurableState, _: &mut Rng) -> bool {
        false
    }

    fn disk_bytes(durable: &SqlDurableState) -> u64 {
        let partitions = durable.shard.iter().flat_map(|state| state.store.partitions());
        let rows = partitions.flat_map(|(_, partition)| partition.rows());
        let row_bytes =
            rows.map(|row| row.iter().map(shardlab_sql::Value::size_bytes).sum::<u64>()).sum();
        durable.gateway.as_ref().map_or(row_bytes, |snapshot| snapshot.bytes())
    }

    fn message_bytes(message: &Message) -> u64 {
        match message {
            Message::Request(request) => request.payload.bytes(),
            Message::Response(response) => response.payload.bytes(),
            // A shard sends `Scan` to itself, to be charged CPU time for a batch of scanned rows.
            Message::Scan(_) => 0,
            Message::Cancel(_) => CANCEL_BYTES,
        }
    }

    /// The number of rows for which the simulator charges CPU time.
    fn message_entries(message: &Message) -> u64 {
        match message {
            Message::Request(request) => request.payload.row_count(),
            Message::Response(response) => response.payload.row_count(),
            Message::Scan(ScanBatch { rows, .. }) => *rows,
            Message::Cancel(_) => 0,
        }
    }

    fn write_bytes(write: &SqlWalRecord) -> u64 {
        match write {
            SqlWalRecord::Snapshot(snapshot) => snapshot.bytes(),
            SqlWalRecord::Write { payload, .. } | SqlWalRecord::Commit(payload) => payload.bytes(),
            SqlWalRecord::Prepare(prepared) => prepared.bytes(),
        }
    }
}
