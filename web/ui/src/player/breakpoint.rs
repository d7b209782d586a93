//! "Run until": playback that pauses at the first trace event that matches a condition.
//!
//! The simulator knows nothing of breakpoints. After each frame, the player searches the events
//! that the frame passed, and seeks back to the first match.

use leptos::prelude::*;
use std::sync::Arc;

use super::session::{EventView, Session, Time};
use super::{Player, SelectedItem};

/// The events read from the trace at a time while searching for a breakpoint.
const BREAKPOINT_BATCH_EVENTS: u32 = 512;

type EventPredicate = dyn Fn(&Session, &EventView) -> bool + Send + Sync;

/// Pauses playback at the first trace event that satisfies a predicate.
#[derive(Clone)]
pub struct Breakpoint {
    /// Shown to the user if the run ends without a match.
    description: String,
    predicate: Arc<EventPredicate>,
    /// Whether the user entered this breakpoint in the "Run until" field. The matching event then
    /// becomes the selection.
    pub is_user_query: bool,
}

impl Player {
    /// Plays until a trace event's node name, kind and text contain every word of `query`. If
    /// `query` is one of the known event `kinds`, only an event of that kind matches.
    pub fn run_until(self, query: &str, kinds: &[&str]) {
        let query = query.trim();
        if query.is_empty() {
            return;
        }
        let terms: Vec<String> =
            query.to_ascii_lowercase().split_whitespace().map(str::to_owned).collect();
        let required_kind = kinds.contains(&query).then(|| query.to_owned());
        self.run_until_event(query, move |_, event| {
            let line =
                format!("{} {} {}", event.node_name, event.kind, event.text).to_ascii_lowercase();
            required_kind.as_ref().is_none_or(|kind| event.kind == kind)
                && terms.iter().all(|term| line.contains(term.as_str()))
        });
        if let Some(breakpoint) = &mut *self.breakpoint.write() {
            breakpoint.is_user_query = true;
        }
    }

    /// Plays until a trace event satisfies `predicate`.
    pub fn run_until_event(
        self,
        description: &str,
        predicate: impl Fn(&Session, &EventView) -> bool + Send + Sync + 'static,
    ) {
        let (description, predicate) = (description.to_owned(), Arc::new(predicate));
        self.breakpoint.set(Some(Breakpoint { description, predicate, is_user_query: false }));
        self.play();
    }

    /// Pauses at the first matching event up to time `to`, and returns whether there was one.
    pub(super) fn stop_at_breakpoint(self, to: u64) -> bool {
        let Some(breakpoint) = self.breakpoint.get_untracked() else { return false };
        // The cursor waits at the target of a pending seek, unless that seek has been cancelled.
        let from = self.breakpoint_cursor.get_value().min(self.read(Session::seek_target).0);
        let Some(event) = self.find_breakpoint(&breakpoint, from, to) else {
            if !self.is_breakpoint_loading() {
                self.breakpoint_cursor.set_value(from.max(to));
            }
            return false;
        };
        self.breakpoint.set(None);
        self.playing.set(false);
        // The frame has advanced past the event, so go back to it.
        self.seek(event.at.0);
        if breakpoint.is_user_query {
            self.selection.set(vec![SelectedItem::Event(event.seq)]);
        }
        true
    }

    /// Whether the search may be waiting for evicted events. Playback then waits too, or it could
    /// pass the match.
    pub(super) fn is_breakpoint_loading(self) -> bool {
        self.breakpoint.with_untracked(Option::is_some) && self.loading_trace.get_untracked()
    }

    /// Removes the breakpoint at the end of the run, and tells the user that nothing matched.
    pub(super) fn abandon_breakpoint(self) {
        if let Some(breakpoint) = self.breakpoint.get_untracked() {
            self.unmatched_run_until.set(Some(breakpoint.description));
        }
        self.breakpoint.set(None);
    }

    /// The first matching event in `(from, to]`. Moves the cursor along, so that a search that
    /// meets evicted events resumes there.
    fn find_breakpoint(self, breakpoint: &Breakpoint, from: u64, to: u64) -> Option<EventView> {
        self.read(|session| {
            let mut seq = session.seq_after(Time(from));
            loop {
                let events = session.events(seq, BREAKPOINT_BATCH_EVENTS);
                let (last, last_time) = events.last().map(|event| (event.seq, event.at.0))?;
                for event in events {
                    if event.at.0 > to {
                        return None;
                    }
                    if event.at.0 > from && (breakpoint.predicate)(session, &event) {
                        return Some(event);
                    }
                }
                // The next batch may have more events of the same instant.
                self.breakpoint_cursor.set_value(from.max(last_time.saturating_sub(1)));
                seq = last + 1;
            }
        })
    }
}
