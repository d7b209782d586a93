//! Finds the frame that proves a scenario's answer, and takes the player there.
//!
//! Holding a frame is not a mode. Its highlights show whenever playback is paused at its moment, so
//! a shared link restores them, and any seek removes them.

use shardlab_runtime::session::history::LINEARIZABLE;
use std::time::Duration;

use leptos::prelude::*;
use shardlab_builder::lead_chart;
use shardlab_runtime::scenario::evidence::{Claim, EvidenceSpec, Target};
use shardlab_ui::player::session::{Outcome, Session, Time, Verdict};
use shardlab_ui::player::{Player, StageMode};

/// A view that has just been mounted needs a few frames to measure and draw itself.
const SCROLL_DELAY: Duration = Duration::from_millis(250);
/// The space that scrolling leaves around a highlight, in pixels. Clears the stage's fading edge.
const SCROLL_MARGIN: f64 = 28.0;

/// What the stage shows as the evidence of a run.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Frame {
    pub(super) at: Time,
    pub(super) view: StageMode,
    pub(super) targets: Vec<Target>,
}

/// The frame of a finished run, or `None` if its scenario has no `evidence` line.
///
/// A scenario that leads with a violation stops at the last event of its proof, on that event's
/// node. The proof against linearizability is a whole history, which has a view of its own.
pub(super) fn frame(session: &Session, default_view: StageMode) -> Option<Frame> {
    let spec = &session.scenario().evidence;
    if *spec == EvidenceSpec::default() || !session.is_history_check_complete() {
        return None;
    }
    let violation = leading_violation(session);
    let is_history =
        violation.as_ref().is_some_and(|verdict| verdict.operands.keyword == LINEARIZABLE);
    let event = violation
        .filter(|_| spec.at.is_none() && !is_history)
        .and_then(|verdict| session.event(*verdict.evidence.iter().max()?));
    let moment = spec.at.or(event.as_ref().map(|event| event.at));
    let at = moment.unwrap_or(Time::NEVER).min(session.end());
    let mut targets = spec.targets.clone();
    targets.extend(event.map(|event| Target::Node(event.node_name)));
    // The charts cover the whole run, and so cannot show an earlier moment.
    let has_chart = at == session.end() && lead_chart::of(session.scenario()).is_some();
    let view = match spec.view.as_deref().and_then(StageMode::decode) {
        Some(view) => view,
        None if is_history => StageMode::History,
        None if targets.iter().any(|target| matches!(target, Target::Statement(_))) => {
            StageMode::Statements
        }
        None if !targets.is_empty() => StageMode::Nodes,
        None if default_view == StageMode::Results && !has_chart => StageMode::Nodes,
        None => default_view,
    };
    Some(Frame { at, view, targets })
}

/// The first claim if it is a violation, or the first violation if there are no claims.
fn leading_violation(session: &Session) -> Option<Verdict> {
    let is_violation = |verdict: &Verdict| verdict.outcome() == Outcome::ExpectedViolation;
    let mut verdicts = session.verdicts().into_iter();
    match session.scenario().evidence.claims.first() {
        Some(Claim::Verdict(name)) => {
            verdicts.nth(session.scenario().expectation_about(name)?).filter(is_violation)
        }
        Some(Claim::Metric { .. }) => None,
        None => verdicts.find(is_violation),
    }
}

/// Serves the player's requests for the evidence, and publishes the highlights while it is shown.
pub fn hold_evidence(player: Player) {
    let frame = Memo::new(move |_| {
        player.run_revision.track();
        player.read(|session| frame(session, StageMode::default_for(player.labs, session)))
    });
    // A request waits until the run has been simulated and checked.
    Effect::new(move || {
        if let Some(frame) = frame.get()
            && player.wants_evidence.get()
        {
            player.pause();
            player.stage_mode.set(frame.view);
            player.seek(frame.at.0);
        }
    });
    let held = Memo::new(move |_| {
        let is_at_rest = !player.playing.get() && player.progress.read().is_none();
        frame.get().filter(|frame| is_at_rest && player.clock.get() == frame.at.0)
    });
    Effect::new(move || {
        // Each view has its own highlights to scroll to.
        player.stage_mode.track();
        match held.get() {
            Some(frame) => {
                player.verdicts_revealed.set(true);
                highlight(player, frame.targets);
            }
            None if player.highlights.read_untracked().is_some() => player.highlights.set(None),
            None => {}
        }
    });
}

/// Marks `targets` in whichever view is on the stage, and scrolls to the first of them.
pub fn highlight(player: Player, mut targets: Vec<Target>) {
    if targets.contains(&Target::Node("leader".to_owned())) {
        let nodes = player.read(Session::snapshot).nodes.into_iter();
        targets.extend(nodes.filter(|node| node.is_leader).map(|node| Target::Node(node.name)));
    }
    // A key-value store draws a row as the replicas of the key that has been looked up.
    if let Some(Target::Row(key)) = targets.iter().find(|target| matches!(target, Target::Row(_))) {
        player.lookup_key.set(key.clone());
    }
    player.highlights.set(Some(targets));
    set_timeout(scroll_to_highlight, SCROLL_DELAY);
}

/// Scrolls the stage as little as possible to show its first highlight. `scrollIntoView` would
/// also scroll a phone's page, and with it the claims, out of sight.
fn scroll_to_highlight() {
    let Ok(Some(marked)) = document().query_selector(".stage-view [data-evidence]") else { return };
    let ancestors = std::iter::successors(marked.parent_element(), |inner| inner.parent_element());
    for container in ancestors.take_while(|element| !element.class_list().contains("stage-view")) {
        let inner = marked.get_bounding_client_rect();
        let outer = container.get_bounding_client_rect();
        container.scroll_by_with_x_and_y(
            scroll_distance(inner.left() - outer.left(), inner.right() - outer.right()),
            scroll_distance(inner.top() - outer.top(), inner.bottom() - outer.bottom()),
        );
    }
}

/// The distance to scroll along one axis, given the offsets of an element's edges from those of
/// its container. An element that does not fit shows its start.
fn scroll_distance(start_offset: f64, end_offset: f64) -> f64 {
    (end_offset + SCROLL_MARGIN).max(0.0).min(start_offset - SCROLL_MARGIN)
}
