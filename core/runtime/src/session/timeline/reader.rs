//! Reads the trace, and replays the events that its cache has evicted.
//!
//! A replay can take seconds. A batch caller simply waits for it, and never notices that the trace
//! is a cache. The page cannot wait, so there a read of an evicted event finds nothing and leaves a
//! request. `Session::compute` serves the request in slices and then announces a new revision, at
//! which the view repeats its query and finds the event. If the replaying simulation, the *loader*,
//! exceeds the memory budget, it is dropped, and its requests are refused until the next seek.
//!
//! Invariant: no chunk is evicted while a [`TraceReader`] exists, so the events that it returns
//! stay valid. A query must therefore read a bounded range, such as [`TraceReader::recent`].

use super::Timeline;
use super::trace_cache::Chunk;
use crate::lab::Process;
use crate::session::run::Run;
use crate::session::script::Script;
use alloc::vec::Vec;
use core::ops::Range;
use shardlab_base::Time;
use shardlab_sim::Event;

/// The most chunks through which an event's causes are followed. Each timer may be caused by the
/// one before it, back to the start of the run, and every evicted chunk would need a replay.
const MAX_CHAIN_CHUNKS: usize = 8;

/// The events of a run up to the frontier, indexed by sequence number.
#[derive(Clone, Copy, Debug)]
pub struct TraceReader<'s> {
    pub(in crate::session) timeline: &'s Timeline,
    pub(in crate::session) script: &'s Script,
    /// Whether a read waits for the replay of an evicted event.
    pub(in crate::session) may_block: bool,
}

impl<'s> TraceReader<'s> {
    /// The number of events, including the evicted ones.
    #[must_use]
    pub fn len(self) -> u32 {
        self.timeline.trace.len()
    }

    #[must_use]
    pub fn is_empty(self) -> bool {
        self.len() == 0
    }

    /// Returns `None` for a future event, and for an earlier one that is still being loaded.
    #[must_use]
    pub fn get(self, seq: u32) -> Option<&'s Event<Process>> {
        self.rest_of_chunk(seq).first()
    }

    /// The events from `seq` on, up to the frontier or the first one that is still being loaded.
    pub fn since(self, mut seq: u32) -> impl Iterator<Item = &'s Event<Process>> {
        let next_slice = move || {
            let events = self.rest_of_chunk(seq);
            seq = events.last()?.seq + 1;
            Some(events)
        };
        core::iter::from_fn(next_slice).flatten()
    }

    /// The number of events strictly before `time`. It is too low while they are being loaded.
    #[must_use]
    pub fn count_before(self, time: Time) -> u32 {
        let Some(chunk) = self.timeline.trace.chunk_before(time) else { return 0 };
        if chunk.cached().last().is_none_or(|last| last.at < time) {
            self.load(chunk);
        }
        chunk.seqs.start + chunk.cached().partition_point(|event| event.at < time) as u32
    }

    /// Up to `max_events` sequence numbers before `end`, reaching back about two minutes at most.
    /// At the playhead, a view can search up to 100,000 of them without causing a replay.
    #[must_use]
    pub fn recent(self, end: u32, max_events: u32) -> Range<u32> {
        self.timeline.trace.recent_start(end).max(end.saturating_sub(max_events))..end
    }

    /// Like `recent`, without the events before `time`.
    #[must_use]
    pub fn recent_since(self, time: Time, end: u32, max_events: u32) -> Range<u32> {
        let seqs = self.recent(end, max_events);
        match self.timeline.trace.chunk_before(time) {
            Some(chunk) if chunk.seqs.end > seqs.start => {
                self.count_before(time).max(seqs.start).min(end)..end
            }
            _ => seqs,
        }
    }

    /// Like `get`, but never causes a replay.
    #[must_use]
    pub fn get_cached(self, seq: u32) -> Option<&'s Event<Process>> {
        let chunk = self.timeline.trace.chunk_of(seq)?;
        chunk.cached().get((seq - chunk.seqs.start) as usize)
    }

    /// Whether the events from `start` through `end` can be read without a replay.
    #[must_use]
    pub fn is_cached(self, start: Time, end: Time) -> bool {
        self.timeline.trace.has_period(start, end)
    }

    /// Event `seq` and its causes, nearest first, as far as they lie in `MAX_CHAIN_CHUNKS` chunks.
    /// Those chunks stay cached, because an event can remain selected while playback moves on.
    pub(in crate::session) fn causal_chain(
        self,
        mut seq: u32,
        max_events: usize,
    ) -> Vec<&'s Event<Process>> {
        let mut chain = Vec::new();
        for _ in 0..MAX_CHAIN_CHUNKS {
            // The cause of a root event is `NO_CAUSE`, which no chunk contains.
            let Some(chunk) = self.timeline.trace.chunk_of(seq) else { break };
            if !self.may_block {
                self.timeline.trace.request(seq);
            }
            while chunk.seqs.contains(&seq) {
                let Some(event) = self.get(seq) else { return chain };
                chain.push(event);
                if chain.len() == max_events {
                    return chain;
                }
                seq = event.cause;
            }
        }
        chain
    }

    /// The available events from `seq` to the end of its chunk.
    fn rest_of_chunk(self, seq: u32) -> &'s [Event<Process>] {
        let Some(chunk) = self.timeline.trace.chunk_of(seq) else { return &[] };
        let offset = (seq - chunk.seqs.start) as usize;
        if offset >= chunk.cached().len() {
            self.load(chunk);
        }
        chunk.cached().get(offset..).unwrap_or_default()
    }

    /// Replays the chunk's missing events now if the reader may block, and otherwise requests them.
    fn load(self, chunk: &Chunk) {
        let Some(seq) = chunk.first_missing() else { return };
        if self.may_block {
            chunk.events.get_or_init(|| self.timeline.replay_chunk(chunk, self.script));
        } else {
            self.timeline.trace.request(seq);
        }
    }
}

impl Timeline {
    /// Whether a reader is waiting for evicted events.
    #[must_use]
    pub fn is_loading_trace(&self) -> bool {
        self.trace.first_requested().is_some()
    }

    /// Whether a reader has asked for events whose replay did not fit in memory.
    pub(in crate::session) fn is_trace_refused(&self) -> bool {
        self.trace.has_refusals()
    }

    /// Replays toward the requested events, by about `max_progress` units of `Run::progress`.
    pub(in crate::session) fn load_trace(&mut self, script: &Script, max_progress: u32) {
        let Some(seq) = self.trace.first_requested() else { return };
        let end = self.trace.chunk_of(seq).map_or(seq, |chunk| chunk.seqs.end);
        let mut run = self.take_loader(seq);
        let goal = run.progress() + u64::from(max_progress);
        while run.event_count() < end && run.progress() < goal {
            if !self.replay_step(&mut run, script, /* refills_trace */ true) {
                self.trace.cancel_requests();
                break;
            }
            if !self.make_room_for_replay(&run, script) {
                self.trace.refuse_requests();
                break;
            }
        }
        *self.loader.get_mut() = self.is_loading_trace().then_some(run);
    }

    /// Replays all events of an evicted chunk in one call.
    #[cold]
    fn replay_chunk(&self, chunk: &Chunk, script: &Script) -> Vec<Event<Process>> {
        let mut run = self.take_loader(chunk.seqs.start);
        let (mut events, first_replayed) = (Vec::new(), run.event_count());
        while run.event_count() < chunk.seqs.end && run.step(script, &mut events) {
            if run.event_count() <= chunk.seqs.start {
                events.clear();
            }
        }
        chunk.verify_replay(run.world.trace_hash());
        self.count_simulated((run.event_count() - first_replayed) as usize);
        self.trace.needs_trim.set(true);
        self.loader.replace(self.trace.has_gap_from(chunk.seqs.end).then_some(run));
        events
    }

    /// The nearest state from which event `seq` can be replayed. Continuing the previous replay
    /// makes a forward scan take linear time even without checkpoints.
    fn take_loader(&self, seq: u32) -> Run {
        let checkpoint = self.checkpoint_before(seq + 1);
        let is_nearer = |run: &Run| (checkpoint.event_count()..=seq).contains(&run.event_count());
        self.loader.take().filter(is_nearer).unwrap_or_else(|| checkpoint.clone())
    }
}
