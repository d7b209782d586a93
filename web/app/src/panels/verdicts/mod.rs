//! The Verdicts panel, which shows the verdict of each expectation as a sentence, with its
//! assertion and a link to its *evidence*, the trace events that support it.
//!
//! The simulation runs ahead of playback, so verdicts are masked until the playhead reaches them. A
//! scenario narrated by captions hides them all until playback ends, so as not to spoil its
//! outcome. The crate's documentation defines the other terms.

pub mod answer;
mod finding;
mod so_far;
pub mod status;
#[cfg(test)]
mod tests;
pub mod violation;

pub use answer::{Answer, DesignHeadline};
pub use finding::{Announcement, Finding, announcement, findings, highlights};
pub use shardlab_ui::player::stage_mode::is_design;

use leptos::prelude::*;
use serde::Serialize;

use shardlab_layout::unit;
use shardlab_layout::wording::readable;
use shardlab_ui::lab::Labs;
use shardlab_ui::player::session::{
    Operands, Outcome, Session, Time, UntestedConjunct, Verdict, VerdictBasis,
};
use shardlab_ui::player::{Player, SelectedItem};
use shardlab_ui::widgets::button::Button;

/// The appearance of a verdict's outcome, wherever it is shown.
#[derive(Clone, Copy)]
pub struct OutcomeStyle {
    pub class: &'static str,
    pub symbol: &'static str,
    /// The outcome in words, which can follow the text of the expectation.
    pub label: &'static str,
}

#[must_use]
pub fn outcome_style(outcome: Outcome) -> OutcomeStyle {
    let style = |class, symbol, label| OutcomeStyle { class, symbol, label };
    match outcome {
        Outcome::Untested => style("waiting", "–", "untested"),
        Outcome::Undecided => style("waiting", "…", "undecided"),
        // The scenario expects this violation, but a ✓ would suggest that the invariant held.
        Outcome::ExpectedViolation => style("caught", "✗", "violated, as expected"),
        Outcome::Held => style("good", "✓", "holds"),
        Outcome::Failed => style("fault", "✗", "does not hold"),
    }
}

/// The metrics that count wrong or lost data, of which a correct database has none.
const DAMAGE_METRICS: [&str; 7] =
    ["anomalies", "collisions", "drift", "lost", "lost-increments", "lost-writes", "stale-reads"];

/// A verdict's mark describes the database and not the test. A scenario may expect damage, which
/// then must not get a ✓.
fn verdict_style(verdict: &Verdict) -> OutcomeStyle {
    let Operands { keyword, values, .. } = &verdict.operands;
    let measured = values.first().and_then(|value| value.number);
    let is_damage = DAMAGE_METRICS.contains(&keyword.as_str())
        && measured.is_some_and(|number| number.millionths != 0);
    match verdict.outcome() {
        Outcome::Held if is_damage => {
            OutcomeStyle { label: "as expected", ..outcome_style(Outcome::ExpectedViolation) }
        }
        outcome => outcome_style(outcome),
    }
}

/// Presents a verdict as undecided if it was reached at or after `hidden_from`.
#[must_use]
pub fn mask_unrevealed(verdict: Verdict, hidden_from: Option<Time>) -> Verdict {
    if is_masked(&verdict, hidden_from) { decided_later(verdict) } else { verdict }
}

fn is_masked(verdict: &Verdict, hidden_from: Option<Time>) -> bool {
    verdict.at.zip(hidden_from).is_some_and(|(decided, from)| decided >= from)
}

fn decided_later(verdict: Verdict) -> Verdict {
    Verdict {
        holds: None,
        measured: String::new(),
        operands: Operands { values: Vec::new(), ..verdict.operands },
        reason: "Decided later in the run.".to_owned(),
        short_reason: None,
        at: None,
        evidence: Vec::new(),
        basis: VerdictBasis::Measured,
        ..verdict
    }
}

/// A summary such as "2 of 3 as expected". `truncated` says that a resource limit ended the run, so
/// that undecided verdicts will stay undecided.
#[must_use]
pub fn summary(verdicts: &[Verdict], truncated: bool) -> String {
    let passed = verdicts.iter().filter(|verdict| verdict.holds == Some(true)).count();
    let has_undecided = verdicts.iter().any(|verdict| verdict.holds.is_none());
    let untested = verdicts.iter().filter(|verdict| verdict.is_untested()).count();
    let total = verdicts.len();
    if total == 0 {
        return String::new();
    }
    let tally = format!("{passed} of {total} as expected");
    if !has_undecided {
        return if untested > 0 { format!("{tally}, {untested} untested") } else { tally };
    }
    if truncated {
        format!("{tally}, run truncated")
    } else if verdicts.iter().all(|verdict| verdict.holds.is_none()) {
        "not decided yet".to_owned()
    } else {
        format!("{tally} so far")
    }
}

/// The errors that a missing download causes do not count, because the stage reports that instead.
fn error_count(labs: &Labs, session: &Session) -> usize {
    if labs.missing_download(session.text()).is_some() {
        return 0;
    }
    session.diagnostics().iter().filter(|diagnostic| !diagnostic.is_warning).count()
}

/// Warns that lines with errors were not checked.
fn errors_notice(error_count: usize) -> Option<String> {
    match error_count {
        0 => None,
        1 => Some("The scenario has 1 error; the affected statement was not checked.".to_owned()),
        count => {
            Some(format!("The scenario has {count} errors; the affected statements were skipped."))
        }
    }
}

/// The contents of one row of the panel.
#[derive(Clone, PartialEq, Serialize)]
struct ListedFinding {
    finding: Finding,
    /// Names the parts of the finding's invariant that the run did not exercise.
    untested_note: Option<String>,
    /// The simulation has yet to reach the verdict.
    is_pending: bool,
    /// The lab checks this invariant without an `expect` line.
    is_implicit: bool,
}

fn listed_findings(session: &Session) -> Vec<ListedFinding> {
    let is_simulating = !session.is_endless() && !session.is_complete();
    let mut listed = Vec::new();
    for (index, mut finding) in findings(session).into_iter().enumerate() {
        // A row must look the same whether its verdict is masked or has yet to be computed.
        let is_pending = is_simulating && finding.verdict.is_undecided();
        if is_pending {
            finding.verdict = decided_later(finding.verdict);
        }
        let untested_note = untested_notice(&session.untested_conjuncts(index));
        let is_implicit = index >= session.scenario().expectations.len();
        listed.push(ListedFinding { finding, untested_note, is_pending, is_implicit });
    }
    listed
}

#[component]
pub fn Verdicts(
    player: Player,
    /// A hidden panel is still printed, so it stays mounted but seldom updates.
    #[prop(into, optional)]
    is_hidden: Signal<bool>,
) -> impl IntoView {
    let listed_revision = Memo::new(move |_| {
        if is_hidden.get() { so_far::periodic_revision(player) } else { player.run_revision.get() }
    });
    let all_listed = player.watch_text(move |session| {
        listed_revision.with(|_| ());
        listed_findings(session)
    });
    let holding = so_far::watch(player, all_listed);
    let verdicts = Memo::new(move |_| {
        let mut others = all_listed.get();
        for held in holding.get() {
            others.retain(|listed| listed.finding.verdict.text != held.verdict.text);
        }
        others
    });
    let truncation_message =
        player.watch_whole_run(|session| session.truncation().map(|truncated| truncated.message()));
    let error_count = player.watch_text(move |session| error_count(player.labs, session));
    let suggestion = player.watch_text(|session| session.scenario().suggested_expectation());
    let all_hidden = Memo::new(move |_| player.hides_verdicts());
    let hidden_from = player.verdicts_hidden_from();
    let row = move |ListedFinding { finding, untested_note, .. }: ListedFinding| {
        view! {
            <VerdictRow player=player finding=finding hidden_from=hidden_from.get()
                untested_note=untested_note />
        }
    };
    let rows = move || {
        let mut listed = verdicts.get();
        if !listed.is_empty() && all_hidden.get() {
            listed.clear();
        }
        // The engine reports an implicit verdict only once it is decided, so a masked one has no row.
        listed.retain(|listed| {
            !listed.is_implicit || !is_masked(&listed.finding.verdict, hidden_from.get())
        });
        listed.into_iter().map(row).collect_view()
    };
    let can_reveal = move || {
        let will_hide = player.hides_future_verdicts()
            && verdicts.with(|all| all.iter().any(|listed| listed.is_pending));
        let is_hiding = all_hidden.get() || hidden_from.get().is_some() || will_hide;
        is_hiding && verdicts.with(|all| !all.is_empty())
    };
    view! {
        <Show when=can_reveal>
            <Show when=move || all_hidden.get()>
                <p class="muted">"Verdicts are shown when playback ends."</p>
            </Show>
            <div class="button-row">
                <Button label="Show verdicts now" class="small" data_role="reveal"
                    on_press=move |()| player.verdicts_revealed.set(true) />
            </div>
        </Show>
        {move || errors_notice(error_count.get()).map(|text| view! {
            <p class="verdict-errors" data-role="verdict-errors">{text}</p>
        })}
        {move || truncation_message.get().map(|text| view! {
            <p class="verdict-errors" data-role="run-truncated">{text}</p>
        })}
        <ul class="verdicts" data-role="verdicts">
            {rows}
            {move || holding.get().into_iter().map(so_far::row).collect_view()}
        </ul>
        <Show when=move || verdicts.with(Vec::is_empty) && holding.with(Vec::is_empty)>
            <p class="muted">
                "This scenario has no expectations."
                {move || suggestion.get().map(|suggestion| view! {
                    " Add a line such as "
                    <code>{suggestion}</code>
                    "."
                })}
            </p>
        </Show>
    }
}

/// Lists the unexercised parts of a compound invariant, each with the reason.
fn untested_notice(parts: &[UntestedConjunct]) -> Option<String> {
    let parts: Vec<String> =
        parts.iter().map(|part| format!("{} ({})", part.name, part.reason)).collect();
    (!parts.is_empty()).then(|| format!("Untested: {}.", parts.join(", ")))
}

#[component]
fn VerdictRow(
    player: Player,
    finding: Finding,
    hidden_from: Option<Time>,
    untested_note: Option<String>,
) -> impl IntoView {
    let was_violated = finding.is_violation();
    let verdict = mask_unrevealed(finding.verdict, hidden_from);
    let sentence = if verdict.is_undecided() { finding.masked_sentence } else { finding.sentence };
    let OutcomeStyle { class, symbol, label: outcome_label } = verdict_style(&verdict);
    // The sentence is true either way, so "does not hold" must not follow it.
    let outcome_label =
        if verdict.outcome() == Outcome::Failed { "not as expected" } else { outcome_label };
    let passed = verdict.holds == Some(true);
    let label_class = if verdict.outcome() == Outcome::ExpectedViolation {
        "verdict-caught"
    } else {
        "visually-hidden"
    };
    let is_violation = was_violated && !verdict.is_undecided();
    // `measured` then describes the violation, which the sentence may already quote.
    let counterexample = (is_violation && !sentence.contains(&verdict.measured))
        .then(|| format!("Found: {}.", verdict.measured));
    // A pass would overstate the result if parts of the invariant were never exercised.
    let caveat = if passed { untested_note } else { None };
    let note = counterexample.or(caveat);
    let evidence = evidence_link(player, &verdict);
    let assertion = format!("expect {}", verdict.text);
    view! {
        <li class=format!("verdict {class}") data-verdict=class>
            <span class="verdict-symbol" aria-hidden="true">{symbol}</span>
            <div>
                <p class="verdict-text">
                    {sentence}
                    <span class=label_class>{format!(" ({outcome_label})")}</span>
                </p>
                {note.map(|text| view! { <p class="muted">{text}</p> })}
                <div class="verdict-actions">
                    <details data-role="assertion">
                        <summary>"Assertion"</summary>
                        <code>{assertion}</code>
                        <p class="muted">{readable(&verdict.reason)}</p>
                    </details>
                    {evidence}
                </div>
            </div>
        </li>
    }
}

/// Seeks to the moment of the verdict and selects the event that supports it.
fn evidence_link(player: Player, verdict: &Verdict) -> Option<impl IntoView + use<>> {
    let evidence = verdict.evidence.first().copied();
    let micros = verdict.at.map(|time| time.0);
    let label = match (micros, evidence) {
        (Some(micros), Some(_)) => format!("Why? Evidence at {}", unit::timestamp(micros)),
        (Some(micros), None) => format!("Decided at {}", unit::timestamp(micros)),
        (None, Some(_)) => "Why?".to_owned(),
        (None, None) => return None,
    };
    let jump_to = move |_| {
        player.pause();
        if let Some(micros) = micros {
            player.seek(micros);
        }
        if let Some(event_seq) = evidence {
            player.selection.set(vec![SelectedItem::Event(event_seq)]);
        }
    };
    Some(view! { <button type="button" class="link" on:click=jump_to>{label}</button> })
}
