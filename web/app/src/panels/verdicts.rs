//! The verdict of each expectation, with its measured value and evidence.
//!
//! An expectation is an `expect` line of the scenario, and its evidence is a list of trace events.
//! The simulation runs ahead of playback, so verdicts are masked until the playhead reaches them.
//! A scenario narrated by captions hides them all until playback ends, to not spoil its outcome.
//!
//! An expectation is *untested* if the run never exercised it. A *truncated* run stopped early.

use leptos::prelude::*;

use shardlab_layout::unit;
use shardlab_ui::player::session::{Outcome, Time, Verdict, VerdictBasis};
use shardlab_ui::player::{Player, SelectedItem};
use shardlab_ui::widgets::button::Button;

/// CSS class, symbol and label of an outcome.
#[must_use]
pub fn outcome_style(outcome: Outcome) -> (&'static str, &'static str, &'static str) {
    match outcome {
        Outcome::Untested => ("waiting", "–", "untested"),
        Outcome::Undecided => ("waiting", "…", "undecided"),
        // The scenario expects this violation, but a ✓ would suggest that the invariant held.
        Outcome::ExpectedViolation => ("caught", "✗", "violated, as expected"),
        Outcome::Held => ("good", "✓", "holds"),
        Outcome::Failed => ("fault", "✗", "does not hold"),
    }
}

/// Presents a verdict as undecided if it was reached at or after `hidden_from`.
#[must_use]
pub fn mask_unrevealed(verdict: Verdict, hidden_from: Option<Time>) -> Verdict {
    match verdict.at.zip(hidden_from).filter(|(at, hidden_from)| at >= hidden_from) {
        None => verdict,
        Some(_) => Verdict {
            holds: None,
            measured: String::new(),
            reason: "Decided later in the run.".to_owned(),
            short_reason: None,
            at: None,
            evidence: Vec::new(),
            basis: VerdictBasis::Measured,
            ..verdict
        },
    }
}

/// A summary such as "2 of 3 as expected".
#[must_use]
pub fn summary(verdicts: &[Verdict], truncated: bool) -> String {
    let passed = verdicts.iter().filter(|verdict| verdict.holds == Some(true)).count();
    let has_undecided = verdicts.iter().any(|verdict| verdict.holds.is_none());
    let untested = verdicts.iter().filter(|verdict| verdict.is_untested()).count();
    match verdicts.len() {
        0 => String::new(),
        total if untested > 0 && !has_undecided => {
            format!("{passed} of {total} as expected, {untested} untested")
        }
        total if has_undecided && truncated => {
            format!("{passed} of {total} as expected, run truncated")
        }
        _ if verdicts.iter().all(|verdict| verdict.holds.is_none()) => "not decided yet".to_owned(),
        total if has_undecided => format!("{passed} of {total} as expected so far"),
        total => format!("{passed} of {total} as expected"),
    }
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

#[component]
pub fn Verdicts(player: Player) -> impl IntoView {
    let verdicts = player.watch_whole_run(|session| {
        let numbered = session.verdicts().into_iter().enumerate();
        let all = numbered
            .map(|(index, verdict)| (verdict, untested_notice(&session.untested_conjuncts(index))));
        all.collect::<Vec<_>>()
    });
    let truncation_message =
        player.watch_whole_run(|session| session.truncation().map(|truncated| truncated.message()));
    let error_count = player.watch_text(|session| {
        session.diagnostics().iter().filter(|diagnostic| !diagnostic.is_warning).count()
    });
    let suggestion = player.watch_text(|session| session.scenario().suggested_expectation());
    let all_hidden = Memo::new(move |_| player.hides_verdicts());
    let hidden_from = player.verdicts_hidden_from();
    // Verdicts stay revealed once the playhead has reached the end.
    Effect::new(move || {
        if !player.verdicts_revealed.get()
            && player.clock.get() >= player.read(|session| session.end().0)
        {
            player.verdicts_revealed.set(true);
        }
    });
    view! {
        <Show when=move || (all_hidden.get() || hidden_from.get().is_some()) && verdicts.with(|all| !all.is_empty())>
            <Show when=move || all_hidden.get()><p class="muted">"Verdicts are shown when playback ends."</p></Show>
            <div class="button-row"><Button label="Show verdicts now" class="small" data_role="reveal" on_press=move |()| player.verdicts_revealed.set(true) /></div>
        </Show>
        {move || errors_notice(error_count.get()).map(|text| view! {
            <p class="verdict-errors" data-role="verdict-errors">{text}</p>
        })}
        {move || truncation_message.get().map(|text| view! {
            <p class="verdict-errors" data-role="run-truncated">{text}</p>
        })}
        <ul class="verdicts" data-role="verdicts">
            {move || {
                verdicts
                    .get()
                    .into_iter()
                    .filter(|_| !all_hidden.get())
                    .map(|(verdict, untested_note)| view! {
                        <VerdictRow player=player verdict=mask_unrevealed(verdict, hidden_from.get()) untested_note=untested_note />
                    })
                    .collect_view()
            }}
        </ul>
        <Show when=move || verdicts.with(Vec::is_empty)>
            <p class="muted">
                "This scenario has no expectations."
                {move || suggestion.get().map(|suggestion| view! { " Add a line such as "<code>{suggestion}</code>"." })}
            </p>
        </Show>
    }
}

/// Lists the unexercised parts of a compound invariant, given as `(name, reason)` pairs.
fn untested_notice(parts: &[(&str, &str)]) -> Option<String> {
    let parts: Vec<String> =
        parts.iter().map(|(invariant, reason)| format!("{invariant} ({reason})")).collect();
    (!parts.is_empty()).then(|| format!("Untested: {}.", parts.join(", ")))
}

/// The longest measured value that is shown on the same line as its expectation.
const MAX_INLINE_CHARS: usize = 8;

#[component]
fn VerdictRow(player: Player, verdict: Verdict, untested_note: Option<String>) -> impl IntoView {
    let (class, symbol, outcome_label) = outcome_style(verdict.outcome());
    let passed = verdict.holds == Some(true);
    let label_class = if verdict.outcome() == Outcome::ExpectedViolation {
        "verdict-caught"
    } else {
        "visually-hidden"
    };
    let label = verdict.label().to_owned();
    let evidence = verdict.evidence.first().copied();
    let at = verdict.at.map(|at| at.0);
    let jump_to = move |_| {
        player.pause();
        if let Some(at) = at {
            player.seek(at);
        }
        if let Some(event_seq) = evidence {
            player.selection.set(vec![SelectedItem::Event(event_seq)]);
        }
    };
    // A long value gets its own line. `short_reason` is the reason without that value.
    let is_long = verdict.measured.chars().count() > MAX_INLINE_CHARS;
    let reason = verdict.short_reason.filter(|_| is_long).unwrap_or(verdict.reason);
    view! {
        <li class=format!("verdict {class}{}", if is_long { " long" } else { "" }) data-verdict=class>
            <span class="verdict-symbol" aria-hidden="true">{symbol}</span>
            <div class="verdict-body">
                <p class="verdict-text"><code>{label}</code><span class=label_class>{format!(" {outcome_label}")}</span></p>
                {is_long.then(|| view! { <p class="verdict-measured">{verdict.measured.clone()}</p> })}
                <p class="muted">{reason}</p>
                {passed.then_some(untested_note).flatten().map(|text| view! { <p class="muted">{text}</p> })}
                {(at.is_some() || evidence.is_some())
                    .then(|| {
                        view! {
                            <button type="button" class="link" on:click=jump_to>
                                {match (at, evidence) {
                                    (Some(at), Some(_)) => format!("Why? Evidence at {}", unit::timestamp(at)),
                                    (Some(at), None) => format!("Decided at {}", unit::timestamp(at)),
                                    _ => "Why?".to_owned(),
                                }}
                            </button>
                        }
                    })}
            </div>
            {(!is_long).then(|| view! { <span class="verdict-measured">{verdict.measured.clone()}</span> })}
        </li>
    }
}
