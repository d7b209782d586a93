//! Reads a trace of any length in order, in constant memory.
//!
//! An export needs every event, and reading them through the cache would evict the
//! ones that the views need. An [`EventStream`] instead owns a session, and simulates one step
//! whenever its reader has used up the events of the previous step.
//!
//! A stream need not start at zero. For example, to export the events from minute 20 on, it starts
//! from the run's last checkpoint before them.

use super::run::Run;
use super::{EventView, Limits, Session};
use crate::scenario::end::MAX_END;
use crate::scenario::{Edit, apply_edit};

/// A simulation that hands out its events as it produces them.
#[derive(Debug)]
pub struct EventStream {
    session: Session,
    next_seq: u32,
    /// Whether the session has computed all that it can.
    is_exhausted: bool,
}

/// The reason why the next event of a run is not available.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StreamStatus {
    /// A later call continues from here.
    InProgress,
    /// The run has no more events.
    Ended,
    /// The run has halted or has used up its memory, so the trace is incomplete.
    Stopped,
}

impl EventStream {
    /// Streams all events of a session that has just been opened.
    #[must_use]
    pub fn new(session: Session) -> Self {
        Self { session, next_seq: 0, is_exhausted: false }
    }

    /// Streams the run of `session` from event `first_seq` on. Later edits do not affect the stream.
    #[must_use]
    pub fn replay(session: &Session, first_seq: u32) -> Self {
        // An endless session computes only as far as it is played, and nobody plays this one. Its
        // `end never` is therefore replaced by the latest end that a scenario can have.
        let (text, is_endless) = (session.text(), session.script.is_endless());
        let finite_text = is_endless.then(|| apply_edit(text, &Edit::End(MAX_END), MAX_END));
        let mut stream = Self::new(session.open_sibling(finite_text.as_deref().unwrap_or(text)));
        stream.session.script.limits.trace_chunks = Limits::LONG_BATCH.trace_chunks;
        if let Some(checkpoint) = shared_checkpoint(session, &stream.session, first_seq) {
            stream.session.timeline.skip_to(checkpoint);
        }
        stream.next_seq = first_seq;
        if session.timeline.is_time_limit_lifted() {
            stream.session.lift_time_limit();
        }
        stream
    }

    /// The stream's simulation, for its progress and its results.
    #[must_use]
    pub fn session(&self) -> &Session {
        &self.session
    }

    /// The event with which the next `read` begins.
    #[must_use]
    pub fn next_seq(&self) -> u32 {
        self.next_seq
    }

    /// Passes up to `max_events` further events to `consume`, and simulates about as many.
    pub fn read(&mut self, max_events: u32, consume: impl FnMut(EventView)) -> StreamStatus {
        self.read_before(u32::MAX, max_events, consume)
    }

    /// Like `read`, but stops before event `end`.
    pub fn read_before(
        &mut self,
        end: u32,
        max_events: u32,
        mut consume: impl FnMut(EventView),
    ) -> StreamStatus {
        let (mut budget, first_seq) = (max_events, self.next_seq);
        for seq in first_seq..first_seq.saturating_add(max_events).min(end) {
            match self.simulate_through(seq, &mut budget) {
                Ok(session) => consume(session.event(seq).expect("the event should be cached")),
                Err(status) => return status,
            }
            self.next_seq = seq + 1;
        }
        StreamStatus::InProgress
    }

    /// Returns the session once event `seq` is in its cache, and deducts the work from `budget`.
    fn simulate_through(&mut self, seq: u32, budget: &mut u32) -> Result<&Session, StreamStatus> {
        loop {
            let is_starting = self.session.startup_progress().is_some();
            if !is_starting && self.session.trace().get(seq).is_some() {
                return Ok(&self.session);
            }
            if self.is_exhausted && !self.session.is_loading_trace() {
                let has_ended = self.session.is_complete();
                return Err(if has_ended { StreamStatus::Ended } else { StreamStatus::Stopped });
            }
            if *budget == 0 {
                return Err(StreamStatus::InProgress);
            }
            // A longer slice could evict events before they have been read.
            let slice = if is_starting { *budget } else { 1 };
            let progress_before = self.session.timeline.frontier().progress();
            self.is_exhausted = self.session.compute_without_checkpoints(slice);
            let spent = self.session.timeline.frontier().progress().saturating_sub(progress_before);
            *budget = budget.saturating_sub(u32::try_from(spent).unwrap_or(u32::MAX).max(slice));
        }
    }
}

/// The last checkpoint of `session` within `max_events` that is also a state of `variant`'s run.
fn shared_checkpoint<'s>(
    session: &'s Session,
    variant: &Session,
    max_events: u32,
) -> Option<&'s Run> {
    if session.startup_progress().is_some() || variant.pending_precomputation.is_some() {
        return None;
    }
    let diverges_at = session.script.divergence_time(&variant.script)?;
    session.timeline.checkpoints().iter().rfind(|run| {
        (1..=max_events).contains(&run.event_count()) && run.precedes(diverges_at, &variant.script)
    })
}
