//! The card that shows a workload's live metrics and stops it.

use leptos::prelude::*;
use shardlab_lab_sql::inspect::{WorkloadError, WorkloadView};
use shardlab_lab_sql::view_model;
use shardlab_layout::wording::readable;
use shardlab_layout::{unit, wording};
use shardlab_ui::widgets::button::Button;

use crate::cluster::Cluster;

/// The card of one cluster's latest workload; nothing if there has been none.
#[component]
pub(crate) fn WorkloadStatus(cluster: Cluster) -> impl IntoView {
    let Cluster { player, index, .. } = cluster;
    let latest = player.watch(move |session| view_model::workload(session, index));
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
            {(workload.shed > 0).then(|| failures("Shed", workload.shed))}
        </dl>
    }
}
