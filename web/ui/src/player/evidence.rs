//! Tells views what to highlight while the page holds a scenario's evidence.
//!
//! The lab page decides when the evidence is on screen, and then publishes the things that it
//! points at. Each view marks its own elements with the attribute `data-evidence`, which the style
//! sheet outlines and the page scrolls to. Unlike a selection, a highlight opens no inspector.

use leptos::prelude::*;
pub use shardlab_runtime::scenario::evidence::Target;

use super::Player;
use super::session::Session;
use crate::subscriptions::unsubscribe_on_cleanup;

impl Player {
    /// The first result of `select` among the highlighted things. Tracks the highlights.
    pub fn find_highlight<T>(self, select: impl Fn(&Target) -> Option<T>) -> Option<T> {
        unsubscribe_on_cleanup();
        self.highlights.with(|targets| targets.iter().flatten().find_map(select))
    }

    /// The value for the `data-evidence` attribute of the element that draws `target`.
    #[must_use]
    pub fn is_highlighted(self, target: &Target) -> bool {
        self.find_highlight(|other| (other == target).then_some(())).is_some()
    }

    /// Asks for the evidence on arrival at the end. A user who has changed the scenario is watching
    /// the effect of that change, and must not be taken back to the author's moment.
    pub(super) fn request_evidence_unless_edited(self) {
        if !self.read(Session::can_undo) && !self.read(Session::is_endless) {
            self.wants_evidence.set(true);
        }
    }

    /// Drops a request that is still waiting for the run, because the user has moved on.
    pub(super) fn cancel_evidence_request(self) {
        if self.wants_evidence.get_untracked() {
            self.wants_evidence.set(false);
        }
    }
}
