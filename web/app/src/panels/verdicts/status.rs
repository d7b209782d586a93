//! Sums up the checkers in one line: a violation if there is one, or else what they have confirmed.
//!
//! A confirmation always says how much was checked, because "no stale read" means little after three
//! reads. An invariant that the run has not exercised is not confirmed.

use leptos::prelude::*;

use super::violation::{Violation, have_stopped, most_serious, revealed_until, watch_violations};
use super::{Finding, findings, so_far};
use shardlab_layout::unit;
use shardlab_ui::player::Player;
use shardlab_ui::player::session::{Linearizability, Outcome, Session};

/// A claim about the run, and its grounds.
#[derive(Clone, Debug, Default, PartialEq, serde::Serialize)]
pub(super) struct Status {
    pub(super) claim: String,
    pub(super) detail: String,
}

/// The check of the clients' reads, which says how much it has covered, or else the first invariant
/// among `findings` that has held.
pub(super) fn confirmation(session: &Session, findings: &[Finding]) -> Option<Status> {
    confirmed_reads(session).or_else(|| confirmed_invariant(findings))
}

fn confirmed_invariant(findings: &[Finding]) -> Option<Status> {
    let mut invariants = findings.iter().filter(|finding| finding.is_invariant);
    let held = invariants.find(|finding| finding.verdict.outcome() == Outcome::Held)?;
    Some(Status { claim: held.sentence.clone(), detail: held.verdict.measured.clone() })
}

fn confirmed_reads(session: &Session) -> Option<Status> {
    let clusters = session.consistency();
    let reads: u64 = clusters.iter().map(|cluster| cluster.checked_reads).sum();
    if reads == 0 || clusters.iter().any(|cluster| cluster.stale_reads > 0) {
        return None;
    }
    let mut detail = format!("{} checked", unit::quantity(reads, "reads"));
    let mut results = clusters.iter().map(|cluster| cluster.linearizability);
    if results.all(|result| matches!(result, Linearizability::Confirmed { .. })) {
        detail.push_str(", linearizable");
    }
    Some(Status { claim: "No read returned stale data.".to_owned(), detail })
}

fn violation_status(violations: &[Violation]) -> Option<Status> {
    let worst = most_serious(violations)?;
    let example = worst.best_example(violations);
    let detail = format!("Show the proof at {}", unit::time(example.micros as f64));
    Some(Status { claim: worst.sentence.clone(), detail })
}

/// The words that introduce a playground's violations once the user has left them behind.
fn past_prefix(
    player: Player,
    session: &Session,
    violations: &[Violation],
) -> Option<&'static str> {
    let last = violations.last().filter(|_| session.is_endless())?;
    let clean_since =
        player.labs.used_by(session).find_map(|lab| (lab.clean_attempt_since)(session));
    if clean_since.is_some_and(|since| last.micros <= since.0) {
        return Some("In an earlier try: ");
    }
    have_stopped(violations, session.now().0).then_some("No stale reads now. Earlier, ")
}

/// The look of the status button.
#[derive(Clone, Copy)]
struct Tone {
    class: &'static str,
    symbol: &'static str,
}

const HOLDING: Tone = Tone { class: "check-status good", symbol: "✓" };
const VIOLATED: Tone = Tone { class: "check-status fault", symbol: "✗" };
const PAST: Tone = Tone { class: "check-status past", symbol: "–" };

/// A button that opens the counterexample of the violation, or else calls `on_verdicts`.
#[component]
pub fn CheckStatus(player: Player, on_verdicts: Callback<()>) -> impl IntoView {
    let violations = watch_violations(player);
    let holding = so_far::watch_provisional(player);
    let is_revealed = Memo::new(move |_| revealed_until(player) == Some(u64::MAX));
    let status = Memo::new(move |_| {
        player.run_revision.track();
        let violated = violation_status(&violations.read());
        if violated.is_some() || !is_revealed.get() {
            return violated;
        }
        if !player.read(Session::is_endless) {
            return player.read(|session| confirmation(session, &findings(session)));
        }
        let held = holding.get();
        player.read(confirmed_reads).or_else(|| {
            // Invariants are checked only now and then, so their counts lag behind the picture's.
            let Status { claim, detail } = confirmed_invariant(&held.findings)?;
            let checked_at = unit::time(held.checked_at_micros as f64);
            Some(Status { claim, detail: format!("As of {checked_at}: {detail}") })
        })
    });
    let prefix = Memo::new(move |_| {
        player.coarse_revision.track();
        let all = violations.get();
        player.read(|session| past_prefix(player, session, &all))
    });
    let is_violated = move || !violations.with(Vec::is_empty);
    // `prefix` derives from `violations`, so reading it first could miss a new violation.
    let tone = move || match (is_violated(), prefix.get()) {
        (_, Some(_)) => PAST,
        (true, None) => VIOLATED,
        (false, None) => HOLDING,
    };
    let (class, symbol) = (move || tone().class, move || tone().symbol);
    let open = move |_| {
        let all = violations.get_untracked();
        match most_serious(&all) {
            Some(worst) => worst.best_example(&all).open_counterexample(player, Some(on_verdicts)),
            None => on_verdicts.run(()),
        }
    };
    let detail = move || status.get().unwrap_or_default().detail;
    view! {
        <button type="button" data-role="checks" hidden=move || status.with(Option::is_none)
            class=class on:click=open>
            <span aria-hidden="true">{symbol}</span>
            <strong>{move || prefix.get()}{move || status.get().unwrap_or_default().claim}</strong>
            <small title=detail>{detail}</small>
        </button>
    }
}
