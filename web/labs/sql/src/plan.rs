//! Query plan trees with estimated and actual rows, and comparison of two executions.

use leptos::either::Either;
use leptos::prelude::*;
use shardlab_lab_sql::cost::CostEntry;
use shardlab_lab_sql::statement_view::{FORCED_PLAN_CLIENT, PlanLine, StatementView};
use shardlab_lab_sql::view_model::{self, Baseline, CostComparison};
use shardlab_layout::unit;
use shardlab_ui::player::Player;
use wasm_bindgen::JsCast;
use web_sys::{Element, HtmlElement, MouseEvent};

use super::cluster::submit_sql;

const MAX_INDENT_DEPTH: usize = 12;

fn cells(texts: &[String]) -> impl IntoView + use<> {
    texts.iter().map(|it| view! { <td>{it.clone()}</td> }).collect_view()
}

/// The plan of a statement, optionally compared with another execution, the *baseline*. The default
/// baseline is the latest execution of the same query with a different plan.
#[component]
pub(crate) fn Plans(player: Player, statement: Memo<Option<StatementView>>) -> impl IntoView {
    // An execution is identified by the sequence number of its completion event in the trace.
    let seq = Memo::new(move |_| statement.read().as_ref().map(|it| it.event.0));
    let baselines = player.watch(move |session| {
        seq.get().map(|seq| view_model::baselines(session, seq)).unwrap_or_default()
    });
    // The baseline that the user chose (`None` for no comparison), and the execution that was shown
    // at the time. The choice lapses when another execution is shown.
    let (choice, chosen_for) = (RwSignal::new(None::<u32>), RwSignal::new(None));
    let baseline = Memo::new(move |_| {
        let choice = (chosen_for.get() == seq.get()).then(|| choice.get());
        let matches = |it: &&Baseline| choice.map_or(it.plan_changed, |seq| seq == Some(it.seq));
        baselines.read().iter().rfind(matches).cloned()
    });
    let baseline_seq = move || baseline.read().as_ref().map(|it| it.seq);
    let name = move || baseline.read().as_ref().map(baseline_name).unwrap_or_default();
    let other = player.watch(move |session| view_model::statement(session, baseline_seq()?));
    let costs = player
        .watch(move |session| view_model::compare_costs(session, baseline_seq()?, seq.get()?));
    let on_change = move |event| {
        choice.set(event_target_value(&event).parse().ok());
        chosen_for.set(seq.get_untracked());
    };
    view! {
        <Show when=move || baseline_seq().is_some()>
            <CostTable title=Signal::derive(move || format!("{} → this execution", name()))
                rows=Signal::derive(move || costs.get().into_iter().collect()) />
        </Show>
        <PlanTable player title="Plan" statement other />
        <Show when=move || baseline_seq().is_some()>
            <PlanTable player title=Signal::derive(move || format!("Plan of {}", name())) statement=other other=statement />
        </Show>
        <Show when=move || !baselines.read().is_empty()>
            <select class="field" aria-label="Compare with" data-role="sql-baseline" on:change=on_change>
                <option value="" prop:selected=move || baseline_seq().is_none()>"Compare with…"</option>
                <For each=move || baselines.get() key=Baseline::clone let:option>
                    <option value=option.seq prop:selected=move || baseline_seq() == Some(option.seq)>
                        {format!("{}: {}", baseline_name(&option), option.text)}
                    </option>
                </For>
            </select>
        </Show>
    }
}

fn baseline_name(baseline: &Baseline) -> String {
    format!("{} {} at {}", baseline.cluster, baseline.client, unit::time(baseline.at.0 as f64))
}

/// A table whose first column is headed by `title`. `role` is its `data-role`, not its ARIA role.
#[component]
fn Table(
    role: &'static str,
    title: Signal<String>,
    columns: [&'static str; 4],
    children: Children,
) -> impl IntoView {
    let columns = columns.map(|name| view! { <th scope="col">{name}</th> });
    view! {
        <div class="sql-plan" tabindex="0" role="group" aria-label=title data-role=role>
            <table>
                <thead><tr><th scope="col">{title}</th>{columns.collect_view()}</tr></thead>
                <tbody>{children()}</tbody>
            </table>
        </div>
    }
}

/// A plan tree. Steps that are missing from the plan of `other` are highlighted.
#[component]
fn PlanTable(
    player: Player,
    #[prop(into)] title: Signal<String>,
    statement: Memo<Option<StatementView>>,
    other: Memo<Option<StatementView>>,
) -> impl IntoView {
    // One of `statement` and `other` is computed from the other one. A Leptos effect that reads the
    // computed one first can miss an update, so the view reads both through this memo.
    let plans = Memo::new(move |_| Some((statement.get()?, other.get())));
    view! {
        <Table role="sql-plan" title columns=["Est. rows", "Rows", "Transferred", "Time"]>
            {move || plans.get().map(|(statement, other)| plan_rows(player, &statement, other.as_ref()))}
        </Table>
    }
}

fn plan_rows(
    player: Player,
    statement: &StatementView,
    other: Option<&StatementView>,
) -> impl IntoView + use<> {
    let max_bytes =
        statement.plan.iter().filter_map(|it| it.cost).map(|it| it.bytes).max().unwrap_or(0);
    let line = |line: &PlanLine| {
        let is_new = other.is_some_and(|other| other.plan.iter().all(|it| it.text != line.text));
        let text = line.text.clone();
        let text = if is_new && line.rejected_join_strategy.is_none() {
            Either::Left(view! { <mark>{text}</mark> })
        } else {
            Either::Right(text)
        };
        // A line for a join strategy that the planner rejected (`line.rejected_join_strategy`) offers to rerun
        // the query with it.
        let force_button = line.rejected_join_strategy.filter(|_| statement.is_rerunnable).map(|strategy| {
            let text = format!("set join_strategy = {strategy};\n{}", statement.text);
            let force = move |event: MouseEvent| {
                // Focus the enclosing panel first, because the new plan replaces this button.
                let button = event.target().map(JsCast::unchecked_into::<Element>);
                if let Some(sql_panel) = button.and_then(|it| it.closest(".sheet").ok()?) {
                    let _ = sql_panel.unchecked_into::<HtmlElement>().focus();
                }
                submit_sql(player, FORCED_PLAN_CLIENT, &text);
                // Skip the completion of the `SET`, and pause at that of the query.
                player.run_until_event("query completed", |session, event| {
                    view_model::completes_query(session, event.seq, FORCED_PLAN_CLIENT)
                });
            };
            view! { " " <button type="button" class="link" data-role="sql-force" on:click=force>{format!("Force strategy {strategy}")}</button> }
        });
        let (mut metrics, mut percent_of_largest_transfer) = (<[String; 4]>::default(), 0);
        let text = match line.cost {
            Some(cost) => {
                let rows = line.shard_costs.iter().map(|shard| shard.rows).sum();
                metrics = [
                    unit::with_commas(line.estimated_rows),
                    unit::with_commas(rows),
                    unit::bytes(cost.bytes as f64),
                    unit::time(cost.latency.0 as f64),
                ];
                percent_of_largest_transfer = cost.bytes * 100 / max_bytes.max(1);
                Either::Left(
                    view! { <details><summary>{text}</summary><ul>{line.shard_costs.iter().map(shard_stats).collect_view()}</ul></details> },
                )
            }
            None => Either::Right(text),
        };
        let (depth, transfer_percent) = (
            line.depth.min(MAX_INDENT_DEPTH).to_string(),
            format!("{percent_of_largest_transfer}%"),
        );
        view! { <tr class=line.rejected_join_strategy.map(|_| "other")><th scope="row" style=("--depth", depth) style=("--transfer-share", transfer_percent)>{text}{force_button}</th>{cells(&metrics)}</tr> }
    };
    statement.plan.iter().map(line).collect_view()
}

/// One shard's share of a plan step. Shard 0 is on node `n1`, and so on.
fn shard_stats(cost: &CostEntry) -> impl IntoView + use<> {
    let (scanned, returned, elapsed) = (
        unit::rows(cost.rows_scanned),
        unit::with_commas(cost.rows),
        unit::time(cost.latency.0 as f64),
    );
    view! { <li>{format!("s{} scanned {scanned} and returned {returned} in {elapsed}", cost.index)}</li> }
}

/// Query costs before and after. Changes of more than 10% are highlighted.
#[component]
pub(crate) fn CostTable(title: Signal<String>, rows: Signal<Vec<CostComparison>>) -> impl IntoView {
    let row = |costs: &CostComparison| {
        // `before` and `after` hold one cost per table column, in the order of the headers below.
        let cell = |column: usize| {
            let (old, new) = (costs.before[column], costs.after[column]);
            let format_cost =
                |it: u64| [unit::count, unit::count, unit::bytes, unit::time][column](it as f64);
            let class = if new * 11 < old * 10 {
                "good"
            } else if old * 11 < new * 10 {
                "fault"
            } else {
                ""
            };
            view! { <td>{format_cost(old)}" → "<b class=class>{format_cost(new)}</b></td> }
        };
        view! { <tr><th scope="row"><code>{costs.text.clone()}</code></th>{(0..4).map(cell).collect_view()}</tr> }
    };
    view! {
        <Table role="sql-compared" title columns=["Shards", "Rows read", "Transferred", "Time"]>
            {move || rows.read().iter().map(row).collect_view()}
        </Table>
    }
}
