//! The diagnosis of the selected statement, and a card for each cure with its measured gain and price.
//!
//! The cures are alternatives. During a what-if they therefore still apply to the earlier run, and
//! pressing another one replaces the change.

use leptos::prelude::*;
use shardlab_builder::parts::with_requirement;
use shardlab_lab_sql::view::profile::{
    Assessment, Cause, Cure, Finding, StatementId, StatementProfile, assess,
};
use shardlab_ui::player::StageMode;
use shardlab_ui::player::session::WhatIf;
use shardlab_ui::player::session::comparison::Comparison;
use shardlab_ui::url::{self, LEARN_ROUTE};
use shardlab_ui::widgets::button::Button;

use super::Statements;

/// A further finding is seldom worth its room.
const MAX_FINDINGS: usize = 2;

/// A cure that can be applied to the scenario.
#[derive(Clone, PartialEq)]
struct Candidate {
    cure: Cure,
    what_if: WhatIf,
    /// The finite scenarios without and with the cure.
    runs: [String; 2],
}

/// The ID and the title of the lesson that explains a cause.
fn lesson(cause: Cause) -> (&'static str, &'static str) {
    match cause {
        Cause::HotKey => ("finding-hot-spots", "hot spots"),
        Cause::JoinShipsRows => ("distributed-joins", "distributed joins"),
        Cause::DeepOffset => ("aggregates-and-top-n", "aggregates and top N"),
        Cause::Scatter => ("choosing-a-shard-key", "choosing a shard key"),
        Cause::Scan => ("secondary-indexes", "secondary indexes"),
        Cause::CommitAcrossShards => {
            ("avoiding-distributed-commits", "avoiding distributed commits")
        }
    }
}

pub(super) fn column(state: Statements) -> AnyView {
    let Statements { selected, earlier, trials, .. } = state;
    let patient = if_comparing(state, earlier, selected);
    let findings_of = |statement: Signal<Option<_>>| {
        Memo::new(move |_| {
            statement.with(|statement: &Option<StatementProfile>| {
                statement.as_ref().map(|statement| statement.findings.clone())
            })
        })
    };
    let (old_findings, findings) = (findings_of(patient), findings_of(selected.into()));
    let verdict = Memo::new(move |_| selected.read().as_ref().map(without_findings));
    let diagnosis = move || {
        let present = findings.get()?;
        let (heading, findings) = match old_findings.get().filter(|_| trials.is_comparing()) {
            Some(old) if present.is_empty() && !old.is_empty() => ("Why it was costly", old),
            _ if present.is_empty() => ("Diagnosis", present),
            Some(old) if old.is_empty() => ("Why it is now costly", present),
            Some(_) => ("Why it is still costly", present),
            None => ("Why it is costly", present),
        };
        let none = findings.is_empty().then(|| view! { <p>{verdict.get()}</p> });
        Some(
            view! { <h3>{heading}</h3>{none}{findings.iter().take(MAX_FINDINGS).map(finding).collect_view()} },
        )
    };
    view! {
        <section class="statements-advice" aria-label="Diagnosis and cures" tabindex="0">
            <div class="statements-diagnosis" data-role="sql-diagnosis">{diagnosis}</div>
            {cures(state, patient)}
            {move || trials.worker.error().map(|error| view! { <p class="sql-error">{error.to_string()}</p> })}
        </section>
    }
    .into_any()
}

/// The diagnosis of a statement that has no findings.
fn without_findings(statement: &StatementProfile) -> String {
    match &statement.execution.message {
        Some(error) if statement.cost.failure_percent >= 50 => format!("The statement fails: {error}"),
        _ if statement.is_diagnosed => "Nothing stands out: no scatter, scan, costly join, deep offset, hot key \
            or commit across shards.".into(),
        _ => "There is no diagnosis, because its tables have changed since it ran, or a shard is down.".into(),
    }
}

fn if_comparing<T: Clone + Send + Sync + 'static>(
    state: Statements,
    then: Memo<T>,
    otherwise: Memo<T>,
) -> Signal<T> {
    Signal::derive(move || if state.trials.is_comparing() { then.get() } else { otherwise.get() })
}

fn finding(finding: &Finding) -> impl IntoView + use<> {
    let (id, title) = lesson(finding.cause);
    // Every second piece lies between backticks.
    let pieces = finding.explanation.split('`').enumerate().map(|(position, piece)| {
        let piece = piece.to_owned();
        if position % 2 == 1 { view! { <code>{piece}</code> }.into_any() } else { piece.into_any() }
    });
    view! {
        <p>
            {pieces.collect_view()}" "
            <a class="link" href=url::href(&format!("{LEARN_ROUTE}/{id}"))>{format!("Lesson: {title}")}</a>
        </p>
    }
}

fn cures(state: Statements, patient: Signal<Option<StatementProfile>>) -> AnyView {
    let Statements { trials, .. } = state;
    let player = state.cluster.player;
    let labs = player.labs.simulation_registry;
    let patient_id = Memo::new(move |_| Some(patient.read().as_ref()?.id.clone()));
    let proposed =
        Memo::new(move |_| patient.read().as_ref().map_or_default(|patient| patient.cures.clone()));
    let candidates = Memo::new(move |_| {
        let Some(base) = trials.base.get() else { return Vec::new() };
        let candidate = |cure: Cure| {
            let changed = with_requirement(
                labs,
                &cure.apply(&base.before)?,
                /* cluster */ "",
                &cure.requires,
            );
            let what_if = WhatIf { changed, ..base.clone() };
            Some(Candidate { cure, runs: what_if.runs(labs, /* trial */ 0), what_if })
        };
        proposed.get().into_iter().filter_map(candidate).collect()
    });
    // An example tells a story of its own, which further runs in the background would slow down.
    let is_story = player.watch_text(|session| {
        !session.scenario().evidence.claims.is_empty() && !StageMode::is_about_statements(session)
    });
    let is_requested = RwSignal::new(false);
    let is_wanted =
        Memo::new(move |_| is_requested.get() || !is_story.get() || trials.is_comparing());
    Effect::new(move || {
        let mut runs =
            Vec::from_iter(candidates.get().into_iter().flat_map(|candidate| candidate.runs));
        let baseline = runs.first().cloned();
        runs.retain(|run| Some(run) != baseline.as_ref());
        let all = Vec::from_iter(baseline.into_iter().chain(runs));
        trials.wanted.set(if is_wanted.get() { all } else { Vec::new() });
    });
    let is_running = Memo::new(move |_| trials.progress().is_some());
    let is_measured = move || {
        candidates
            .read()
            .iter()
            .flat_map(|candidate| &candidate.runs)
            .all(|run| trials.result(run).is_some())
    };
    let toggle = move |()| {
        is_requested.set(true);
        // A failed worker has left its trial running, which only a pause abandons.
        let must_pause = is_running.get_untracked() || untrack(|| trials.worker.error()).is_some();
        trials.is_paused.set(must_pause);
    };
    let label =
        Signal::derive(move || if is_running.get() { "Cancel" } else { "Measure" }.to_owned());
    let obstacle = move || {
        (candidates.read().is_empty() && !proposed.read().is_empty()).then(|| {
            let titles = Vec::from_iter(proposed.get().into_iter().map(|cure| cure.title)).join(". ");
            let reason = "They are measured in the playground, for one cluster whose script defines its tables.";
            view! { <p class="muted">{format!("These might help: {titles}. {reason}")}</p> }
        })
    };
    view! {
        <div class="statements-cures" hidden=move || proposed.read().is_empty()>
            <div class="statements-heading">
                <h3>"What if you …"</h3>
                <Show when=move || !is_measured() fallback=move || view! {
                    <span hidden=move || candidates.read().is_empty()>"each was run"</span>
                }>
                    <Button label class="small" data_role="sql-measure" on_press=toggle />
                </Show>
            </div>
            <progress aria-label="Progress of the cures" hidden=move || !is_running.get()
                value=move || trials.progress().unwrap_or(0.0)></progress>
            {obstacle}
            <For each=move || candidates.get() key=|candidate| (candidate.runs.clone(), candidate.cure.title.clone())
                children=move |candidate| card(state, patient_id, candidate) />
        </div>
    }
    .into_any()
}

fn card(state: Statements, patient: Memo<Option<StatementId>>, candidate: Candidate) -> AnyView {
    let (trials, labs) = (state.trials, state.cluster.player.labs.simulation_registry);
    let Candidate { cure, what_if, runs } = candidate;
    let (title, changed) = (cure.title.clone(), StoredValue::new(what_if.changed.clone()));
    // Writing and reading a what-if normalizes its whitespace.
    let words = |text: &str| String::from_iter(text.split_whitespace());
    let is_open = move || {
        trials
            .base
            .read()
            .as_ref()
            .is_some_and(|base| words(&base.changed) == words(&changed.read_value()))
    };
    let assessment = Memo::new(move |_| {
        let (before, after) = (trials.result(&runs[0])?, trials.result(&runs[1])?);
        let trial = [before.summary.clone(), after.summary.clone()];
        Some(match Comparison::new(labs, &what_if, &[trial]) {
            Ok(Comparison { figures, .. }) => {
                assess(&cure, &patient.get()?, [&before.profile, &after.profile], &figures)
            }
            Err(reason) => Assessment { gains: Vec::new(), prices: vec![reason] },
        })
    });
    let effects = move || {
        let Assessment { gains, prices } = assessment.get()?;
        let line = |class: &'static str| move |text: String| view! { <span class=class>{text.replace(" %", "\u{a0}%")}</span> };
        let no_gain = gains.is_empty().then(|| line("no-gain")("No gain was measured.".to_owned()));
        let (gains, prices) =
            (gains.into_iter().map(line("gain")), prices.into_iter().map(line("price")));
        Some((no_gain, gains.collect_view(), prices.collect_view()))
    };
    let open = move |_| {
        state.selection.pin();
        state.editor.close();
        trials.open_what_if(changed.get_value());
    };
    view! {
        <button type="button" class="statements-cure" data-role="sql-cure"
            aria-pressed=move || is_open().to_string() on:click=open>
            <b>{title}</b>{effects}
            <span hidden=move || assessment.read().is_some() || trials.progress().is_none()>"Measuring …"</span>
        </button>
    }
    .into_any()
}
