//! A shard replica: executes requests from the gateway (the node that coordinates SQL statements)
//! against its part of each table.
//!
//! A message sent after `ctx.persist` is held back until that write is durable; one sent before it
//! leaves at once.

use super::machine::{Process, SqlWalRecord};
use super::message::{Message, RequestEnvelope, ResponseEnvelope, ScanBatch, ShardRequestId};
use alloc::boxed::Box;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::machine::Context;
use shardlab_base::{BudgetRef, NodeId};
use shardlab_sql::shard::{ShardRequest, ShardResponse, ShardStore};
use shardlab_sql::{Dialect, limits};

/// Shard data, used both in memory and on disk.
#[derive(Clone, Debug)]
pub struct ShardState {
    pub store: ShardStore,
    /// Sequence number and response of the last non-transactional write, for deduplication.
    last_write: (u64, Rc<ShardResponse>),
}

impl Default for ShardState {
    fn default() -> Self {
        let store = ShardStore::new(Dialect::Postgres, limits::DEFAULT_WORK_LIMIT);
        Self { store, last_write: (0, Rc::new(ShardResponse::Done)) }
    }
}

impl ShardState {
    /// Returns the number of rows scanned.
    pub(super) fn apply_write(&mut self, seq: u64, payload: &ShardRequest) -> u64 {
        let (result, rows_scanned) = self.store.handle_metered(payload);
        self.last_write = (seq, Rc::new(result));
        rows_scanned
    }
}

#[derive(Clone, Debug)]
pub struct Shard {
    state: ShardState,
    /// Planted bug: acknowledge writes before they are durable.
    early_ack: bool,
    /// Whether reads scan in batches, between which the gateway may cancel them.
    cancellable: bool,
    reads: Vec<PendingRead>,
}

/// A read whose response is computed, but withheld until the simulated scan ends.
#[derive(Clone, Debug)]
struct PendingRead {
    requester: NodeId,
    response: Rc<ResponseEnvelope>,
    remaining_rows: u64,
}

/// Rows scanned between checks for cancellation.
const SCAN_BATCH_ROWS: u64 = 500;

type Ctx<'t, 'a> = &'t mut Context<'a, Process>;

impl Shard {
    /// `state` is what survived on disk. `budget` limits the real computation that SQL execution
    /// may do, as opposed to simulated time.
    pub(super) fn boot(
        (early_ack, cancellable): (bool, bool),
        state: Option<&ShardState>,
        budget: BudgetRef,
    ) -> Self {
        let mut state = state.cloned().unwrap_or_default();
        state.store.budget = budget;
        Self { state, early_ack, cancellable, reads: Vec::new() }
    }

    #[must_use]
    pub fn store(&self) -> &ShardStore {
        &self.state.store
    }

    #[must_use]
    pub fn pending_reads(&self) -> usize {
        self.reads.len()
    }

    pub(super) fn on_request(&mut self, from: NodeId, request: &RequestEnvelope, ctx: Ctx<'_, '_>) {
        // The gateway sets `write_seq` only on writes. Outside transactions, it detects duplicates.
        match (&*request.payload, request.write_seq) {
            (ShardRequest::InTransaction(..), Some(_)) => self.write_in_txn(from, request, ctx),
            (ShardRequest::Prepare { .. } | ShardRequest::Commit { .. }, _) => {
                self.prepare_or_commit(from, request, ctx);
            }
            (_, Some(seq)) => self.write_once(from, (request, seq), ctx),
            (_, None) => self.read(from, request, ctx),
        }
    }

    /// Buffers a transactional write in memory until prepare.
    fn write_in_txn(&mut self, from: NodeId, request: &RequestEnvelope, ctx: Ctx<'_, '_>) {
        let (result, rows_scanned) = self.state.store.handle_metered(&request.payload);
        let (request_id, result) = (request.request_id, Rc::new(result));
        ctx.send(
            from,
            Message::Response(Rc::new(ResponseEnvelope {
                request_id,
                payload: result,
                rows_scanned,
            })),
        );
    }

    /// Responds once the record is durable. Idempotent.
    fn prepare_or_commit(&mut self, from: NodeId, request: &RequestEnvelope, ctx: Ctx<'_, '_>) {
        let (result, rows_scanned) = self.state.store.handle_metered(&request.payload);
        let succeeded = matches!(result, ShardResponse::Done);
        let (request_id, result) = (request.request_id, Rc::new(result));
        let response = Message::Response(Rc::new(ResponseEnvelope {
            request_id,
            payload: result,
            rows_scanned,
        }));
        if self.early_ack {
            ctx.send(from, response.clone());
        }
        match &*request.payload {
            ShardRequest::Prepare { txn_id, .. } if succeeded => {
                if let Some(prepared) = self.state.store.prepared_txn(*txn_id) {
                    ctx.persist(SqlWalRecord::Prepare(Box::new(prepared)));
                }
            }
            ShardRequest::Commit { .. } => {
                ctx.persist(SqlWalRecord::Commit(request.payload.clone()));
            }
            _ => {}
        }
        if !self.early_ack {
            ctx.send(from, response);
        }
    }

    /// Applies a non-transactional write. A duplicate of the latest write is only acknowledged
    /// again, and one of an older write is ignored.
    fn write_once(
        &mut self,
        from: NodeId,
        (request, seq): (&RequestEnvelope, u64),
        ctx: Ctx<'_, '_>,
    ) {
        let (last_seq, _) = self.state.last_write;
        if seq < last_seq {
            return;
        }
        let is_new = seq > last_seq;
        let rows_scanned = if is_new { self.state.apply_write(seq, &request.payload) } else { 0 };
        let (_, result) = self.state.last_write.clone();
        let response = Message::Response(Rc::new(ResponseEnvelope {
            request_id: request.request_id,
            payload: result,
            rows_scanned,
        }));
        if self.early_ack {
            ctx.send(from, response.clone());
        }
        if is_new {
            ctx.persist(SqlWalRecord::Write {
                seq,
                payload: request.payload.clone(),
                // Applying the record to the simulated disk executes the write again.
                budget: self.state.store.budget,
            });
        } else {
            // Holds back the response until the original write is durable.
            ctx.fence();
        }
        if !self.early_ack {
            ctx.send(from, response);
        }
    }

    /// Computes the response immediately, but delays it by the simulated scan time.
    fn read(&mut self, from: NodeId, request: &RequestEnvelope, ctx: Ctx<'_, '_>) {
        let request_id = request.request_id;
        if self.reads.iter().any(|read| read.response.request_id == request_id) {
            // Retransmission of a read that is still in progress.
            return;
        }
        let (result, rows_scanned) = self.state.store.handle_metered(&request.payload);
        self.reads.push(PendingRead {
            requester: from,
            response: Rc::new(ResponseEnvelope {
                request_id,
                payload: Rc::new(result),
                rows_scanned,
            }),
            remaining_rows: rows_scanned,
        });
        self.scan_next_batch(self.reads.len() - 1, ctx);
    }

    /// Simulates scan time: the node sends itself a `Scan` message, for which the simulator charges
    /// processing time by row count. Its arrival calls `on_batch_scanned`.
    fn scan_next_batch(&mut self, index: usize, ctx: Ctx<'_, '_>) {
        let PendingRead { response, remaining_rows, .. } = &mut self.reads[index];
        let rows =
            if self.cancellable { SCAN_BATCH_ROWS.min(*remaining_rows) } else { *remaining_rows };
        *remaining_rows -= rows;
        ctx.send(ctx.id, Message::Scan(ScanBatch { request_id: response.request_id, rows }));
    }

    pub(super) fn cancel(&mut self, request_id: ShardRequestId) {
        self.reads.retain(|read| read.response.request_id != request_id);
    }

    pub(super) fn on_batch_scanned(&mut self, request_id: ShardRequestId, ctx: Ctx<'_, '_>) {
        if let Some(index) =
            self.reads.iter().position(|read| read.response.request_id == request_id)
        {
            if self.reads[index].remaining_rows > 0 {
                return self.scan_next_batch(index, ctx);
            }
            let PendingRead { requester, response, .. } = self.reads.remove(index);
            ctx.send(requester, Message::Response(response));
        }
    }
}
