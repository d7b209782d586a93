//! The form that starts a workload, and the card that shows its live metrics and stops it.
//!
//! The form offers example `workload` commands, which the user may edit before starting one.

use leptos::prelude::*;
use shardlab_lab_sql::inspect::{WorkloadError, WorkloadView};
use shardlab_lab_sql::view_model::{self, WORKLOAD_EXAMPLES};
use shardlab_layout::unit;
use shardlab_ui::player::Player;
use shardlab_ui::widgets::button::Button;

use crate::cluster::{Cluster, play_command};

/// Starts a workload on every SQL cluster, so that they can be compared.
#[component]
pub(crate) fn WorkloadForm(player: Player) -> impl IntoView {
    let (_label, first_example) = WORKLOAD_EXAMPLES[0];
    let command = RwSignal::new(first_example.to_owned());
    let is_editing = RwSignal::new(false);
    let error = RwSignal::new(None::<String>);
    let choose = move |event| {
        let example = event_target_value(&event);
        // An example with quoted SQL is a template for the user's own tables.
        is_editing.update(|is_editing| *is_editing |= example.contains('"'));
        command.set(example);
        error.set(None);
    };
    let start = move |()| {
        let line = command.get_untracked().trim().replace('\n', " ");
        error.set(player.read(|session| view_model::workload_error(session, &line)));
        if error.with_untracked(Option::is_none) {
            play_command(player, &line);
        }
    };
    let options = WORKLOAD_EXAMPLES.iter().map(|(label, text)| {
        let rate = text.split([' ', ',']).find(|word| word.ends_with("/s")).unwrap_or_default();
        view! { <option value=*text>{format!("{label}, {rate}")}</option> }
    });
    view! {
        <div class="sql-workload-form">
            <select class="field" aria-label="Workload to start" data-role="sql-workload-choice"
                on:change=choose
            >
                {options.collect_view()}
            </select>
            <button type="button" class="button small" aria-label="Edit workload"
                aria-expanded=move || is_editing.get().to_string()
                on:click=move |_| is_editing.update(|is_editing| *is_editing = !*is_editing)
            >
                "Edit"
            </button>
            <Button label="Start workload" class="small" data_role="sql-workload-start"
                on_press=start />
        </div>
        <Show when=move || is_editing.get()>
            <textarea class="field" rows="3" spellcheck="false" autocapitalize="off"
                aria-label="Workload command" data-role="sql-workload-text"
                prop:value=move || command.get()
                on:input=move |event| command.set(event_target_value(&event))
            ></textarea>
        </Show>
        {move || error.get().map(|error| view! { <p class="sql-error" role="alert">{error}</p> })}
    }
}

/// The card of one cluster's latest workload; nothing if there has been none.
#[component]
pub(crate) fn WorkloadStatus(cluster: Cluster) -> impl IntoView {
    let Cluster { player, index, .. } = cluster;
    let latest = player.watch(move |session| view_model::workload(session, index));
    let workload = move || latest.get().unwrap_or_default();
    let badge_class = move || if workload().is_running { "state good" } else { "state neutral" };
    let error = move || {
        let WorkloadError { at: time, text } = workload().last_error?;
        Some(view! { <p class="sql-error">{format!("At {}, {text}", unit::timestamp(time.0))}</p> })
    };
    view! {
        <Show when=move || latest.read().is_some()>
            <div class="sql-workload" data-role="sql-workload">
                <div class="sql-workload-title">
                    <span class=badge_class>{move || workload().status}</span>
                    <span>{move || workload().summary}</span>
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
            {(workload.shed > 0).then(|| failures("Shed", workload.shed))}
        </dl>
    }
}
