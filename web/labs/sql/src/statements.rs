//! Recent SQL statements and their execution details.
//!
//! The `Player` controls playback of the simulation. A statement's `seq` is the sequence number of
//! its completion event. A thumbnail is a small, non-interactive preview.

use std::cmp::Reverse;

use leptos::either::Either;
use leptos::html;
use leptos::prelude::*;
use shardlab_lab_sql::cost::CostEntry;
use shardlab_lab_sql::statement_view::{CompletionStatus, ShardCostView, StatementView};
use shardlab_lab_sql::view_model::{self, StatementSummary};
use shardlab_layout::unit;
use shardlab_ui::export;
use shardlab_ui::player::Player;

use super::editor;
use super::plan::{CostTable, Plans};
use super::result_table::ResultTable;

const MAX_LISTED_WHILE_PLAYING: usize = 8;
const MAX_LATENCY_BARS: usize = 16;

/// The recent statements, and the details of the selected or newest one.
#[component]
pub(crate) fn Statements(
    player: Player,
    cluster: usize,
    /// The query editor, if one is shown with the statements.
    textarea: Option<NodeRef<html::Textarea>>,
    is_thumbnail: bool,
) -> impl IntoView {
    let statements = player.watch(move |session| view_model::statements(session, cluster));
    // Sequence numbers of the clicked statement and of the newest one at the time of the click. A
    // newer statement cancels the selection.
    let clicked = RwSignal::new(None::<[u32; 2]>);
    let selected = Memo::new(move |_| {
        let (clicked, statements) = (clicked.get(), statements.read());
        let newest_statement = statements.last()?;
        Some(
            statements
                .iter()
                .find(|it| clicked == Some([it.seq, newest_statement.seq]))
                .unwrap_or(newest_statement)
                .seq,
        )
    });
    let statement = player.watch(move |session| view_model::statement(session, selected.get()?));
    let list = move || {
        let (statements, selected) = (statements.get(), selected.get());
        let newest = statements.last().map_or(0, |it| it.seq);
        let listed = statements.iter().rev().take(if player.playing.get() {
            MAX_LISTED_WHILE_PLAYING
        } else {
            statements.len()
        });
        listed
            .map(|it| statement_item(clicked, newest, it, Some(it.seq) == selected))
            .collect_view()
    };
    // Submitting a statement sets a playback breakpoint at its completion, so a pending breakpoint
    // is taken to mean that a statement is running.
    view! {
        {(!is_thumbnail).then(|| view! {
            <p class="state waiting" hidden=move || player.breakpoint.read().is_none()>"Statement running; earlier results are shown below"</p>
            <SchemaChange player cluster />
            <ol class="sql-list" reversed=true aria-label="Statements, newest first" data-role="sql-list">{list}</ol>
        })}
        <Show when=move || statement.read().is_some()>
            <StatementDetails player statement textarea is_thumbnail />
        </Show>
    }
}

/// Query costs before and after the latest schema change.
#[component]
fn SchemaChange(player: Player, cluster: usize) -> impl IntoView {
    let change = player.watch(move |session| view_model::schema_change(session, cluster));
    let title = Signal::derive(move || {
        format!("Before and after: {}", change.read().as_ref().map_or("", |it| &it.text))
    });
    let rows = Signal::derive(move || change.get().map(|it| it.queries).unwrap_or_default());
    view! { <Show when=move || change.read().is_some()><CostTable title rows /></Show> }
}

/// The CSS class that colors a status; `waiting` is the warning color. A `Partial` result lacks the
/// rows of unresponsive shards.
fn status_class(status: CompletionStatus) -> &'static str {
    match status {
        CompletionStatus::Succeeded => "good",
        CompletionStatus::Failed | CompletionStatus::Partial => "waiting",
        CompletionStatus::TimedOut => "fault",
    }
}

fn statement_item(
    clicked: RwSignal<Option<[u32; 2]>>,
    newest_seq: u32,
    statement: &StatementSummary,
    is_selected: bool,
) -> impl IntoView + use<> {
    let seq = statement.seq;
    let on_click = move |_| clicked.set(Some([seq, newest_seq]));
    let prefix = match statement.status {
        CompletionStatus::Succeeded => "",
        CompletionStatus::Failed => "error, ",
        CompletionStatus::Partial => "partial, ",
        CompletionStatus::TimedOut => "timed out, ",
    };
    let latency = format!("{prefix}{}", unit::time(statement.latency.0 as f64));
    view! {
        <li>
            <button type="button" class="link" aria-pressed=is_selected.to_string() on:click=on_click>
                <b>{statement.client.clone()}</b><code>{statement.text.clone()}</code><span class=status_class(statement.status)>{latency}</span>
            </button>
        </li>
    }
}

#[component]
fn StatementDetails(
    player: Player,
    statement: Memo<Option<StatementView>>,
    textarea: Option<NodeRef<html::Textarea>>,
    is_thumbnail: bool,
) -> impl IntoView {
    view! {
        <div class="sql-statement" data-role="sql-statement">
            {is_thumbnail.then(|| view! { <code>{move || statement.read().as_ref().map(|it| it.text.clone())}</code> })}
            {move || statement.read().as_ref().map(status_message)}
            <Show when=move || !is_thumbnail && statement.read().as_ref().is_some_and(|it| !it.columns.is_empty())>
                <ResultTable player statement />
            </Show>
            {(!is_thumbnail).then_some(move || statement.read().as_ref().map(|it| actions(player, it, textarea)))}
            {move || statement.read().as_ref().filter(|it| !it.shards.is_empty()).map(|it| latency_bars(&it.shards))}
            <Show when=move || !is_thumbnail && statement.read().as_ref().is_some_and(|it| !it.plan.is_empty())>
                <Plans player statement />
            </Show>
        </div>
    }
}

fn status_message(statement: &StatementView) -> impl IntoView + use<> {
    if statement.status == CompletionStatus::Failed {
        return Either::Left(view! { <pre class="sql-error">{statement.message.clone()}</pre> });
    }
    let preposition = if statement.status == CompletionStatus::TimedOut { "after" } else { "in" };
    let latency = unit::time(statement.latency.0 as f64);
    let straggler = straggler(&statement.shards).unwrap_or_default();
    let text = format!("{} {preposition} {latency}{straggler}", statement.message);
    Either::Right(
        view! { <p class=format!("state {}", status_class(statement.status)) data-role="sql-status">{text}</p> },
    )
}

fn actions(
    player: Player,
    statement: &StatementView,
    textarea: Option<NodeRef<html::Textarea>>,
) -> impl IntoView + use<> {
    let (seq, _completed_at) = statement.event;
    let text = statement.text.clone();
    let export_csv = move |_| {
        if let Some(csv) = player.read(|session| view_model::result_csv(session, seq)) {
            export::download_text("answer.csv", "text/csv", &csv);
        }
    };
    view! {
        <div class="button-row">
            {textarea.map(|textarea| view! {
                <button type="button" class="button small" data-role="sql-edit" on:click=move |_| editor::set_text(textarea, &text)>"Edit statement"</button>
            })}
            {(statement.row_count > 0).then(|| view! { <button type="button" class="button small" on:click=export_csv>"Export CSV"</button> })}
        </div>
    }
}

/// A remark that names the slowest shard, if it took at least twice as long as every other.
fn straggler(shards: &[ShardCostView]) -> Option<String> {
    let responding = shards.iter().filter(|shard| !shard.timed_out);
    let latency = |shard: &ShardCostView| shard.cost.map_or(0, |stats| stats.latency.0);
    let slowest = responding.clone().find(|shard| shard.is_slowest)?;
    let runner_up_micros = responding
        .filter(|shard| !shard.is_slowest)
        .map(latency)
        .max()
        .filter(|runner_up_micros| *runner_up_micros > 0)?;
    let time = unit::time(runner_up_micros as f64);
    let text = || format!("; {} was the slowest, the next took {time}", slowest.name);
    (latency(slowest) >= 2 * runner_up_micros).then(text)
}

fn work_summary(cost: &CostEntry) -> String {
    let (rows, bytes) = (unit::count(cost.rows as f64), unit::bytes(cost.bytes as f64));
    format!("{} scanned, {rows} transferred ({bytes})", unit::rows(cost.rows_scanned))
}

/// A latency bar for each shard or, in a large cluster, for the slowest ones.
fn latency_bars(shards: &[ShardCostView]) -> impl IntoView + use<> {
    let max_latency = shards.iter().filter_map(|shard| shard.cost).map(|it| it.latency.0).max();
    let max_latency = max_latency.unwrap_or(0).max(1);
    let bar = |shard: &ShardCostView| {
        let Some(stats) = shard.cost else {
            return Either::Left(
                view! { <li class="idle"><b>{shard.name.clone()}</b><span>"not queried"</span></li> },
            );
        };
        let width = format!("{}%", (stats.latency.0 * 100 / max_latency).max(1));
        let time = unit::time(stats.latency.0 as f64);
        let (class, label) = match (shard.timed_out, shard.is_slowest) {
            (true, _) => ("fault", format!("timed out after {time}")),
            (false, true) => ("slowest", format!("{time}, the slowest; {}", work_summary(&stats))),
            (false, false) => ("done", format!("{time}; {}", work_summary(&stats))),
        };
        // `hedge_won` is set if a backup request was sent, and says whether it answered first.
        let label = match shard.hedge_won {
            None => label,
            Some(false) => format!("{label}; hedged, the original request won"),
            Some(true) => format!("{label}; hedged, the backup request won"),
        };
        Either::Right(
            view! { <li class=class><b>{shard.name.clone()}</b><i><i style:width=width></i></i><span>{label}</span></li> },
        )
    };
    let mut shown: Vec<&ShardCostView> = shards.iter().collect();
    if shown.len() > MAX_LATENCY_BARS {
        shown.retain(|shard| shard.cost.is_some());
        shown.sort_by_key(|shard| Reverse(shard.cost.map(|it| it.latency)));
    }
    let faster = shown.len().saturating_sub(MAX_LATENCY_BARS);
    view! {
        <ul class="sql-lanes" aria-label="Shards" data-role="sql-lanes">{shown.into_iter().take(MAX_LATENCY_BARS).map(bar).collect_view()}</ul>
        {(faster > 0).then(|| view! { <p class="muted">{format!("The slowest shards are shown; {faster} more were queried.")}</p> })}
    }
}
