//! The default migration strategy, iterative pre-copy: sends the shard and then deltas while the
//! source serves it, and cuts over once the lag is small.

use crate::service::Service;
use alloc::rc::Rc;

/// Approximate size limit of one copy batch, to bound head-of-line blocking.
pub const MAX_CHUNK_BYTES: u64 = 32 << 10;
/// Chunks shrink on slow links, where they would delay heartbeats and depose the target's leader.
pub const MIN_CHUNK_BYTES: u64 = 1 << 10;

/// The source cuts over once the uncopied data fits in this size.
const CUTOVER_LAG_BYTES: u64 = 2 << 10;

/// Forces a cutover, since clients may write as fast as the copy proceeds.
const MAX_ROUNDS: u32 = 8;

#[derive(Clone, Debug)]
pub struct CopyStep<S: Service> {
    pub batch: S::Batch,
    /// The cursor after this batch.
    pub end: S::Cursor,
    /// Metadata that the target needs before it can serve, such as deduplication entries and locks.
    pub handoff: Option<Rc<S::Handoff>>,
    pub is_final: bool,
}

impl<S: Service> CopyStep<S> {
    /// Attaches the handoff if the source has `stopped` serving and `end` is caught up.
    pub fn new(data: &S::Shard, batch: S::Batch, end: S::Cursor, stopped: bool) -> Self {
        let is_final = stopped && S::is_caught_up(data, &end);
        Self { batch, end, handoff: is_final.then(|| Rc::new(S::handoff(data))), is_final }
    }

    /// Reads the next batch from the shard.
    pub fn scan(
        data: &S::Shard,
        cursor: &S::Cursor,
        stopped: bool,
        max_bytes: u64,
    ) -> Option<Self> {
        let (batch, end) = S::next_batch(data, cursor, max_bytes)?;
        Some(Self::new(data, batch, end, stopped))
    }
}

/// Whether one more batch of about `max_bytes` would complete the copy.
pub fn lag_within<S: Service>(data: &S::Shard, cursor: &S::Cursor, max_bytes: u64) -> bool {
    S::next_batch(data, cursor, max_bytes).is_some_and(|(_, end)| S::is_caught_up(data, &end))
}

/// Whether the copy is far enough for the source to stop serving.
pub fn is_cutover_due<S: Service>(data: &S::Shard, cursor: &S::Cursor) -> bool {
    S::completed_rounds(cursor) >= MAX_ROUNDS || lag_within::<S>(data, cursor, CUTOVER_LAG_BYTES)
}
