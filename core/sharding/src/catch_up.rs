//! The default migration strategy, catch-up. It is the iterative pre-copy that is used for live
//! migration of virtual machines.
//!
//! Stopping a shard while it is copied would make it unavailable for a time proportional to its
//! size. The source therefore keeps serving while it sends the shard, and then sends the writes
//! made meanwhile, in rounds that get shorter. It stops serving (the cutover) once at most about 2
//! kB remain. If clients write so fast that this never happens, it stops after eight rounds and
//! accepts a longer outage. No write is lost, because the final chunk is read only after the source
//! has stopped.
//!
//! For example, if the first round takes 10 s and clients write 10 MB in that time, a second round
//! of 0.1 s leaves 100 kB, and a third leaves 1 kB. Only that kilobyte is sent during the outage.
//!
//! The [crate documentation](crate) defines cursors and handoffs.

use crate::service::{NextBatch, Service};
use alloc::rc::Rc;

/// Approximate size limit of one copy batch, to bound head-of-line blocking.
pub const MAX_CHUNK_BYTES: u64 = 32 << 10;
/// Chunks shrink on slow links, where they would delay heartbeats and depose the target's leader.
pub const MIN_CHUNK_BYTES: u64 = 1 << 10;

/// The source cuts over once the uncopied data fits in this size.
const CUTOVER_LAG_BYTES: u64 = 2 << 10;

/// Forces a cutover, since clients may write as fast as the copy proceeds.
const MAX_ROUNDS: u32 = 8;

/// The contents of the next chunk, as chosen by a migration strategy.
#[derive(Clone, Debug)]
pub struct CopyStep<S: Service> {
    pub batch: S::Batch,
    /// The cursor after this batch.
    pub end: S::Cursor,
    /// Metadata that the target needs before it can serve, such as deduplication entries and locks.
    pub handoff: Option<Rc<S::Handoff>>,
    /// The target has the whole shard after this step.
    pub is_final: bool,
}

impl<S: Service> CopyStep<S> {
    /// Attaches the handoff if the source has `stopped` serving and `end` is caught up.
    pub fn new(data: &S::Shard, batch: S::Batch, end: S::Cursor, stopped: bool) -> Self {
        let is_final = stopped && S::is_caught_up(data, &end);
        Self { batch, end, handoff: is_final.then(|| Rc::new(S::handoff(data))), is_final }
    }

    /// Reads the next batch from the shard; `None` if the cursor is ahead of this replica.
    /// `stopped` means that the source no longer serves the shard.
    pub fn scan(
        data: &S::Shard,
        cursor: &S::Cursor,
        stopped: bool,
        max_bytes: u64,
    ) -> Option<Self> {
        let NextBatch { batch, end } = S::next_batch(data, cursor, max_bytes)?;
        Some(Self::new(data, batch, end, stopped))
    }
}

/// Whether one more batch of about `max_bytes` would complete the copy.
pub fn lag_within<S: Service>(data: &S::Shard, cursor: &S::Cursor, max_bytes: u64) -> bool {
    S::next_batch(data, cursor, max_bytes).is_some_and(|next| S::is_caught_up(data, &next.end))
}

/// Whether the copy is far enough for the source to stop serving.
pub fn is_cutover_due<S: Service>(data: &S::Shard, cursor: &S::Cursor) -> bool {
    S::completed_rounds(cursor) >= MAX_ROUNDS || lag_within::<S>(data, cursor, CUTOVER_LAG_BYTES)
}
