//! Chooses which states of a run to keep, so that seeks are fast and memory is bounded.
//!
//! A seek replays from the nearest earlier checkpoint. Evenly spaced checkpoints would drift apart
//! as a run goes on, until even rewinding by a second took a minute. Most seeks are short, however,
//! so the gap between checkpoints is made to grow in proportion to their distance from the
//! playhead. For example, 64 checkpoints cover 25 million events with gaps of about 20,000 events
//! at the playhead and two million at the far end. A distant seek is slow once, and leaves new
//! checkpoints around its target. Distances are in units of [`Run::progress`].
//!
//! The number of checkpoints is limited, and so are their bytes. A checkpoint costs only what it
//! does not share with other states, which is measured by dropping one and asking the allocator.
//!
//! Invariant: the first checkpoint is the initial state and is never removed, so every moment of
//! the run can be reached.

use crate::session::limits::MemoryBudget;
use crate::session::run::Run;
use crate::session::script::Script;
use alloc::vec::Vec;
use shardlab_base::Time;

/// Most checkpoints kept per run.
pub const MAX_CHECKPOINTS: usize = 36;
/// Higher limit for labs with expensive events, to shorten the replay on each seek.
pub const MAX_DENSE_CHECKPOINTS: usize = 64;
/// The byte budget leaves this many, without which undoing an action would replay most of the run.
pub const MIN_CHECKPOINTS: usize = 6;

/// Replaying less than this takes about as long as copying a state.
const MIN_GAP: u64 = 8_192;
/// The gaps at this distance from the playhead are twice as wide as those next to it.
const DOUBLING_DISTANCE: u64 = 250_000;
/// An endless run keeps no more checkpoints than it takes in this much simulated time. A quiet run
/// would otherwise go on collecting them for hours, although it is quick to replay.
const WARM_UP_MICROS: u64 = 300_000_000;

/// Saved states of one run, oldest first.
#[derive(Clone, Debug)]
pub(super) struct Checkpoints {
    runs: Vec<Run>,
    /// The least distance between a new checkpoint and its neighbors. It follows the gaps that
    /// eviction leaves, since a checkpoint that is evicted at once is a wasted copy.
    spacing: u64,
    size_sample: Option<SizeSample>,
}

/// What dropping a checkpoint revealed about the size of the others.
#[derive(Clone, Copy, Debug)]
struct SizeSample {
    freed_bytes: usize,
    /// The memory in use afterwards. The sample is out of date once that has grown substantially.
    bytes_in_use: usize,
}

/// The two positions near which checkpoints are most useful.
#[derive(Clone, Copy)]
struct Focus {
    playhead: u64,
    /// The simulation that is making progress, which may be far from the playhead.
    newest: u64,
}

impl Checkpoints {
    pub(super) fn new(initial: Run) -> Self {
        Self { runs: alloc::vec![initial], spacing: MIN_GAP, size_sample: None }
    }

    pub(super) fn as_slice(&self) -> &[Run] {
        &self.runs
    }

    /// The last checkpoint that is early enough, or else the initial state.
    pub(super) fn latest(&self, is_early_enough: impl Fn(&Run) -> bool) -> &Run {
        &self.runs[self.runs.partition_point(is_early_enough).saturating_sub(1)]
    }

    /// Saves a copy of `run` unless there is a checkpoint nearby. `playhead` is the progress at the
    /// playback position.
    #[inline]
    pub(super) fn offer(&mut self, run: &Run, playhead: u64, script: &Script) {
        let is_near = |other: &Run| other.progress().abs_diff(run.progress()) < self.spacing;
        // The frontier offers itself after every step, and is usually near the last checkpoint.
        if self.runs.last().is_some_and(is_near) || !run.is_resumable() {
            return;
        }
        let index = self.runs.partition_point(|other| other.event_count() <= run.event_count());
        let mut neighbors = self.runs[index.saturating_sub(1)..].iter().take(2);
        if !neighbors.any(is_near) {
            self.runs.insert(index, run.clone());
            self.thin_out(Focus { playhead, newest: run.progress() }, script);
        }
    }

    /// Removes the checkpoints that a change of the script at `time` invalidates.
    pub(super) fn invalidate_from(&mut self, time: Time, script: &Script) {
        let valid = self.runs.partition_point(|run| run.precedes(time, script)).max(1);
        if valid < self.runs.len() {
            self.runs.truncate(valid);
            self.spacing = MIN_GAP;
        }
    }

    /// Frees as much memory as possible while seeks near `playhead` remain practical.
    pub(super) fn shrink_to_minimum(&mut self, playhead: u64) {
        while self.runs.len() > MIN_CHECKPOINTS {
            self.evict(Focus { playhead, newest: playhead });
        }
    }

    #[cold]
    fn thin_out(&mut self, focus: Focus, script: &Script) {
        let (max_count, memory) = (self.max_count(script), script.limits.memory);
        let bytes_in_use = || memory.map_or(0, |memory| (memory.bytes_in_use)());
        while self.runs.len() > max_count || memory.is_some_and(|memory| self.may_exceed(memory)) {
            let before = bytes_in_use();
            self.evict(focus);
            let after = bytes_in_use();
            self.size_sample =
                Some(SizeSample { freed_bytes: before.saturating_sub(after), bytes_in_use: after });
        }
    }

    fn max_count(&self, script: &Script) -> usize {
        let limit = if script.has_heavy_events() { MAX_DENSE_CHECKPOINTS } else { MAX_CHECKPOINTS };
        let Some(last) = self.runs.last().filter(|_| script.is_endless()) else { return limit };
        let taken_in_warm_up = last.progress() / MIN_GAP * WARM_UP_MICROS / last.now().0.max(1);
        (taken_in_warm_up.min(limit as u64) as usize).max(MIN_CHECKPOINTS)
    }

    /// Whether the checkpoints exceed their budget, or one must be dropped to find that out.
    fn may_exceed(&self, memory: MemoryBudget) -> bool {
        let (bytes_in_use, budget) = ((memory.bytes_in_use)(), memory.checkpoint_bytes);
        if self.runs.len() <= MIN_CHECKPOINTS || bytes_in_use <= budget {
            return false;
        }
        self.size_sample.is_none_or(|sample| {
            let is_out_of_date = bytes_in_use.saturating_sub(sample.bytes_in_use) > budget / 4;
            is_out_of_date || sample.freed_bytes.saturating_mul(self.runs.len()) > budget
        })
    }

    /// Evicts the checkpoint that leaves the smallest gap in relation to its distance from `focus`.
    /// Each candidate is the middle one of three, so the first and the last are never evicted.
    fn evict(&mut self, focus: Focus) {
        let scaled_gaps = self.runs.windows(3).map(|window| {
            let position = window[1].progress();
            let distance = position.abs_diff(focus.playhead).min(position.abs_diff(focus.newest));
            let gap = window[2].progress().abs_diff(window[0].progress());
            gap * DOUBLING_DISTANCE / (DOUBLING_DISTANCE + distance)
        });
        if let Some((index, gap)) = (1..).zip(scaled_gaps).min_by_key(|(_, gap)| *gap) {
            self.runs.remove(index);
            self.spacing = (gap / 2).clamp(MIN_GAP, DOUBLING_DISTANCE);
        }
    }
}
