//! The small preview of a cluster on a card of the gallery, and the status line of a statement.

use leptos::either::Either;
use leptos::prelude::*;
use shardlab_lab_sql::view::inspect::TableView;
use shardlab_lab_sql::view::statement_view::{CompletionStatus, ShardCostView, StatementView};
use shardlab_lab_sql::view::view_model;
use shardlab_layout::unit;
use shardlab_layout::wording::readable;

use crate::cluster::Cluster;
use crate::table_chart::table_chart;
use crate::topology::Topology;

const MAX_TABLES: usize = 4;

/// The cluster, the spread of its first tables, and its last scripted statement.
pub(crate) fn sheet(cluster: Cluster) -> AnyView {
    let figure = |table: &TableView| view! { <figure><b>{table.name.clone()}</b>{table_chart(table)}</figure> };
    let figures =
        move || cluster.view.read().tables.iter().take(MAX_TABLES).map(figure).collect_view();
    let last = cluster.player.watch(move |session| {
        view_model::statement(session, view_model::statements(session, cluster.index).last()?.seq)
    });
    let summary = |statement: &StatementView| view! { <code>{statement.text.clone()}</code>{status_message(statement)} };
    view! {
        <section class="sheet sql" data-sheet="sql">
            <h3>{move || cluster.view.with(crate::title)}</h3>
            <Topology cluster is_thumbnail=true />
            <div class="sql-tables">{figures}</div>
            <div class="sql-statement">{move || last.read().as_ref().map(summary)}</div>
        </section>
    }
    .into_any()
}

/// The CSS class that colors a status; `waiting` is the warning color. A success is not green,
/// because that would also praise a join that has shipped every row.
pub(crate) fn status_class(status: CompletionStatus) -> &'static str {
    match status {
        CompletionStatus::Succeeded => "neutral",
        CompletionStatus::Failed | CompletionStatus::Partial => "waiting",
        CompletionStatus::TimedOut => "fault",
    }
}

pub(crate) fn status_message(statement: &StatementView) -> impl IntoView + use<> {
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
