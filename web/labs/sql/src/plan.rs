//! The plan of the selected statement as a table, with each operator's estimated and actual rows.
//!
//! A bar behind each operator shows its share of the bytes transferred, and expanding it lists the
//! work of each shard. The user can rerun the query with a join strategy that the planner rejected,
//! and compare the plan and its costs with another execution.

use leptos::either::Either;
use leptos::prelude::*;
use shardlab_lab_sql::system::cost::CostEntry;
use shardlab_lab_sql::view::statement_view::{FORCED_PLAN_CLIENT, PlanLine, StatementView};
use shardlab_lab_sql::view::view_model::{self, Baseline, CostComparison};
use shardlab_layout::unit;
use shardlab_layout::wording::readable;
use shardlab_ui::player::Player;
use shardlab_ui::subscriptions::unsubscribe_on_cleanup;
use shardlab_ui::widgets::transient_list::transient_list;
use wasm_bindgen::JsCast;
use web_sys::{Element, HtmlElement, MouseEvent};

use super::cluster::submit_sql;

const MAX_INDENT_DEPTH: usize = 12;

fn cells(texts: &[String]) -> impl IntoView + use<> {
    texts.iter().map(|text| view! { <td>{text.clone()}</td> }).collect_view()
}

/// The user's choice of a baseline, which lapses when another execution is shown.
#[derive(Clone, Copy)]
struct BaselineChoice {
    /// The execution that was shown at the time.
    shown_seq: Option<u32>,
    /// `None` for no comparison.
    baseline_seq: Option<u32>,
}

/// The plan of a statement, optionally compared with another execution, the *baseline*. The default
/// baseline is the latest execution of the same query with a different plan.
#[component]
pub(crate) fn Plans(player: Player, statement: Memo<Option<StatementView>>) -> impl IntoView {
    // An execution is identified by the sequence number of its completion event in the trace.
    let seq = Memo::new(move |_| {
        unsubscribe_on_cleanup();
        let seq = statement.read().as_ref()?.seq;
        Some(seq)
    });
    let baselines = player
        .watch(move |session| seq.get().map_or_default(|seq| view_model::baselines(session, seq)));
    let choice = RwSignal::new(None::<BaselineChoice>);
    let baseline = Memo::new(move |_| {
        let shown_seq = seq.get();
        let current_choice = choice.get().filter(|choice| choice.shown_seq == shown_seq);
        let is_wanted = |baseline: &&Baseline| match current_choice {
            Some(choice) => choice.baseline_seq == Some(baseline.seq),
            None => baseline.plan_changed,
        };
        baselines.read().iter().rfind(is_wanted).cloned()
    });
    let baseline_seq = move || {
        unsubscribe_on_cleanup();
        baseline.read().as_ref().map(|baseline| baseline.seq)
    };
    let name = move || {
        unsubscribe_on_cleanup();
        baseline.read().as_ref().map_or_default(baseline_name)
    };
    let other = player.watch(move |session| view_model::statement(session, baseline_seq()?));
    let costs = player
        .watch(move |session| view_model::compare_costs(session, baseline_seq()?, seq.get()?));
    let cost_rows = Signal::derive(move || {
        unsubscribe_on_cleanup();
        costs.get().into_iter().collect::<Vec<_>>()
    });
    let baseline_option = move |candidate: ReadSignal<Baseline>| {
        let candidate = candidate.get_untracked();
        let label = format!("{}: {}", baseline_name(&candidate), candidate.text);
        let value = candidate.seq;
        let is_selected = move || baseline_seq() == Some(value);
        view! { <option value=value prop:selected=is_selected>{label}</option> }.into_any()
    };
    let on_change = move |event| {
        choice.set(Some(BaselineChoice {
            shown_seq: seq.get_untracked(),
            baseline_seq: event_target_value(&event).parse().ok(),
        }));
    };
    view! {
        <Show when=move || baseline_seq().is_some()>
            <CostTable title=Signal::derive(move || format!("{} → this execution", name()))
                rows=cost_rows />
        </Show>
        <PlanTable player title="Plan" statement other />
        <Show when=move || baseline_seq().is_some()>
            <PlanTable player
                title=Signal::derive(move || format!("Plan of {}", name()))
                statement=other other=statement />
        </Show>
        <Show when=move || !baselines.read().is_empty()>
            <select class="field" aria-label="Compare with" data-role="sql-baseline"
                on:change=on_change
            >
                <option value="" prop:selected=move || baseline_seq().is_none()>
                    "Compare with…"
                </option>
                {transient_list(move || baselines.get(), Baseline::clone, baseline_option)}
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
    let plans = Memo::new(move |_| {
        unsubscribe_on_cleanup();
        Some((statement.get()?, other.get()))
    });
    view! {
        <Table role="sql-plan" title columns=["Est. rows", "Rows", "Transferred", "Time"]>
            {move || {
                plans.get().map(|(statement, other)| plan_rows(player, &statement, other.as_ref()))
            }}
        </Table>
    }
}

fn plan_rows(
    player: Player,
    statement: &StatementView,
    other: Option<&StatementView>,
) -> impl IntoView + use<> {
    let costs = statement.plan.iter().filter_map(|line| line.cost);
    let max_bytes = costs.map(|cost| cost.bytes).max().unwrap_or(0);
    let row = |line: &PlanLine| {
        let is_new = other
            .is_some_and(|other| other.plan.iter().all(|other_line| other_line.text != line.text));
        // Other lines quote SQL, in which `s1` may be an alias and not a shard.
        let text = if line.is_gather { readable(&line.text) } else { line.text.clone() };
        let text = if is_new && line.rejected_join_strategy.is_none() {
            Either::Left(view! { <mark>{text}</mark> })
        } else {
            Either::Right(text)
        };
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
            forceable_strategy.map(|strategy| force_button(player, strategy, &statement.text));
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
fn force_button(player: Player, strategy: &str, query: &str) -> impl IntoView + use<> {
    let sql = format!("set join_strategy = {strategy};\n{query}");
    let force = move |event: MouseEvent| {
        // Focus the enclosing panel first, because the new plan replaces this button.
        let button = event.target().map(JsCast::unchecked_into::<Element>);
        if let Some(sql_panel) = button.and_then(|button| button.closest(".sheet").ok()?) {
            let _ = sql_panel.unchecked_into::<HtmlElement>().focus();
        }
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

/// Whether `other` exceeds `cost` by more than 10%.
fn is_clearly_less(cost: u64, other: u64) -> bool {
    cost * 11 < other * 10
}

/// Query costs before and after. Changes of more than 10% are highlighted.
#[component]
pub(crate) fn CostTable(title: Signal<String>, rows: Signal<Vec<CostComparison>>) -> impl IntoView {
    let row = |costs: &CostComparison| {
        let CostComparison { before, after, .. } = costs;
        let cell = |old: u64, new: u64, format: fn(f64) -> String| {
            let format_cost = |cost: u64| format(cost as f64);
            let class = if is_clearly_less(new, old) {
                "good"
            } else if is_clearly_less(old, new) {
                "fault"
            } else {
                ""
            };
            view! { <td>{format_cost(old)}" → "<b class=class>{format_cost(new)}</b></td> }
        };
        let cost_cells = vec![
            cell(before.shards_contacted, after.shards_contacted, unit::count),
            cell(before.rows_scanned, after.rows_scanned, unit::count),
            cell(before.transferred_bytes, after.transferred_bytes, unit::bytes),
            cell(before.latency.0, after.latency.0, unit::time),
        ];
        view! { <tr><th scope="row"><code>{costs.text.clone()}</code></th>{cost_cells}</tr> }
    };
    view! {
        <Table role="sql-compared" title columns=["Shards", "Rows read", "Transferred", "Time"]>
            {move || rows.read().iter().map(row).collect_view()}
        </Table>
    }
}
