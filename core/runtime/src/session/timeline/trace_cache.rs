//! Keeps the parts of the trace that are likely to be read, and knows where the others belong.
//!
//! A busy cluster produces 10 MB of events per simulated second, so a long run cannot keep them
//! all. It does not have to, because a replay produces the same events again. The trace is divided
//! into *chunks*, and those far from the playhead and the frontier lose their events. An evicted
//! chunk keeps its first sequence number and time, by which a reader finds it.
//!
//! For example, after an hour the cache holds the last few seconds. A click on an event of the
//! first minute *requests* that event's chunk, and the timeline replays it from a checkpoint. The
//! most recently requested chunks stay in the cache wherever the playhead is.
//!
//! Invariants: a chunk consists of whole steps of the simulation, and its cached events are a
//! prefix of its events. The first chunk holds the events of startup, which precede every
//! checkpoint, and is never evicted.

use crate::lab::Process;
use alloc::collections::VecDeque;
use alloc::vec::Vec;
use core::cell::{Cell, OnceCell, RefCell};
use core::ops::Range;
use shardlab_base::{Duration, Time};
use shardlab_sim::Event;

/// The most events in a chunk, unless a single step has more.
pub(super) const CHUNK_LEN: u32 = 8_192;
/// The longest time that a chunk covers, so that a quiet run also frees its events steadily.
const CHUNK_DURATION: Duration = Duration::seconds(20);
/// Events older than this are not *recent*, unless they are among the last `CHUNK_LEN`.
const RECENT_DURATION: Duration = Duration::seconds(120);
/// Recent events span at most this many chunks, so that they fit in the cache even in a quiet run,
/// whose chunks are nearly empty.
const MAX_RECENT_CHUNKS: usize = 14;
/// The evicted chunks that all views together may need at one time.
const MAX_REQUESTED_CHUNKS: usize = 32;
/// The newest chunks are always kept, for readers that follow the frontier.
const FRONTIER_CHUNKS: usize = 2;

/// Consecutive events, which are cached and evicted together.
#[derive(Clone, Debug)]
pub(super) struct Chunk {
    pub(super) seqs: Range<u32>,
    starts_at: Time,
    /// The trace hash after the last event, which a replay must arrive at too.
    final_hash: u64,
    /// Unset if evicted. A reader that may block fills it through a shared reference.
    pub(super) events: OnceCell<Vec<Event<Process>>>,
}

impl Chunk {
    pub(super) fn cached(&self) -> &[Event<Process>] {
        self.events.get().map_or(&[], Vec::as_slice)
    }

    /// The sequence number of the first event that is not cached, if there is one.
    pub(super) fn first_missing(&self) -> Option<u32> {
        let seq = self.seqs.start + self.cached().len() as u32;
        (seq < self.seqs.end).then_some(seq)
    }

    pub(super) fn verify_replay(&self, trace_hash: u64) {
        debug_assert_eq!(trace_hash, self.final_hash, "the replay of {:?} differs", self.seqs);
    }

    fn append(&mut self, step: &mut Vec<Event<Process>>) {
        match self.events.get_mut() {
            Some(events) => events.append(step),
            None => self.events = OnceCell::from(core::mem::take(step)),
        }
    }
}

/// Which chunks [`TraceCache::trim`] keeps.
#[derive(Clone, Copy, Debug)]
pub(super) struct Retention {
    /// The number of events before the playback position.
    pub(super) playhead: u32,
    pub(super) max_chunks: usize,
    /// Whether to evict events that are not recent even if there is room for them.
    pub(super) keeps_only_recent: bool,
}

/// All chunks of a run up to the frontier, some of them with their events.
#[derive(Clone, Debug, Default)]
pub(super) struct TraceCache {
    chunks: Vec<Chunk>,
    /// Indexes of the chunks that readers have missed, oldest request first.
    requested: RefCell<VecDeque<usize>>,
    /// Indexes of the chunks whose replay did not fit in memory.
    refused: Vec<usize>,
    /// Whether a chunk has entered the cache since the last `trim`.
    pub(super) needs_trim: Cell<bool>,
}

impl TraceCache {
    /// A trace that continues after `len` events which nobody will read.
    pub(super) fn starting_after(len: u32, final_hash: u64) -> Self {
        let skipped =
            Chunk { seqs: 0..len, starts_at: Time::ZERO, final_hash, events: OnceCell::new() };
        Self { chunks: alloc::vec![skipped], ..Self::default() }
    }

    /// The number of events, whether cached or not.
    pub(super) fn len(&self) -> u32 {
        self.chunks.last().map_or(0, |chunk| chunk.seqs.end)
    }

    pub(super) fn cached_len(&self) -> usize {
        self.chunks.iter().map(|chunk| chunk.cached().len()).sum()
    }

    fn index_of(&self, seq: u32) -> usize {
        self.chunks.partition_point(|chunk| chunk.seqs.end <= seq)
    }

    /// Returns `None` for an event beyond the frontier.
    pub(super) fn chunk_of(&self, seq: u32) -> Option<&Chunk> {
        self.chunks.get(self.index_of(seq))
    }

    /// The chunk that has the last event before `time`.
    pub(super) fn chunk_before(&self, time: Time) -> Option<&Chunk> {
        self.chunks[..self.chunks.partition_point(|chunk| chunk.starts_at < time)].last()
    }

    /// Whether all chunks that overlap the period from `start` through `end` are cached.
    pub(super) fn has_period(&self, start: Time, end: Time) -> bool {
        let first = self.chunks.partition_point(|chunk| chunk.starts_at < start).saturating_sub(1);
        let mut overlapping =
            self.chunks[first..].iter().take_while(|chunk| chunk.starts_at <= end);
        overlapping.all(|chunk| chunk.first_missing().is_none())
    }

    /// The first event that counts as recent when `end` events have happened.
    pub(super) fn recent_start(&self, end: u32) -> u32 {
        let Some(current) = self.chunk_of(end.saturating_sub(1)) else { return 0 };
        let cutoff = Time(current.starts_at.0.saturating_sub(RECENT_DURATION.0));
        // Go back by `RECENT_DURATION` or by `CHUNK_LEN` events, whichever is further, but never by
        // more than `MAX_RECENT_CHUNKS`.
        let by_age = self.chunk_before(cutoff).map_or(0, |chunk| chunk.seqs.start);
        let oldest = (self.index_of(current.seqs.start) + 1).saturating_sub(MAX_RECENT_CHUNKS);
        by_age.min(end.saturating_sub(CHUNK_LEN)).max(self.chunks[oldest].seqs.start)
    }

    /// Takes the events of the frontier's latest step, after which the trace has this hash.
    #[inline]
    pub(super) fn record(&mut self, step: &mut Vec<Event<Process>>, trace_hash: u64) {
        let Some(&Event { seq, at, .. }) = step.first() else { return };
        let end = seq + step.len() as u32;
        let has_room = |chunk: &&mut Chunk| {
            end - chunk.seqs.start <= CHUNK_LEN
                && at.since(chunk.starts_at) < CHUNK_DURATION
                // After an edit of the distant past, the last chunk may be an evicted one.
                && chunk.first_missing().is_none()
        };
        if let Some(chunk) = self.chunks.last_mut().filter(has_room) {
            chunk.append(step);
            chunk.seqs.end = end;
            chunk.final_hash = trace_hash;
            return;
        }
        if let Some(events) = self.chunks.last_mut().and_then(|chunk| chunk.events.get_mut()) {
            events.shrink_to_fit();
        }
        let mut events = Vec::with_capacity(CHUNK_LEN as usize);
        events.append(step);
        let events = OnceCell::from(events);
        self.chunks.push(Chunk { seqs: seq..end, starts_at: at, final_hash: trace_hash, events });
        self.needs_trim.set(true);
    }

    /// Takes the events of a replayed step, if they are the next ones that their chunk lacks.
    pub(super) fn refill(&mut self, step: &mut Vec<Event<Process>>, trace_hash: u64) {
        let Some(&Event { seq, .. }) = step.first() else { return };
        let index = self.index_of(seq);
        let Some(chunk) = self.chunks.get_mut(index) else { return };
        if chunk.first_missing() != Some(seq) {
            return;
        }
        chunk.append(step);
        if chunk.first_missing().is_none() {
            chunk.verify_replay(trace_hash);
            self.needs_trim.set(true);
        }
    }

    /// Notes that a reader has missed event `seq`.
    pub(super) fn request(&self, seq: u32) {
        let (index, mut requested) = (self.index_of(seq), self.requested.borrow_mut());
        if !requested.contains(&index) && !self.refused.contains(&index) {
            if requested.len() == MAX_REQUESTED_CHUNKS {
                requested.pop_front();
            }
            requested.push_back(index);
        }
    }

    /// The earliest event that a requested chunk still lacks.
    pub(super) fn first_requested(&self) -> Option<u32> {
        let requested = self.requested.borrow();
        requested.iter().filter_map(|index| self.chunks.get(*index)?.first_missing()).min()
    }

    /// Forgets the requests that have not been served. Readers that still care will repeat them.
    pub(super) fn cancel_requests(&mut self) {
        let chunks = &self.chunks;
        self.requested.get_mut().retain(|index| {
            chunks.get(*index).is_some_and(|chunk| chunk.first_missing().is_none())
        });
    }

    /// Like `cancel_requests`, but also ignores their repetitions, which would fail in the same way.
    pub(super) fn refuse_requests(&mut self) {
        for &index in &*self.requested.get_mut() {
            if self.chunks.get(index).and_then(Chunk::first_missing).is_some() {
                self.refused.push(index);
            }
        }
        self.cancel_requests();
    }

    /// Whether a refused chunk still lacks events.
    pub(super) fn has_refusals(&self) -> bool {
        let mut chunks = self.refused.iter().filter_map(|index| self.chunks.get(*index));
        chunks.any(|chunk| chunk.first_missing().is_some())
    }

    pub(super) fn forget_refusals(&mut self) {
        self.refused.clear();
    }

    /// Whether the chunk of event `seq`, or a later one, lacks events.
    pub(super) fn has_gap_from(&self, seq: u32) -> bool {
        self.chunks[self.index_of(seq)..].iter().any(|chunk| chunk.first_missing().is_some())
    }

    /// Evicts the chunks that are furthest from the playhead.
    #[cold]
    pub(super) fn trim(&mut self, retention: Retention) {
        self.needs_trim.set(false);
        let playhead_chunk = self.index_of(retention.playhead);
        let first_wanted =
            if retention.keeps_only_recent { self.recent_start(retention.playhead) } else { 0 };
        let requested = self.requested.get_mut();
        let mut candidates: Vec<usize> = (1..self.chunks.len().saturating_sub(FRONTIER_CHUNKS))
            .filter(|index| !self.chunks[*index].cached().is_empty() && !requested.contains(index))
            .collect();
        candidates.sort_unstable_by_key(|index| index.abs_diff(playhead_chunk));
        // The frontier's chunks take the first places in the cache, and the nearest take the rest.
        for (chunks_preferred, index) in (FRONTIER_CHUNKS..).zip(candidates) {
            let chunk = &mut self.chunks[index];
            if chunks_preferred >= retention.max_chunks || chunk.seqs.end <= first_wanted {
                chunk.events.take();
            }
        }
    }

    /// Keeps only the first `len` events, after which the trace has this hash.
    pub(super) fn truncate(&mut self, len: u32, trace_hash: u64) {
        self.forget_refusals();
        self.chunks.truncate(self.chunks.partition_point(|chunk| chunk.seqs.start < len));
        if let Some(chunk) = self.chunks.last_mut() {
            chunk.seqs.end = len;
            chunk.final_hash = trace_hash;
            if let Some(events) = chunk.events.get_mut() {
                events.truncate(chunk.seqs.len());
            }
        }
        self.cancel_requests();
    }
}
