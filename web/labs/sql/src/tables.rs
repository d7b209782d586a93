//! Data distribution: node status and each table's rows per shard.

use leptos::either::Either;
use leptos::prelude::*;
use leptos::svg;
use shardlab_lab_sql::inspect::{SqlClusterView, SqlShardView, TableView};
use shardlab_lab_sql::{command, view_model};
use shardlab_layout::unit;
use shardlab_ui::player::{Player, SelectedItem};
use shardlab_ui::views::display::short_name;

use super::editor;

const MAX_BAR_HEIGHT: u64 = 16;
/// Horizontal distance between the starts of adjacent bars. All sizes are in pixels.
const BAR_PITCH: usize = 44;
/// A chart with more bars than this has narrow bars without labels.
const MAX_LABELED_BARS: usize = 16;
const UNLABELED_BAR_PITCH: usize = 12;
/// Space above the tallest bar for its row count.
const TOP_MARGIN: u64 = 14;
/// Distance from the foot of the bars to the baseline of the node names.
const NODE_LABEL_OFFSET: u64 = 12;
const BOTTOM_MARGIN: u64 = 16;

pub fn node_status_list(player: Player, cluster_view: &SqlClusterView) -> impl IntoView + use<> {
    let node_button = |name: &str, is_up: bool, activity: &str| {
        let class = match (is_up, activity.is_empty()) {
            (false, _) => "fault",
            (true, true) => "neutral",
            (true, false) => "good",
        };
        // The heading already shows the cluster name.
        let display_name = short_name(name);
        let label = match (is_up, activity.is_empty()) {
            (false, _) => format!("{display_name} is down"),
            (true, true) => display_name.to_owned(),
            (true, false) => format!("{display_name} {activity}"),
        };
        let name = name.to_owned();
        let extend_selection = false;
        let on_click =
            move |_| player.toggle_selection(SelectedItem::Node(name.clone()), extend_selection);
        view! { <li><button type="button" class=format!("state {class}") on:click=on_click>{label}</button></li> }
    };
    let (gateway, is_up) = &cluster_view.gateway;
    let (in_flight, queued) = cluster_view.statement_counts;
    let gateway_activity = if in_flight + queued > 0 { "busy" } else { "" };
    // `shards` has one entry per storage node, that is, per replica of a shard.
    let shards = cluster_view.shards.iter().map(|shard| {
        node_button(&shard.name, shard.is_up, if shard.pending_reads > 0 { "reading" } else { "" })
    });
    view! {
        <ul class="sql-nodes" aria-label="Nodes" data-role="sql-nodes">
            {node_button(gateway, *is_up, gateway_activity)}{shards.collect_view()}
        </ul>
        {(!cluster_view.open_transaction_descriptions.is_empty()).then(|| view! { <p data-role="sql-open-transactions">{format!("{}.", cluster_view.open_transaction_descriptions.join(", "))}</p> })}
    }
}

pub fn table_charts(
    player: Player,
    cluster: usize,
    cluster_view: &SqlClusterView,
) -> impl IntoView + use<> {
    if cluster_view.tables.is_empty() {
        return Either::Left(view! { <p class="muted">"No tables yet."</p> });
    }
    let tables = cluster_view.tables.iter().map(|table_view| {
        let shard_key_buttons = (!table_view.shard_key_candidates.is_empty())
            .then(|| shard_key_buttons(player, cluster, cluster_view, table_view));
        view! { <figure>{table_chart(table_view, &cluster_view.shards)}{shard_key_buttons}</figure> }
    });
    Either::Right(
        view! { <div class="sql-tables" data-role="sql-tables">{tables.collect_view()}</div> },
    )
}

/// Buttons that change the shard key of a table and then repeat the recent queries.
fn shard_key_buttons(
    player: Player,
    cluster: usize,
    cluster_view: &SqlClusterView,
    table: &TableView,
) -> impl IntoView + use<> {
    // Run as the SQL editor's first client, qualified by the cluster's name if it has one.
    let client = match cluster_view.name.as_str() {
        "" => editor::CLIENTS[0].to_owned(),
        name => format!("{name}.{}", editor::CLIENTS[0]),
    };
    let shard_key_button = |index: usize| {
        // The index after the last candidate has no column and stands for replicating the table.
        let column = table.shard_key_candidates.get(index);
        let (client, text) =
            (client.clone(), command::reshard_statement(&cluster_view.tables, table, column));
        let reshard = move |_| {
            let mut statements = vec![text.clone()];
            statements.extend(player.read(|session| view_model::recent_queries(session, cluster)));
            editor::submit_sql(player, &client, &statements.join(";\n"));
            player.play();
        };
        let label = column.map_or("replicate to all shards", |it| it).to_owned();
        view! { <button type="button" class="button small" on:click=reshard>{label}</button> }
    };
    view! {
        <details data-role="sql-rekey">
            <summary>"Change shard key"</summary>
            <div class="button-row">{(0..=table.shard_key_candidates.len()).map(shard_key_button).collect_view()}</div>
        </details>
    }
}

/// A bar chart of `table.rows`, the row count on each node. `table.caption` is caption text: the
/// column names, or a description of a global index.
fn table_chart(table: &TableView, shards: &[SqlShardView]) -> impl IntoView + use<> {
    let is_down = |index: usize| shards.get(index).is_some_and(|shard| !shard.is_up);
    let max = table.rows_per_node.iter().copied().max().unwrap_or(0).max(1);
    let bytes = |count: u64| unit::bytes(count as f64);
    let show_labels = table.rows_per_node.len() <= MAX_LABELED_BARS;
    let pitch = if show_labels { BAR_PITCH } else { UNLABELED_BAR_PITCH };
    let bars = table.rows_per_node.iter().enumerate().map(|(index, rows)| {
        let (x, bar_height) = (index * pitch, (rows * MAX_BAR_HEIGHT).div_ceil(max));
        let (middle, top) = (x + pitch / 2, TOP_MARGIN + MAX_BAR_HEIGHT - bar_height);
        view! {
            <rect class=is_down(index).then_some("off") x=x + 2 y=top width=pitch - 4 height=bar_height>{svg::title().child(bytes(table.bytes_per_node[index]))}</rect>
            {show_labels.then(|| view! {
                <text x=middle y=top - 3>{unit::count(*rows as f64)}</text>
                <text x=middle y=TOP_MARGIN + MAX_BAR_HEIGHT + NODE_LABEL_OFFSET>{format!("n{}", index + 1)}</text>
            })}
        }
    });
    let (width, height) =
        (table.rows_per_node.len() * pitch, TOP_MARGIN + MAX_BAR_HEIGHT + BOTTOM_MARGIN);
    let per_node = table.rows_per_node.iter().enumerate();
    let per_node: Vec<String> = per_node
        .map(|(index, rows)| {
            format!("n{}: {rows} ({})", index + 1, bytes(table.bytes_per_node[index]))
        })
        .collect();
    let label = format!("Rows of {} on each node: {}", table.name, per_node.join(", "));
    // Unlike `table.total_rows`, this sum counts every copy of a replicated row.
    let total: u64 = table.rows_per_node.iter().sum();
    let skew = (total > 0).then(|| {
        format!("; max/mean {:.2}", (max * table.rows_per_node.len() as u64) as f64 / total as f64)
    });
    view! {
        <figcaption><b>{table.name.clone()}</b>{format!(" ({})", table.caption)}</figcaption>
        <p>{format!("{}, {}", unit::rows(table.total_rows), table.sharding)}{skew}</p>
        <p data-role="sql-bytes">{format!("{} total, {} on the largest node", bytes(table.bytes_per_node.iter().sum()), bytes(table.bytes_per_node.iter().copied().max().unwrap_or(0)))}</p>
        <svg viewBox=format!("0 0 {width} {height}") width=width role="img" aria-label=label>{bars.collect_view()}</svg>
    }
}
