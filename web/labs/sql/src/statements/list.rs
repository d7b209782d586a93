//! The lists from which the user selects a statement: the workload's by their share of the CPU time,
//! and the scripted ones from the newest to the oldest.

use leptos::prelude::*;
use shardlab_lab_sql::view::inspect::WorkloadView;
use shardlab_lab_sql::view::profile::{Profile, StatementId, StatementProfile};
use shardlab_lab_sql::view::statement_view::CompletionStatus;
use shardlab_lab_sql::view::view_model::{self, StatementSummary};
use shardlab_layout::unit;
use shardlab_layout::wording::{capitalize, readable};
use shardlab_ui::widgets::transient_list::transient_list;

use super::Statements;
use crate::thumbnail::status_class;

/// Earlier statements are listed only on request.
const MAX_INITIAL_STATEMENTS: usize = 5;

/// One kind of the workload's requests.
#[derive(Clone, PartialEq)]
struct ListedRequest {
    name: String,
    /// Of the workload's CPU time. During a what-if, both shares are of the earlier run's.
    share: f64,
    earlier_share: Option<f64>,
    label: String,
    needs_attention: bool,
    is_selected: bool,
}

impl ListedRequest {
    fn share_text(&self) -> String {
        let percent = |share: f64| format!("{:.0}", 100.0 * share);
        match self.earlier_share.map(percent) {
            Some(old) if old != percent(self.share) => format!("{old} → {} %", percent(self.share)),
            _ => format!("{} %", percent(self.share)),
        }
    }
}

#[derive(Clone, PartialEq)]
struct ListedStatement {
    statement: StatementSummary,
    is_selected: bool,
}

/// During a what-if, the statements keep the order and the scale of the `earlier` run. Otherwise a cure
/// for one statement would make all others seem to grow.
fn listed_requests(
    profile: &Profile,
    earlier: Option<&Profile>,
    selected: Option<&StatementId>,
) -> Vec<ListedRequest> {
    let reference = earlier.filter(|earlier| !earlier.workload.is_empty());
    let ordered = &reference.unwrap_or(profile).workload;
    let total: f64 = ordered.iter().map(|request| request.total_cpu_nanos() as f64).sum();
    let listed = ordered.iter().filter_map(|old| {
        let (StatementId::Workload(name), Some(request)) = (&old.id, profile.get(&old.id)) else {
            return None;
        };
        let share =
            |run: &StatementProfile| old.count as f64 * run.cost.cpu_nanos as f64 / total.max(1.0);
        Some(ListedRequest {
            name: name.clone(),
            share: share(request),
            earlier_share: reference.map(|_| share(old)),
            label: request.label(),
            needs_attention: !request.findings.is_empty() || request.cost.failure_percent >= 50,
            is_selected: selected == Some(&request.id),
        })
    });
    listed.collect()
}

pub(super) fn lists(state: Statements) -> AnyView {
    let Statements { selection, workload, editor, .. } = state;
    let requests = transient_list(
        move || {
            // Only a finished run can be compared with the earlier one.
            let earlier = state.trials.changed_run().and(state.trials.earlier_run());
            listed_requests(
                &workload.read(),
                earlier.as_ref().map(|run| &run.profile),
                selection.request.read().as_ref(),
            )
        },
        |request| request.name.clone(),
        move |request| request_item(state, request),
    );
    let shows_all = RwSignal::new(false);
    let scripted = move || {
        let limit = if shows_all.get() { usize::MAX } else { MAX_INITIAL_STATEMENTS };
        let selected = selection.seq();
        let list = |statement: StatementSummary| ListedStatement {
            is_selected: selected == Some(statement.seq),
            statement,
        };
        selection.history.get().into_iter().rev().take(limit).map(list).collect::<Vec<_>>()
    };
    // The key covers all that an item shows, since an edit can give its `seq` to another statement.
    let key = |listed: &ListedStatement| format!("{:?}", listed.statement);
    let scripted = transient_list(scripted, key, move |listed| scripted_item(state, listed));
    let has_requests = move || !workload.read().workload.is_empty();
    let (player, index) = (state.cluster.player, state.cluster.index);
    let traffic = player.watch_text(move |session| {
        player.coarse_revision.track();
        view_model::workload(session, index)
    });
    let status = move || {
        let WorkloadView { status, commits, failed, last_error } = traffic.get()?;
        let [done, failures] = [commits, failed].map(unit::with_commas);
        let error = last_error
            .map(|error| format!(" At {}, {}", unit::timestamp(error.at.0), readable(&error.text)));
        Some(view! {
            <p class="muted" data-role="sql-workload" data-commits=commits>
                {format!("{}: {done} done, {failures} failed.", capitalize(status))}{error}
            </p>
        })
    };
    view! {
        <section class="statements-list" aria-label="Statements">
            <div class="statements-heading">
                <h3>"Statements"</h3><span hidden=move || !has_requests()>"share of CPU"</span>
            </div>
            <ol data-role="sql-requests" hidden=move || !has_requests()>{requests}</ol>
            {status}
            <h4 hidden=move || !has_requests() || selection.history.read().is_empty()>"Run once"</h4>
            <ol class="sql-list" aria-label="Statements, newest first" data-role="sql-list">{scripted}</ol>
            <button type="button" class="link"
                hidden=move || selection.history.read().len() <= MAX_INITIAL_STATEMENTS
                on:click=move |_| shows_all.update(|shows_all| *shows_all = !*shows_all)>
                {move || if shows_all.get() { "Show fewer" } else { "Show earlier ones" }}
            </button>
            <button type="button" class="link" data-role="sql-write" on:click=move |_| editor.write_statement()>
                "+ Write a statement"
            </button>
        </section>
    }
    .into_any()
}

fn request_item(state: Statements, request: ReadSignal<ListedRequest>) -> AnyView {
    let name = request.get_untracked().name;
    let id = StatementId::Workload(name.clone());
    let select = move |_| {
        state.selection.select_request(id.clone());
        state.editor.close();
    };
    view! {
        <li>
            <button type="button" data-request=name.clone() on:click=select
                aria-pressed=move || request.read().is_selected.to_string()
                style=("--share", move || format!("{:.0}%", 100.0 * request.read().share))>
                <b>{name.clone()}</b>
                <span>{move || request.read().share_text()}</span>
                <small class:waiting=move || request.read().needs_attention>{move || request.get().label}</small>
            </button>
        </li>
    }
    .into_any()
}

fn scripted_item(state: Statements, listed: ReadSignal<ListedStatement>) -> AnyView {
    let StatementSummary { seq, client, text, status, latency } = listed.get_untracked().statement;
    let outcome = match status {
        CompletionStatus::Succeeded => unit::time(latency.0 as f64),
        CompletionStatus::Failed => "error".into(),
        CompletionStatus::Partial => "partial".into(),
        CompletionStatus::TimedOut => "timed out".into(),
    };
    let shown = unit::truncate(text.clone(), 120.0);
    let select = move |_| {
        state.selection.select_scripted(seq, text.clone());
        state.editor.close();
    };
    view! {
        <li>
            <button type="button" aria-pressed=move || listed.read().is_selected.to_string() on:click=select>
                <b>{client}</b><code>{shown}</code><span class=status_class(status)>{outcome}</span>
            </button>
        </li>
    }
    .into_any()
}
