//! The list of schema changes and reshardings, with the controls that throttle and cancel them.
//!
//! An entry repeats the leases and scans that the cluster picture shows, because the picture has
//! room for only one job, and drops the text of its shards on a narrow screen.

use leptos::html;
use leptos::prelude::*;
use shardlab_lab_sql::view::inspect::{
    GatewayLeaseView, JobStatus, JobView, ScanView, VersionView,
};
use shardlab_layout::unit;
use shardlab_layout::wording::readable;
use shardlab_ui::views::display::short_name;
use shardlab_ui::widgets::button::Button;
use shardlab_ui::widgets::focus::focus;
use shardlab_ui::widgets::transient_list::transient_list;

use crate::cluster::Cluster;

/// The client that started a job is still waiting for it, so another one must steer it.
const CONTROL_CLIENT: &str = "operator";
/// The throttles on offer, in rows per second.
const THROTTLES: [u64; 4] = [100, 500, 2_000, 10_000];

pub(crate) fn list(cluster: Cluster) -> AnyView {
    let jobs = move || cluster.view.read().jobs.clone();
    let entries = transient_list(jobs, |job: &JobView| job.id, move |job| entry(cluster, job));
    view! {
        <ul class="sql-jobs" aria-label="Jobs" data-role="sql-jobs"
            hidden=move || cluster.view.read().jobs.is_empty()>{entries}</ul>
    }
    .into_any()
}

fn entry(cluster: Cluster, job: ReadSignal<JobView>) -> AnyView {
    let id = job.read_untracked().id;
    // The memo keeps a screen reader from hearing the status again with every page of a scan.
    let status = Memo::new(move |_| job.with(describe_status));
    let has_ended = move || job.read().status == JobStatus::Ended;
    view! {
        <li data-job=id.to_string()>
            <div class="sql-job-line">
                <span role="status" data-role="sql-job-status"
                    class:sql-job-fault=move || job.read().error.is_some()>{status}</span>
                <span class="sql-job-work">{move || job.with(describe_work)}</span>
                <Show when=move || job.read().status == JobStatus::Running>
                    {controls(cluster, id)}
                </Show>
            </div>
            <Show when=move || !has_ended()>{details(job)}</Show>
        </li>
    }
    .into_any()
}

fn controls(cluster: Cluster, id: u32) -> AnyView {
    let menu = NodeRef::<html::Select>::new();
    let throttle = move |()| {
        if let Some(menu) = menu.get_untracked() {
            cluster.run_sql(CONTROL_CLIENT, &format!("alter job {id} throttle {}", menu.value()));
        }
    };
    let cancel = move |()| {
        // The pressed button is about to be removed.
        focus("stage");
        cluster.run_sql(CONTROL_CLIENT, &format!("cancel job {id}"));
    };
    let option =
        |rate: u64| view! { <option value=rate.to_string()>{describe_rate(rate)}</option> };
    view! {
        <div class="sql-job-line" role="group" aria-label=format!("Controls of job {id}")>
            <Button label="Throttle to" class="small" data_role="sql-throttle-job"
                on_press=throttle />
            <select class="field" aria-label="Throttle" data-role="sql-job-rate" node_ref=menu>
                {THROTTLES.into_iter().map(option).collect_view()}
                <option value="off">"no limit"</option>
            </select>
            <Button label="Cancel" class="small" data_role="sql-cancel-job" on_press=cancel />
        </div>
    }
    .into_any()
}

/// The phases, delays, leases and scans of an unfinished job.
fn details(job: ReadSignal<JobView>) -> AnyView {
    let phases = move || {
        let JobView { phases, phase: current, .. } = job.get();
        let item = |phase: &'static str| {
            let marker = (phase == current).then_some("step");
            view! { <li aria-current=marker><span title=explain_phase(phase)>{phase}</span></li> }
        };
        phases.into_iter().map(item).collect_view()
    };
    let gateway_of = |lease: &GatewayLeaseView| lease.gateway.clone();
    let leases = transient_list(move || job.read().leases.clone(), gateway_of, lease);
    let scans =
        transient_list(move || job.read().scans.clone(), |scan: &ScanView| scan.shard, scan);
    let caption = move || job.read().table.as_ref().map(|table| format!("Versions of {table}:"));
    view! {
        <ol class="sql-job-line" aria-label="Phases">{phases}</ol>
        <div>
            {move || explain_phase(job.read().phase)}" "
            <span class="sql-job-waiting" data-role="sql-job-delays">
                {move || job.with(describe_delays)}
            </span>
        </div>
        <div class="sql-job-line" data-role="sql-job-leases">{caption}{leases}</div>
        <div class="sql-job-line" data-role="sql-job-scans">{scans}</div>
    }
    .into_any()
}

fn lease(lease: ReadSignal<GatewayLeaseView>) -> AnyView {
    view! {
        <span class="sql-job-lease" class:sql-job-waiting=move || lease.read().is_behind>
            {move || lease.with(describe_lease)}
        </span>
    }
    .into_any()
}

fn scan(scan: ReadSignal<ScanView>) -> AnyView {
    let shard = scan.get_untracked().shard;
    view! {
        <span>
            {format!("Shard {shard} ")}
            <progress aria-label=format!("Rows scanned on Shard {shard}") max="100"
                value=move || scan.read().percent></progress>
        </span>
    }
    .into_any()
}

fn describe_status(job: &JobView) -> String {
    let state = match job.status {
        JobStatus::Running => "is running",
        JobStatus::Stopping => "is rolling back",
        JobStatus::Ended => job.phase,
    };
    let reason = job.error.as_ref().map_or_default(|error| format!(": {error}"));
    readable(&format!("Job {}, {}, {state}{reason}", job.id, job.description))
}

fn describe_rate(rows_per_second: u64) -> String {
    format!("{}/s", unit::rows(rows_per_second))
}

fn describe_work(job: &JobView) -> String {
    let work = (!job.work_done.is_empty()).then(|| job.work_done.clone());
    let rate = job.rows_per_second.filter(|_| job.status == JobStatus::Running);
    let throttle = rate.map(|rate| format!("throttled to {}", describe_rate(rate.into())));
    work.into_iter().chain(throttle).collect::<Vec<_>>().join(", ")
}

fn describe_delays(job: &JobView) -> String {
    let waits = job.waits_for.iter().map(|cause| format!("The job waits for {cause}."));
    let holds = job.holds_back.iter().map(|held| format!("The job holds back {held}."));
    readable(&waits.chain(holds).collect::<Vec<_>>().join(" "))
}

fn describe_lease(lease: &GatewayLeaseView) -> String {
    let gateway = short_name(&lease.gateway);
    let describe = |version: &VersionView| match version.index_state {
        Some(state) => format!("v{} ({state})", version.number),
        None => format!("v{}", version.number),
    };
    let versions = lease.versions.iter().map(describe).collect::<Vec<_>>().join(" and ");
    if versions.is_empty() {
        format!("{gateway} has no lease")
    } else if lease.is_behind {
        format!("{gateway} lags with {versions}")
    } else {
        format!("{gateway} has {versions}")
    }
}

/// Explains a phase, which is named as in SHOW JOBS.
fn explain_phase(phase: &str) -> &'static str {
    match phase {
        "pending" => "Nothing has changed yet.",
        "delete-only" => "Writes remove entries from the new index, but add none.",
        "write-only" => "Writes maintain the new index, but queries do not use it.",
        "backfill" => "The existing rows get their index entries.",
        "validation" => "The existing rows are checked against the new constraints.",
        "rewrite" => "Every row of the table is read and replaced.",
        "copy" => "Rows are copied to their new shards.",
        "catch-up" => "The writes since the copy began are replayed.",
        "verification" => "The rows are compared with their copies.",
        "cut-over" => "The new shards take over the keys that move.",
        "rolling back" => "All that the job has added is removed.",
        _ => "",
    }
}
