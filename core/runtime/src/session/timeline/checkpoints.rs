//! Chooses which states of a run to keep, so that seeks are fast and memory is bounded.
//!
//! A seek replays from the nearest earlier checkpoint. Evenly spaced checkpoints would drift apart
//! as a run goes on, until even rewinding by a second took a minute. Most seeks are short, however,
//! so the gap between checkpoints is made to grow in proportion to their distance from the
//! playhead. For example, 64 checkpoints cover 25 million events with gaps of about 20,000 events
//! at the playhead and two million at the far end. A distant seek is slow once, and leaves new
//! checkpoints around its target. Distances are in units of [`Run::progress`].
//!
//! The number of checkpoints is limited, and so are their bytes. They share most of their data, so
//! only the allocator can tell what they cost. The memory in use with the fewest checkpoints is the
//! *baseline*. Checkpoints are evicted when the total exceeds the baseline plus their budget.
//!
//! A short rewind must stay quick even when checkpoints are expensive, as they are after a replica
//! has restarted and no longer shares its rows with earlier states. A checkpoint is therefore
//! *essential* if a rewind of up to ten seconds would replay more than 80,000 events without it.
//! Essential checkpoints count toward the baseline, and go only if the whole program runs out of
//! memory, or if there are more of them than the limit on all checkpoints.
//!
//! Invariant: the first checkpoint is the initial state and is never removed, so every moment of
//! the run can be reached.

use super::Position;
use crate::session::limits::MemoryBudget;
use crate::session::run::Run;
use crate::session::script::Script;
use alloc::vec::Vec;
use core::ops::Range;
use shardlab_base::{Duration, Time};

/// Most checkpoints kept per run.
pub const MAX_CHECKPOINTS: usize = 36;
/// Higher limit for labs with expensive events, to shorten the replay on each seek.
pub const MAX_DENSE_CHECKPOINTS: usize = 64;
/// The byte budget leaves this many, without which undoing an action would replay most of the run.
pub const MIN_CHECKPOINTS: usize = 3;

/// Replaying less than this takes about as long as copying a state.
const MIN_GAP: u64 = 8_192;
/// However few checkpoints there are, one is taken this often, so that a short rewind is quick.
const MAX_SPACING: u64 = 40_000;
/// The gaps at this distance from the playhead are twice as wide as those next to it.
const DOUBLING_DISTANCE: u64 = 250_000;
/// A checkpoint is *distant* if it is further than this from the playhead.
const NEAR_DURATION: Duration = Duration::seconds(60);
/// A distant checkpoint shares little with any other, and so costs a whole state. An endless run
/// keeps only this many, or its memory would grow for hours as its checkpoints drift apart.
const MAX_DISTANT_CHECKPOINTS: usize = 4;
/// A rewind by up to `SHORT_REWIND` replays at most `MAX_SHORT_REPLAY` events.
const SHORT_REWIND: Duration = Duration::seconds(10);
const MAX_SHORT_REPLAY: u64 = 2 * MAX_SPACING;

/// Saved states of one run, oldest first.
#[derive(Clone, Debug)]
pub(super) struct Checkpoints {
    runs: Vec<Run>,
    /// The least distance between a new checkpoint and its neighbors. It follows the gaps that
    /// eviction leaves, since a checkpoint that is evicted at once is a wasted copy.
    spacing: u64,
    /// The memory in use apart from the checkpoints that the budget pays for, as last measured.
    baseline_bytes: usize,
}

/// The two positions near which checkpoints are most useful.
#[derive(Clone, Copy)]
struct Focus {
    playhead: Position,
    /// The simulation that is making progress, which may be far from the playhead.
    newest: Position,
}

impl Focus {
    fn distance_to(self, run: &Run) -> u64 {
        let distance = |position: Position| position.progress.abs_diff(run.progress());
        distance(self.playhead).min(distance(self.newest))
    }

    fn is_distant(self, run: &Run) -> bool {
        let is_far = |position: Position| position.at.0.abs_diff(run.now().0) > NEAR_DURATION.0;
        is_far(self.playhead) && is_far(self.newest)
    }

    fn is_essential(self, candidate: &Candidate<'_>) -> bool {
        let Range { start, end } = candidate.period;
        let may_rewind_into =
            |position: Position| start <= position.at && position.at < end + SHORT_REWIND;
        candidate.gap > MAX_SHORT_REPLAY
            && (may_rewind_into(self.playhead) || may_rewind_into(self.newest))
    }
}

impl Checkpoints {
    pub(super) fn new(initial: Run) -> Self {
        Self { runs: alloc::vec![initial], spacing: MIN_GAP, baseline_bytes: 0 }
    }

    pub(super) fn as_slice(&self) -> &[Run] {
        &self.runs
    }

    /// The last checkpoint that is early enough, or else the initial state.
    pub(super) fn latest(&self, is_early_enough: impl Fn(&Run) -> bool) -> &Run {
        &self.runs[self.runs.partition_point(is_early_enough).saturating_sub(1)]
    }

    /// Saves a copy of `run` unless there is a checkpoint nearby.
    #[inline]
    pub(super) fn offer(&mut self, run: &Run, playhead: Position, script: &Script) {
        let is_near = |other: &Run| other.progress().abs_diff(run.progress()) < self.spacing;
        // The frontier offers itself after every step, and is usually near the last checkpoint.
        if self.runs.last().is_some_and(is_near) || !run.is_resumable() {
            return;
        }
        let index = self.runs.partition_point(|other| other.event_count() <= run.event_count());
        let mut neighbors = self.runs[index.saturating_sub(1)..].iter().take(2);
        if !neighbors.any(is_near) {
            self.runs.insert(index, run.clone());
            self.thin_out(Focus { playhead, newest: Position::of(run) }, script);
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

    /// Evicts checkpoints for as long as `is_short_of_memory`, the essential ones last.
    pub(super) fn shrink(&mut self, playhead: Position, is_short_of_memory: impl Fn() -> bool) {
        while self.runs.len() > MIN_CHECKPOINTS && is_short_of_memory() {
            self.evict(Focus { playhead, newest: playhead });
        }
    }

    /// Enforces the three limits: on distant checkpoints, on all checkpoints, and on their bytes.
    #[cold]
    fn thin_out(&mut self, focus: Focus, script: &Script) {
        if script.is_endless() {
            self.limit_distant(focus);
        }
        let limit = if script.has_heavy_events() { MAX_DENSE_CHECKPOINTS } else { MAX_CHECKPOINTS };
        while self.runs.len() > limit {
            self.evict(focus);
        }
        if let Some(memory) = script.limits.memory {
            self.enforce_budget(memory, focus);
        }
    }

    /// Evicts checkpoints until the rest fit their budget, or are essential.
    fn enforce_budget(&mut self, memory: MemoryBudget, focus: Focus) {
        let max_bytes = self.baseline_bytes.saturating_add(memory.checkpoint_bytes);
        loop {
            let is_minimal = self.runs.len() <= MIN_CHECKPOINTS
                || self.candidates().all(|candidate| focus.is_essential(&candidate));
            if is_minimal {
                self.baseline_bytes = (memory.bytes_in_use)();
                self.spacing = MIN_GAP;
            }
            if is_minimal || (memory.bytes_in_use)() <= max_bytes {
                return;
            }
            self.evict(focus);
        }
    }

    /// Thins out the distant checkpoints evenly, since any of them is equally likely to be needed.
    fn limit_distant(&mut self, focus: Focus) {
        loop {
            let distant = || self.candidates().filter(|candidate| focus.is_distant(candidate.run));
            let most_redundant = distant().min_by_key(|candidate| candidate.gap);
            match most_redundant {
                Some(Candidate { index, .. }) if distant().count() > MAX_DISTANT_CHECKPOINTS => {
                    self.runs.remove(index);
                }
                _ => return,
            }
        }
    }

    /// Evicts the checkpoint that leaves the smallest gap in relation to its distance from `focus`.
    /// That is an essential one only if there is no other.
    fn evict(&mut self, focus: Focus) {
        let scaled_gap = |candidate: &Candidate<'_>| {
            let distance = focus.distance_to(candidate.run);
            candidate.gap * DOUBLING_DISTANCE / (DOUBLING_DISTANCE + distance)
        };
        let worth =
            |candidate: &Candidate<'_>| (focus.is_essential(candidate), scaled_gap(candidate));
        if let Some(candidate) = self.candidates().min_by_key(worth) {
            let (index, gap) = (candidate.index, scaled_gap(&candidate));
            self.runs.remove(index);
            self.spacing = (gap / 2).clamp(MIN_GAP, MAX_SPACING);
        }
    }

    /// All checkpoints but the first and the last, which are never evicted.
    fn candidates(&self) -> impl Iterator<Item = Candidate<'_>> {
        (1..).zip(self.runs.windows(3)).map(|(index, window)| Candidate {
            index,
            run: &window[1],
            period: window[1].now()..window[2].now(),
            gap: window[2].progress().abs_diff(window[0].progress()),
        })
    }
}

/// A checkpoint that may be evicted.
struct Candidate<'c> {
    index: usize,
    run: &'c Run,
    /// The times at which a seek starts from this checkpoint.
    period: Range<Time>,
    /// The distance between its two neighbors.
    gap: u64,
}
