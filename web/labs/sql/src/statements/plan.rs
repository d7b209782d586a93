//! The plan of the selected statement as a table, with each operator's estimated and actual rows.
//!
//! A bar behind each operator shows its share of the bytes transferred, and expanding it lists the
//! work of each shard. The user can rerun the query with a join strategy that the planner rejected.

use leptos::either::Either;
use leptos::prelude::*;
use shardlab_lab_sql::system::cost::CostEntry;
use shardlab_lab_sql::view::statement_view::{FORCED_PLAN_CLIENT, PlanLine, StatementView};
use shardlab_lab_sql::view::view_model;
use shardlab_layout::unit;
use shardlab_layout::wording::readable;
use shardlab_ui::widgets::focus::focus;

use super::{SUBJECT_ID, Statements};
use crate::cluster::submit_sql;

const MAX_INDENT_DEPTH: usize = 12;

fn cells(texts: &[String]) -> impl IntoView + use<> {
    texts.iter().map(|text| view! { <td>{text.clone()}</td> }).collect_view()
}

pub(super) fn plan_table(state: Statements) -> AnyView {
    let statement = state.selection.statement;
    let has_plan =
        move || statement.read().as_ref().is_some_and(|statement| !statement.plan.is_empty());
    let columns = ["Step", "Est. rows", "Rows", "Transferred", "Time"];
    view! {
        <p class="muted" hidden=has_plan>"This statement has no query plan."</p>
        <div class="sql-plan" tabindex="0" role="group" aria-label="Plan" data-role="sql-plan" hidden=move || !has_plan()>
            <table>
                <thead><tr>{columns.map(|name| view! { <th scope="col">{name}</th> })}</tr></thead>
                <tbody>{move || statement.read().as_ref().map(|statement| plan_rows(state, statement))}</tbody>
            </table>
        </div>
    }
    .into_any()
}

fn plan_rows(state: Statements, statement: &StatementView) -> impl IntoView + use<> {
    let costs = statement.plan.iter().filter_map(|line| line.cost);
    let max_bytes = costs.map(|cost| cost.bytes).max().unwrap_or(0);
    let row = |line: &PlanLine| {
        // Other lines quote SQL, in which `s1` may be an alias and not a shard.
        let text = if line.is_gather { readable(&line.text) } else { line.text.clone() };
        // An operator that contacts shards expands to show the work of each.
        let text = if line.cost.is_some() {
            let shards = line.shard_costs.iter().map(shard_stats).collect_view();
            Either::Left(view! { <details><summary>{text}</summary><ul>{shards}</ul></details> })
        } else {
            Either::Right(text)
        };
        let forceable_strategy =
            if statement.is_rerunnable { line.rejected_join_strategy } else { None };
        let button =
            forceable_strategy.map(|strategy| force_button(state, strategy, &statement.text));
        let depth = line.depth.min(MAX_INDENT_DEPTH).to_string();
        let bytes = line.cost.map_or(0, |cost| cost.bytes);
        let transfer_percent = format!("{}%", bytes * 100 / max_bytes.max(1));
        let metrics = line_metrics(line);
        view! {
            <tr class=line.rejected_join_strategy.map(|_| "other")>
                <th scope="row" style=("--depth", depth)
                    style=("--transfer-share", transfer_percent)
                >
                    {text}
                    {button}
                </th>
                {cells(&metrics)}
            </tr>
        }
    };
    statement.plan.iter().map(row).collect_view()
}

/// The estimated rows, actual rows, bytes and time of an operator; empty if it contacts no shard.
fn line_metrics(line: &PlanLine) -> [String; 4] {
    let Some(cost) = line.cost else { return Default::default() };
    let rows = line.shard_costs.iter().map(|shard| shard.rows).sum();
    [
        unit::with_commas(line.estimated_rows),
        unit::with_commas(rows),
        unit::bytes(cost.bytes as f64),
        unit::time(cost.latency.0 as f64),
    ]
}

/// Reruns `query` with a join strategy that the planner rejected.
fn force_button(state: Statements, strategy: &str, query: &str) -> impl IntoView + use<> {
    let sql = format!("set join_strategy = {strategy};\n{query}");
    let player = state.cluster.player;
    let force = move |_| {
        // The new plan replaces this button.
        focus(SUBJECT_ID);
        state.selection.clear();
        submit_sql(player, FORCED_PLAN_CLIENT, &sql);
        // Skip the completion of the `SET`, and pause at that of the query.
        player.run_until_event("query completed", |session, event| {
            view_model::completes_query(session, event.seq, FORCED_PLAN_CLIENT)
        });
    };
    let label = format!("Force strategy {strategy}");
    view! {
        " "<button type="button" class="link" data-role="sql-force" on:click=force>{label}</button>
    }
}

/// One shard's share of an operator's work.
fn shard_stats(cost: &CostEntry) -> impl IntoView + use<> {
    let scanned = unit::rows(cost.rows_scanned);
    let returned = unit::with_commas(cost.rows);
    let elapsed = unit::time(cost.latency.0 as f64);
    view! {
        <li>{format!("Shard {} scanned {scanned} and returned {returned} in {elapsed}", cost.index)}</li>
    }
}
