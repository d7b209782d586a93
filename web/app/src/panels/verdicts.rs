//! The verdict of each expectation, with its measured value and evidence.

use leptos::prelude::*;

use shardlab_layout::unit;
use shardlab_ui::player::fact::{Ground, Outcome, Time, Verdict};
use shardlab_ui::player::{Chosen, Player};
use shardlab_ui::widgets::button::Button;

/// CSS class, symbol and label of an outcome.
#[must_use]
pub fn state(outcome: Outcome) -> (&'static str, &'static str, &'static str) {
    match outcome {
        Outcome::Untested => ("waiting", "–", "not put to the test"),
        Outcome::Undecided => ("waiting", "…", "not decided"),
        // An expected violation is not styled as a success.
        Outcome::Caught => ("caught", "✗", "caught, as expected"),
        Outcome::Held => ("good", "✓", "holds"),
        Outcome::Failed => ("fault", "✗", "does not hold"),
    }
}

/// Presents a verdict as undecided if it was reached at or after `hidden_from`.
#[must_use]
pub fn as_told(verdict: Verdict, untold: Option<Time>) -> Verdict {
    match verdict.at.zip(untold).filter(|(at, untold)| at >= untold) {
        None => verdict,
        Some(_) => Verdict {
            holds: None,
            measured: String::new(),
            reason: "It is decided later in the run.".to_owned(),
            gloss: None,
            at: None,
            evidence: Vec::new(),
            ground: Ground::Measured,
            ..verdict
        },
    }
}

/// A summary such as "2 of 3 hold".
#[must_use]
pub fn summary(verdicts: &[Verdict], truncated: bool) -> String {
    let held = verdicts.iter().filter(|verdict| verdict.holds == Some(true)).count();
    let open = verdicts.iter().any(|verdict| verdict.holds.is_none());
    let untested = verdicts.iter().filter(|verdict| verdict.is_untested()).count();
    match verdicts.len() {
        0 => String::new(),
        all if untested > 0 && !open => {
            format!("{held} of {all} hold, {untested} not put to the test")
        }
        all if open && truncated => format!("{held} of {all} hold, the run was cut"),
        _ if verdicts.iter().all(|verdict| verdict.holds.is_none()) => "not decided yet".to_owned(),
        all if open => format!("{held} of {all} hold so far"),
        all => format!("{held} of {all} hold"),
    }
}

/// Warns that lines with errors were not checked.
fn told(mistakes: usize) -> Option<String> {
    match mistakes {
        0 => None,
        1 => Some(
            "One place of the text was not understood, so the verdicts leave it out.".to_owned(),
        ),
        many => Some(format!(
            "{many} places of the text were not understood, so the verdicts leave them out."
        )),
    }
}

#[component]
pub fn Verdicts(player: Player) -> impl IntoView {
    let verdicts = player.watch_slowly(|session| {
        let numbered = session.verdicts().into_iter().enumerate();
        let all = numbered.map(|(number, verdict)| (verdict, untried(&session.untried(number))));
        all.collect::<Vec<_>>()
    });
    let truncated =
        player.watch_slowly(|session| session.truncated().map(|truncated| truncated.words()));
    let mistakes = player.watch_text(|session| {
        session.diagnostics().iter().filter(|diagnostic| !diagnostic.mild).count()
    });
    let claim = player.watch_text(|session| session.scenario().claim());
    let quiet = Memo::new(move |_| player.keeps_quiet());
    let untold = player.untold();
    // Verdicts stay revealed once the playhead has reached the end.
    Effect::new(move || {
        if !player.revealed.get() && player.clock.get() >= player.read(|session| session.end().0) {
            player.revealed.set(true);
        }
    });
    view! {
        <Show when=move || (quiet.get() || untold.get().is_some()) && verdicts.with(|all| !all.is_empty())>
            <Show when=move || quiet.get()><p class="quiet">"They come at the end of the story."</p></Show>
            <div class="button-row"><Button label="Show them now" class="small" role_name="reveal" on_press=move |()| player.revealed.set(true) /></div>
        </Show>
        {move || told(mistakes.get()).map(|words| view! {
            <p class="verdict-mistakes" data-role="verdict-mistakes">{words}</p>
        })}
        {move || truncated.get().map(|words| view! {
            <p class="verdict-mistakes" data-role="run-truncated">{words}</p>
        })}
        <ul class="verdicts" data-role="verdicts">
            {move || {
                verdicts
                    .get()
                    .into_iter()
                    .filter(|_| !quiet.get())
                    .map(|(verdict, untried)| view! {
                        <VerdictRow player=player verdict=as_told(verdict, untold.get()) untried=untried />
                    })
                    .collect_view()
            }}
        </ul>
        <Show when=move || verdicts.with(Vec::is_empty)>
            <p class="quiet">
                "This scenario expects nothing yet."
                {move || claim.get().map(|claim| view! { " Add a line such as "<code>{claim}</code>"." })}
            </p>
        </Show>
    }
}

/// Lists the parts of an invariant that the run never exercised.
fn untried(parts: &[(&str, &str)]) -> Option<String> {
    let parts: Vec<String> = parts.iter().map(|(law, why)| format!("{law} ({why})")).collect();
    (!parts.is_empty()).then(|| format!("Not put to the test: {}.", parts.join(", ")))
}

const BESIDE_MAX: usize = 8;

#[component]
fn VerdictRow(player: Player, verdict: Verdict, untried: Option<String>) -> impl IntoView {
    let (class, sign, words) = state(verdict.outcome());
    let held = verdict.holds == Some(true);
    let said = if verdict.outcome() == Outcome::Caught { "verdict-caught" } else { "hidden-words" };
    let proof = verdict.evidence.first().copied();
    let at = verdict.at.map(|at| at.0);
    let go = move |_| {
        player.pause();
        if let Some(at) = at {
            player.seek(at);
        }
        if let Some(seq) = proof {
            player.chosen.set(vec![Chosen::Event(seq)]);
        }
    };
    // A long value gets its own line and is not repeated in the reason.
    let long = verdict.measured.chars().count() > BESIDE_MAX;
    let reason = verdict.gloss.filter(|_| long).unwrap_or(verdict.reason);
    view! {
        <li class=format!("verdict {class}{}", if long { " long" } else { "" }) data-verdict=class>
            <span class="verdict-sign" aria-hidden="true">{sign}</span>
            <div class="verdict-words">
                <p class="verdict-text"><code>{verdict.text}</code><span class=said>{format!(" {words}")}</span></p>
                {long.then(|| view! { <p class="verdict-measured">{verdict.measured.clone()}</p> })}
                <p class="quiet">{reason}</p>
                {held.then_some(untried).flatten().map(|words| view! { <p class="quiet">{words}</p> })}
                {(at.is_some() || proof.is_some())
                    .then(|| {
                        view! {
                            <button type="button" class="link" on:click=go>
                                {match (at, proof) {
                                    (Some(at), Some(_)) => format!("Why? Decided at {}", unit::moment(at)),
                                    (Some(at), None) => format!("Decided at {}", unit::moment(at)),
                                    _ => "Why?".to_owned(),
                                }}
                            </button>
                        }
                    })}
            </div>
            {(!long).then(|| view! { <span class="verdict-measured">{verdict.measured.clone()}</span> })}
        </li>
    }
}
