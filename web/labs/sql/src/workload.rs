//! The card that shows a workload's live metrics and stops it, and the editor of its command.

use leptos::prelude::*;
use shardlab_builder::quick::{self, workload_text};
use shardlab_lab_sql::view::inspect::{WorkloadError, WorkloadView};
use shardlab_lab_sql::view::view_model;
use shardlab_layout::wording::readable;
use shardlab_layout::{unit, wording};
use shardlab_ui::player::Player;
use shardlab_ui::widgets::button::Button;

use crate::cluster::{Cluster, play_command};

/// Replaces the workload of every SQL cluster at the playhead, so that they stay comparable.
#[component]
pub(crate) fn WorkloadEditor(player: Player) -> impl IntoView {
    let is_open = RwSignal::new(false);
    let draft = RwSignal::new(String::new());
    let error = RwSignal::new(None::<String>);
    let set_draft = move |text: String| {
        draft.set(text);
        error.set(None);
    };
    let toggle = move |()| {
        set_draft(
            player.read(|session| workload_text::draft(&quick::past(session), session.text())),
        );
        is_open.update(|is_open| *is_open = !*is_open);
    };
    let run = move |()| match workload_text::command(
        player.labs.simulation_registry,
        &draft.get_untracked(),
    ) {
        Ok(line) => play_command(player, &line),
        Err(message) => error.set(Some(message)),
    };
    let alert =
        move || error.get().map(|text| view! { <p class="sql-error" role="alert">{text}</p> });
    view! {
        <div class="sql-workload-editor">
            <Button label="Edit workload" class="small" data_role="sql-workload-edit"
                pressed=is_open on_press=toggle />
            <Show when=move || is_open.get()>
                <textarea class="field" rows="8" spellcheck="false" autocapitalize="off"
                    aria-label="Workload command" data-role="sql-workload-text"
                    prop:value=move || draft.get()
                    on:input=move |event| set_draft(event_target_value(&event))
                ></textarea>
                {alert}
                <Button label="Run workload" class="small main" data_role="sql-workload-start"
                    on_press=run />
                <Button label="Use a SQL example" class="small"
                    on_press=move |()| set_draft(workload_text::EXAMPLE.to_owned()) />
            </Show>
        </div>
    }
}

/// The card of one cluster's latest workload; nothing if there has been none.
#[component]
pub(crate) fn WorkloadStatus(cluster: Cluster) -> impl IntoView {
    let Cluster { player, index, .. } = cluster;
    let latest = player.watch_text(move |session| {
        player.coarse_revision.track();
        view_model::workload(session, index)
    });
    let workload = move || latest.get().unwrap_or_default();
    let badge_class = move || if workload().is_running { "state good" } else { "state neutral" };
    let error = move || {
        let WorkloadError { at: time, text } = workload().last_error?;
        let text = wording::readable(&text);
        Some(view! { <p class="sql-error">{format!("At {}, {text}", unit::timestamp(time.0))}</p> })
    };
    view! {
        <Show when=move || latest.read().is_some()>
            <div class="sql-workload" data-role="sql-workload">
                <div class="sql-workload-title">
                    <span class=badge_class>{move || workload().status}</span>
                    <span>{move || readable(&workload().summary)}</span>
                    <Button label="Stop" class="small" data_role="sql-workload-stop"
                        disabled=Signal::derive(move || !workload().can_stop)
                        on_press=move |()| cluster.run_command("workload off") />
                </div>
                {move || metrics(&workload())}
                {error}
            </div>
        </Show>
    }
}

fn metrics(workload: &WorkloadView) -> impl IntoView + use<> {
    let entry = |label: &str, value: String, is_fault: bool| {
        view! { <div class:fault=is_fault><dt>{label.to_owned()}</dt><dd>{value}</dd></div> }
    };
    let metric = |label: &str, value: String| entry(label, value, /* is_fault */ false);
    let failures = |label: &str, count: u64| entry(label, unit::with_commas(count), count > 0);
    let period = if workload.is_running { "last second" } else { "overall" };
    let rate = workload.commits_per_second;
    let is_stalled = workload.is_running && rate == 0;
    let p99 = workload.p99.map_or_else(|| "–".to_owned(), |p99| unit::time(p99.0 as f64));
    view! {
        <dl data-commits=workload.commits>
            {entry(
                &format!("Throughput, {period}"),
                format!("{}/s", unit::with_commas(rate)),
                is_stalled,
            )}
            {metric(&format!("p99, {period}"), p99)}
            {metric("Commits", unit::with_commas(workload.commits))}
            {metric("Retries", unit::with_commas(workload.retries))}
            {failures("Failed", workload.failed)}
            {(workload.unknown > 0).then(|| failures("Outcome unknown", workload.unknown))}
            {(workload.shed > 0).then(|| failures("Dropped unsent", workload.shed))}
        </dl>
    }
}
