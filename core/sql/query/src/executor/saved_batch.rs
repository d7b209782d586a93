//! Batches that outlive the call that has emitted them.
//!
//! A batch only borrows its chunks (see `batch`), so it is valid only while its sink runs. However,
//! `prefetch` must hold batches back, and `invariant_join` must emit them again. Saving a batch
//! clones its chunks, which share their rows and vectors with the originals, so no value is copied.

use super::batch::{Batch, ChunkSelection};
use super::{Executor, PhysicalPlan};
use crate::storage::{AccessPath, Chunk};
use alloc::vec::Vec;

/// The memory of an entry in a selection vector, or of a reference to a column vector.
const REFERENCE_BYTES: u64 = 8;

/// The owned form of a [`Batch`].
#[derive(Debug)]
pub(super) struct SavedBatch {
    inputs: Vec<SavedInput>,
    len: usize,
}

/// The owned form of a [`ChunkSelection`].
#[derive(Debug)]
struct SavedInput {
    chunk: Chunk,
    selection: Option<Vec<u32>>,
    width: usize,
}

impl SavedBatch {
    pub(super) fn new(batch: Batch<'_>) -> Self {
        let inputs = batch.inputs.into_iter().map(|input| SavedInput {
            chunk: input.chunk.clone(),
            selection: input.selection,
            width: input.width,
        });
        Self { inputs: inputs.collect(), len: batch.len }
    }

    pub(super) fn to_batch(&self) -> Batch<'_> {
        let inputs = self.inputs.iter().map(|input| ChunkSelection {
            chunk: &input.chunk,
            selection: input.selection.clone(),
            width: input.width,
        });
        Batch { inputs: inputs.collect(), len: self.len }
    }

    /// The memory to charge, which excludes the data of the chunks (see `can_save_batches`).
    pub(super) fn bytes(&self) -> u64 {
        let references = self.inputs.iter().map(|input| (self.len + input.width) as u64);
        references.sum::<u64>() * REFERENCE_BYTES
    }
}

/// The full scan that `plan` reaches through filters and the probe sides of joins, if any. Its rows
/// stream through those operators without being copied.
pub(super) fn streamed_scan(plan: &PhysicalPlan) -> Option<&PhysicalPlan> {
    match plan {
        PhysicalPlan::Filter(input, _) => streamed_scan(input),
        PhysicalPlan::Join(join) if join.is_vectorizable() => streamed_scan(&join.left),
        PhysicalPlan::Scan(_, AccessPath::FullScan, _) => Some(plan),
        _ => None,
    }
}

impl Executor<'_> {
    /// Whether the batches of `plan` refer only to a table's chunks and to the build sides of
    /// joins. Those are in memory anyway, whereas the output of a projection would pile up.
    pub(super) fn can_save_batches(&self, plan: &PhysicalPlan) -> bool {
        streamed_scan(plan).and_then(|scan| self.full_scan_chunks(scan)).is_some()
    }
}
