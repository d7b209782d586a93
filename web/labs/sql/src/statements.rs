//! The panels about the statement that is selected in the history.
//!
//! `result` shows its text, status and rows. `execution` has two tabs: the plan, below a latency
//! bar for each shard, and the trace of the statement's path through the cluster.

use std::cmp::Reverse;

use leptos::either::Either;
use leptos::prelude::*;
use shardlab_lab_sql::system::cost::CostEntry;
use shardlab_lab_sql::view::statement_view::{CompletionStatus, ShardCostView, StatementView};
use shardlab_lab_sql::view::view_model;
use shardlab_layout::unit;
use shardlab_layout::wording::readable;
use shardlab_ui::export;
use shardlab_ui::player::Player;
use shardlab_ui::subscriptions::unsubscribe_on_cleanup;

use crate::editor::SqlEditor;
use crate::highlight;
use crate::history::Selection;
use crate::plan::{CostTable, Plans};
use crate::result_table::result_table;
use crate::waterfall::waterfall;

const MAX_LATENCY_BARS: usize = 16;
const MAX_SHOWN_CHARS: f64 = 400.0;

/// The tabs of the execution panel.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Tab {
    Plan,
    Trace,
}

pub(crate) fn thumbnail(selection: Selection) -> impl IntoView {
    let summary = |statement: &StatementView| {
        view! {
            <code>{statement.text.clone()}</code>
            {status_message(statement)}
            {latency_bars(&statement.shards)}
        }
    };
    view! {
        <div class="sql-statement">{move || selection.statement.read().as_ref().map(summary)}</div>
    }
}

/// With an `editor`, the panel has a button that copies the statement into it.
pub(crate) fn result(selection: Selection, editor: Option<SqlEditor>) -> impl IntoView {
    let Selection { player, statement, .. } = selection;
    let summary = move |statement: &StatementView| {
        view! {
            <div class="sql-toolbar">
                <h4>{format!("Statement from client “{}”", statement.client)}</h4>
                {actions(player, statement, editor)}
            </div>
            <code class="sql-source">
                {highlight::code(&unit::truncate(statement.text.clone(), MAX_SHOWN_CHARS))}
            </code>
            {status_message(statement)}
        }
    };
    // Submitting a statement sets a playback breakpoint at its completion.
    let is_running = move || {
        player.breakpoint.read().as_ref().is_some_and(|breakpoint| !breakpoint.is_user_query)
    };
    view! {
        <div class="sql-statement" data-role="sql-statement"
            data-evidence=move || selection.is_highlighted()
        >
            <p class="state waiting" hidden=move || !is_running()>
                "Statement running"
            </p>
            <p class="muted" hidden=move || statement.read().is_some()>
                "Run a statement to see its result, its plan and its path through the cluster."
            </p>
            {move || statement.read().as_ref().map(summary)}
            <Show
                when=move || {
                    statement.read().as_ref().is_some_and(|selected| !selected.columns.is_empty())
                }
            >
                {result_table(selection)}
            </Show>
        </div>
    }
}

/// The plan or the trace. Until the user chooses, queries show their plan.
pub(crate) fn execution(selection: Selection, cluster: usize) -> impl IntoView {
    let Selection { player, statement, .. } = selection;
    let choice = RwSignal::new(None::<Tab>);
    let is_query = move || statement.read().as_ref().is_some_and(|selected| selected.is_rerunnable);
    let default_tab = move || if is_query() { Tab::Plan } else { Tab::Trace };
    let current_tab = move || choice.get().unwrap_or_else(default_tab);
    let shows_plan = move || current_tab() == Tab::Plan;
    let bars = move || {
        unsubscribe_on_cleanup();
        statement.read().as_ref().map(|selected| latency_bars(&selected.shards))
    };
    let has_plan = move || {
        unsubscribe_on_cleanup();
        statement.read().as_ref().is_some_and(|selected| !selected.plan.is_empty())
    };
    let tab_button = move |label: &'static str, role: &'static str, tab: Tab| {
        view! {
            <button type="button" class="tab" data-role=role
                aria-pressed=move || (current_tab() == tab).to_string()
                on:click=move |_| choice.set(Some(tab))
            >
                {label}
            </button>
        }
    };
    view! {
        <Show when=move || statement.read().is_some()>
            <div class="sql-execution">
                <div class="sql-tabs">
                    {tab_button("Plan", "sql-show-plan", Tab::Plan)}
                    {tab_button("Trace", "sql-show-trace", Tab::Trace)}
                </div>
                <Show when=shows_plan fallback=move || waterfall(selection).into_any()>
                    <SchemaChange player cluster />
                    {bars}
                    <Show when=has_plan>
                        <Plans player statement />
                    </Show>
                </Show>
            </div>
        </Show>
    }
}

/// Query costs before and after the latest schema change.
#[component]
fn SchemaChange(player: Player, cluster: usize) -> impl IntoView {
    let change = player.watch(move |session| view_model::schema_change(session, cluster));
    let title = Signal::derive(move || {
        unsubscribe_on_cleanup();
        format!("Before and after: {}", change.read().as_ref().map_or("", |change| &change.text))
    });
    let rows = Signal::derive(move || {
        unsubscribe_on_cleanup();
        change.get().map_or_default(|change| change.queries)
    });
    view! { <Show when=move || change.read().is_some()><CostTable title rows /></Show> }
}

/// The CSS class that colors a status; `waiting` is the warning color. A `Partial` result lacks the
/// rows of unresponsive shards.
pub(crate) fn status_class(status: CompletionStatus) -> &'static str {
    match status {
        CompletionStatus::Succeeded => "good",
        CompletionStatus::Failed | CompletionStatus::Partial => "waiting",
        CompletionStatus::TimedOut => "fault",
    }
}

fn status_message(statement: &StatementView) -> impl IntoView + use<> {
    if statement.status == CompletionStatus::Failed {
        let error = statement.message.clone();
        return Either::Left(view! { <pre class="sql-error">{error}</pre> });
    }
    let preposition = if statement.status == CompletionStatus::TimedOut { "after" } else { "in" };
    let latency = unit::time(statement.latency.0 as f64);
    let straggler = straggler(&statement.shards).unwrap_or_default();
    let text = readable(&format!("{} {preposition} {latency}{straggler}", statement.message));
    Either::Right(view! {
        <p class=format!("state {}", status_class(statement.status)) data-role="sql-status">
            {text}
        </p>
    })
}

fn actions(
    player: Player,
    statement: &StatementView,
    editor: Option<SqlEditor>,
) -> impl IntoView + use<> {
    let seq = statement.seq;
    let text = statement.text.clone();
    let export_csv = move |_| {
        if let Some(csv) = player.read(|session| view_model::result_csv(session, seq)) {
            export::download_text("answer.csv", "text/csv", &csv);
        }
    };
    view! {
        <div class="button-row">
            {editor.map(|editor| {
                view! {
                    <button type="button" class="link" data-role="sql-edit"
                        on:click=move |_| editor.set_text(&text)
                    >
                        "Edit statement"
                    </button>
                }
            })}
            {(statement.row_count > 0).then(|| {
                view! {
                    <button type="button" class="link" on:click=export_csv>"Export CSV"</button>
                }
            })}
        </div>
    }
}

/// A remark that names the slowest shard, if it took at least twice as long as every other.
fn straggler(shards: &[ShardCostView]) -> Option<String> {
    let responding = || shards.iter().filter(|shard| !shard.timed_out);
    let latency = |shard: &ShardCostView| shard.cost.map_or(0, |stats| stats.latency.0);
    let slowest = responding().find(|shard| shard.is_slowest)?;
    let runner_up_micros = responding().filter(|shard| !shard.is_slowest).map(latency).max()?;
    // A latency of zero means that the shard was not queried.
    if runner_up_micros == 0 || latency(slowest) < 2 * runner_up_micros {
        return None;
    }
    let time = unit::time(runner_up_micros as f64);
    Some(format!("; {} was the slowest, the next took {time}", slowest.name))
}

fn work_summary(cost: &CostEntry) -> String {
    let (rows, bytes) = (unit::count(cost.rows as f64), unit::bytes(cost.bytes as f64));
    format!("{} scanned, {rows} transferred ({bytes})", unit::rows(cost.rows_scanned))
}

/// A latency bar for each shard or, in a large cluster, for the slowest ones.
fn latency_bars(shards: &[ShardCostView]) -> impl IntoView + use<> {
    let max_latency = shards.iter().filter_map(|shard| shard.cost).map(|cost| cost.latency.0).max();
    let max_latency = max_latency.unwrap_or(0).max(1);
    let bar = |shard: &ShardCostView| {
        let Some(stats) = shard.cost else {
            return Either::Left(view! {
                <li class="idle"><b>{readable(&shard.name)}</b><span>"not queried"</span></li>
            });
        };
        let width = format!("{}%", (stats.latency.0 * 100 / max_latency).max(1));
        let time = unit::time(stats.latency.0 as f64);
        let (class, label) = if shard.timed_out {
            ("fault", format!("timed out after {time}"))
        } else if shard.is_slowest {
            ("slowest", format!("{time}, the slowest; {}", work_summary(&stats)))
        } else {
            ("done", format!("{time}; {}", work_summary(&stats)))
        };
        // `hedge_won` is set if a backup request was sent, and says whether it answered first.
        let label = match shard.hedge_won {
            None => label,
            Some(false) => format!("{label}; hedged, the original request won"),
            Some(true) => format!("{label}; hedged, the backup request won"),
        };
        Either::Right(view! {
            <li class=class>
                <b>{readable(&shard.name)}</b>
                <i><i style:width=width></i></i>
                <span>{label}</span>
            </li>
        })
    };
    let mut shown: Vec<&ShardCostView> = shards.iter().collect();
    if shown.len() > MAX_LATENCY_BARS {
        shown.retain(|shard| shard.cost.is_some());
        shown.sort_by_key(|shard| Reverse(shard.cost.map(|cost| cost.latency)));
    }
    let queried = shards.iter().filter(|shard| shard.cost.is_some()).count();
    view! {
        <ul class="sql-lanes" aria-label="Shards" data-role="sql-lanes">
            {shown.into_iter().take(MAX_LATENCY_BARS).map(bar).collect_view()}
        </ul>
        {(queried > MAX_LATENCY_BARS).then(|| {
            view! {
                <p class="muted">
                    {format!("The slowest of {queried} queried shards are shown.")}
                </p>
            }
        })}
    }
}
