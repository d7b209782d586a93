//! The five strategies for migrating a shard. They trade the time for which it is unavailable
//! against the cost to clients while it moves.
//!
//! | Strategy | While the source serves | After it stops |
//! | --- | --- | --- |
//! | stop-copy | Nothing is sent. | The whole shard is sent. |
//! | catch-up | The shard is copied in rounds. | The last writes are sent. |
//! | on-demand | Nothing is sent. | The target serves at once and fetches keys. |
//! | dual-write | Writes go to both groups during the copy. | Unacknowledged writes are sent. |
//! | atomic-slot | A stream of writes follows the copy. | Little but the handoff is left. |
//!
//! For example, a shard that takes 10 s to copy is unavailable for 10 s under stop-copy. Under
//! catch-up, it is unavailable only while the last few kilobytes are sent.
//!
//! Each strategy is a [`MigrationProtocol`], which the source asks when to stop serving and what to
//! send next. The target need not know the strategy, because each chunk says what it holds. The
//! `chunk` module explains the cursor, and the [crate documentation](crate) defines the terms.

use super::app::KvService;
use super::chunk::{CopyCursor, KvBatch, NextItems};
use super::data::{ShardData, is_next_version};
use super::stream::WriteStream;
use alloc::rc::Rc;
use serde::Serialize;
use shardlab_sharding::catch_up::{is_cutover_due, lag_within};

/// `AtomicSlot` pauses writes once the uncopied data fits in this size.
const PAUSE_LAG_BYTES: u64 = 16 << 10;

/// The contents of the next chunk.
pub type CopyStep = shardlab_sharding::catch_up::CopyStep<KvService>;

/// A final batch without items that claims all keys were copied. Planted bugs use it to lose
/// data on purpose, as a test of the checkers.
#[must_use]
pub fn handoff_only(data: &ShardData, cursor: &CopyCursor) -> CopyStep {
    let version = data.version();
    let end = CopyCursor {
        round: cursor.round + 1,
        from_version: version + 1,
        to_version: version,
        last_key: None,
        ..*cursor
    };
    CopyStep::new(data, KvBatch::default(), end, /* stopped */ true)
}

/// The decisions in which the strategies differ. Implementations have no state.
pub trait MigrationProtocol {
    /// True if the source may stop serving. `target_ready` means that the target has adopted the
    /// configuration that assigns it the shard.
    fn can_cut_over(&self, data: &ShardData, cursor: &CopyCursor, target_ready: bool) -> bool;

    /// The step after `cursor`, or `None` if there is nothing to send now. `stopped` means that the
    /// source no longer serves the shard, so its data is frozen.
    fn next_batch(
        &self,
        source: CopySource<'_>,
        cursor: &CopyCursor,
        stopped: bool,
        max_bytes: u64,
    ) -> Option<CopyStep>;

    /// Whether the whole shard is copied while neither group serves it.
    fn copies_offline(&self) -> bool {
        false
    }

    /// Whether each write must also commit at the target before its client is answered.
    fn uses_dual_writes(&self) -> bool {
        false
    }

    /// Whether the source keeps its writes in a [`WriteStream`].
    fn uses_stream(&self) -> bool {
        false
    }

    /// Whether writes should pause so that the copy can catch up completely.
    fn should_pause_writes(&self, _: &ShardData, _: &CopyCursor, _target_ready: bool) -> bool {
        false
    }
}

/// The data from which a source builds its next batch.
#[derive(Clone, Copy, Debug)]
pub struct CopySource<'d> {
    pub data: &'d ShardData,
    /// The ordered writes that `AtomicSlot` sends after its initial copy of the shard.
    pub stream: Option<&'d WriteStream>,
    /// Writes from this version on were already sent to the target as dual writes.
    pub first_dual_write: Option<u64>,
}

/// Stop-and-copy: downtime is proportional to shard size.
struct StopCopy;

impl MigrationProtocol for StopCopy {
    fn copies_offline(&self) -> bool {
        true
    }

    fn can_cut_over(&self, _: &ShardData, _: &CopyCursor, _: bool) -> bool {
        true
    }

    fn next_batch(
        &self,
        source: CopySource<'_>,
        cursor: &CopyCursor,
        stopped: bool,
        max_bytes: u64,
    ) -> Option<CopyStep> {
        if stopped { CopyStep::scan(source.data, cursor, stopped, max_bytes) } else { None }
    }
}

/// Iterative pre-copy: sends the shard and then deltas while serving, and cuts over once the lag is
/// small.
struct CatchUp;

impl MigrationProtocol for CatchUp {
    fn can_cut_over(&self, data: &ShardData, cursor: &CopyCursor, target_ready: bool) -> bool {
        target_ready && is_cutover_due::<KvService>(data, cursor)
    }

    fn next_batch(
        &self,
        source: CopySource<'_>,
        cursor: &CopyCursor,
        stopped: bool,
        max_bytes: u64,
    ) -> Option<CopyStep> {
        CopyStep::scan(source.data, cursor, stopped, max_bytes)
    }
}

/// Post-copy: the target serves immediately, fetches missing keys on demand and backfills the rest.
struct OnDemand;

impl MigrationProtocol for OnDemand {
    fn can_cut_over(&self, _: &ShardData, _: &CopyCursor, _: bool) -> bool {
        true
    }

    fn next_batch(
        &self,
        source: CopySource<'_>,
        cursor: &CopyCursor,
        stopped: bool,
        max_bytes: u64,
    ) -> Option<CopyStep> {
        let data = source.data;
        if !stopped {
            return None;
        }
        if cursor.round == 0 {
            // The handoff state goes first, without keys, so that the target can start serving.
            let end = CopyCursor { round: 1, ..CopyCursor::default() };
            let handoff = Some(Rc::new(data.handoff_state()));
            return Some(CopyStep { batch: KvBatch::default(), end, handoff, is_final: false });
        }
        let backfill = CopyStep::scan(data, cursor, stopped, max_bytes)?;
        Some(CopyStep { handoff: None, ..backfill })
    }
}

/// Pre-copy with each write sent synchronously to both groups.
struct DualWrite;

impl MigrationProtocol for DualWrite {
    fn can_cut_over(&self, data: &ShardData, cursor: &CopyCursor, target_ready: bool) -> bool {
        CatchUp.can_cut_over(data, cursor, target_ready)
    }

    fn next_batch(
        &self,
        source: CopySource<'_>,
        cursor: &CopyCursor,
        stopped: bool,
        max_bytes: u64,
    ) -> Option<CopyStep> {
        // Whether every write that the next round would copy was dual-written. Versions embed a
        // timestamp and so have gaps: `first` may exceed `from_version` and still be the next
        // write.
        let is_delta_dual_written = source.first_dual_write.is_some_and(|first| {
            cursor.from_version >= first || is_next_version(cursor.from_version, first)
        });
        if !stopped && cursor.is_between_rounds() && is_delta_dual_written {
            // Dual writes have been advancing the target's cursor, so there is nothing to copy. An
            // empty batch makes the target report how far it has got.
            let (batch, end) = (KvBatch::default(), cursor.clone());
            return Some(CopyStep { batch, end, handoff: None, is_final: false });
        }
        CopyStep::scan(source.data, cursor, stopped, max_bytes)
    }

    fn uses_dual_writes(&self) -> bool {
        true
    }
}

/// A snapshot followed by an ordered write stream. Writes pause while the stream drains, then
/// ownership changes. Modelled on slot migration in Redis 8 and Dragonfly.
struct AtomicSlot;

impl MigrationProtocol for AtomicSlot {
    fn can_cut_over(&self, data: &ShardData, cursor: &CopyCursor, target_ready: bool) -> bool {
        // Test the next batch rather than `cursor` itself, because an empty shard never advances
        // the cursor. Even with a limit of 0 bytes, a batch holds one key if any is left.
        let is_caught_up =
            |next: NextItems| next.items.is_empty() && next.end.is_caught_up_with(data);
        target_ready && data.next_batch(cursor, /* max_bytes */ 0).is_some_and(is_caught_up)
    }

    fn next_batch(
        &self,
        source: CopySource<'_>,
        cursor: &CopyCursor,
        stopped: bool,
        max_bytes: u64,
    ) -> Option<CopyStep> {
        let streamed = source.stream.and_then(|stream| stream.next_batch(cursor, max_bytes));
        // If the stream cannot supply the batch, as after a change of leader, scan the shard.
        let Some(NextItems { items, end }) = streamed else {
            return CopyStep::scan(source.data, cursor, stopped, max_bytes);
        };
        Some(CopyStep::new(source.data, KvBatch::new(items), end, stopped))
    }

    fn uses_stream(&self) -> bool {
        true
    }

    fn should_pause_writes(
        &self,
        data: &ShardData,
        cursor: &CopyCursor,
        target_ready: bool,
    ) -> bool {
        target_ready
            && cursor.is_between_rounds()
            && lag_within::<KvService>(data, cursor, PAUSE_LAG_BYTES)
    }
}

/// The strategy that a scenario selects with the option `moves`. See [`STRATEGIES`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize)]
#[repr(u8)]
pub enum MigrationStrategy {
    #[default]
    StopCopy = 0,
    CatchUp = 1,
    OnDemand = 2,
    DualWrite = 3,
    AtomicSlot = 4,
}

/// Each strategy with its scenario keyword and description.
pub const STRATEGIES: &[(MigrationStrategy, &str, &str)] = &[
    (
        MigrationStrategy::StopCopy,
        "stop-copy",
        "the source stops serving, then the shard is copied",
    ),
    (
        MigrationStrategy::CatchUp,
        "catch-up",
        "the shard is copied while the source serves it, followed by the writes made meanwhile",
    ),
    (
        MigrationStrategy::OnDemand,
        "on-demand",
        "the target serves immediately and fetches missing keys on demand",
    ),
    (
        MigrationStrategy::DualWrite,
        "dual-write",
        "the shard is copied while the source serves it, and each write goes to both groups",
    ),
    (
        MigrationStrategy::AtomicSlot,
        "atomic-slot",
        "a snapshot is followed by an ordered write stream; writes pause while the stream drains",
    ),
];

impl MigrationStrategy {
    #[must_use]
    pub fn keyword(self) -> &'static str {
        STRATEGIES
            .iter()
            .find(|(strategy, ..)| *strategy == self)
            .map_or("", |(_, keyword, _)| keyword)
    }

    #[must_use]
    pub fn protocol(self) -> &'static dyn MigrationProtocol {
        match self {
            Self::StopCopy => &StopCopy,
            Self::CatchUp => &CatchUp,
            Self::OnDemand => &OnDemand,
            Self::DualWrite => &DualWrite,
            Self::AtomicSlot => &AtomicSlot,
        }
    }
}
