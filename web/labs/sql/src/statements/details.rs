//! The tabs below the picture: the selected statement's result, its plan and its timeline, and the load
//! on each shard. Only a scripted statement has kept all its rows, its measured plan and its timeline.

use leptos::prelude::*;
use shardlab_lab_sql::view::statement_view::StatementView;
use shardlab_lab_sql::view::view_model;
use shardlab_ui::export;
use shardlab_ui::subscriptions::unsubscribe_on_cleanup;

use super::plan::plan_table;
use super::result_table::result_table;
use super::waterfall::waterfall;
use super::{Statements, heat};
use crate::closeup;
use crate::thumbnail::status_message;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Tab {
    Result,
    Plan,
    Timeline,
    Load,
}

pub(super) fn tabs(state: Statements) -> AnyView {
    let Statements { selection, selected, workload, cluster, .. } = state;
    let is_scripted = Memo::new(move |_| selection.statement.read().is_some());
    let has_workload = Memo::new(move |_| !workload.read().workload.is_empty());
    let is_offered = move |tab: Tab| match tab {
        Tab::Result | Tab::Plan => true,
        Tab::Timeline => is_scripted.get(),
        Tab::Load => has_workload.get(),
    };
    let choice = RwSignal::new(Tab::Result);
    let current =
        Memo::new(move |_| if is_offered(choice.get()) { choice.get() } else { Tab::Result });
    let button = move |label: &'static str, role: &'static str, tab: Tab| {
        view! {
            <button type="button" class="tab" data-role=role hidden=move || !is_offered(tab)
                aria-pressed=move || (current.get() == tab).to_string()
                on:click=move |_| choice.set(tab)>{label}</button>
        }
    };
    let panel = move || {
        let shown = (current.get(), is_scripted.get());
        untrack(|| match shown {
            (Tab::Result, true) => scripted_result(state),
            (Tab::Result, false) => sampled_result(state),
            (Tab::Plan, true) => plan_table(state),
            (Tab::Plan, false) => explained_plan(state),
            (Tab::Timeline, _) => waterfall(selection).into_any(),
            (Tab::Load, _) => heat::panel(cluster),
        })
    };
    view! {
        <div class="statements-details" hidden=move || selected.read().is_none() && !is_scripted.get()>
            <div class="sql-tabs">
                {button("Result", "sql-show-result", Tab::Result)}
                {button("Plan", "sql-show-plan", Tab::Plan)}
                {button("Timeline", "sql-show-trace", Tab::Timeline)}
                {button("Load per shard", "sql-show-load", Tab::Load)}
            </div>
            {panel}
        </div>
    }
    .into_any()
}

fn scripted_result(Statements { selection, .. }: Statements) -> AnyView {
    let (player, statement) = (selection.player, selection.statement);
    let holds = move |test: fn(&StatementView) -> bool| {
        unsubscribe_on_cleanup();
        statement.read().as_ref().is_some_and(test)
    };
    let export_csv = move |_| {
        if let Some(csv) = player.read(|session| view_model::result_csv(session, selection.seq()?))
        {
            export::download_text("answer.csv", "text/csv", &csv);
        }
    };
    view! {
        <div class="sql-toolbar" data-role="sql-statement">
            {move || statement.read().as_ref().map(status_message)}
            <button type="button" class="link" hidden=move || !holds(|result| result.row_count > 0)
                on:click=export_csv>"Export CSV"</button>
        </div>
        <Show when=move || holds(|result| !result.columns.is_empty())>{result_table(selection)}</Show>
    }
    .into_any()
}

fn sampled_result(Statements { selected, cluster, .. }: Statements) -> AnyView {
    let outcome = Memo::new(move |_| {
        let execution = selected.read().as_ref()?.execution.clone();
        Some((execution.message, execution.result))
    });
    let draw = closeup::grid_drawer(cluster.player);
    let result = move || {
        let (message, rows) = outcome.get()?;
        Some((message.map(|text| view! { <p>{text}</p> }), rows.map(|rows| draw(&rows))))
    };
    view! { <div class="statements-sample" data-role="sql-sample">{result}</div> }.into_any()
}

/// The plans of a request's SQL statements, which a gateway does not keep for a workload.
fn explained_plan(Statements { selected, cluster, .. }: Statements) -> AnyView {
    let statements = Memo::new(move |_| {
        selected.read().as_ref().map_or_default(|request| request.execution.statements.clone())
    });
    let lines = cluster.player.watch_text(move |session| {
        let explain = |sql: &String| view_model::explain(session, cluster.index, sql).join("\n");
        Vec::from_iter(
            statements
                .read()
                .iter()
                .filter(|sql| !super::editor::controls_transaction(sql))
                .map(explain),
        )
        .join("\n\n")
    });
    view! { <pre class="sql-plan" tabindex="0" role="group" aria-label="Plan" data-role="sql-plan">{move || lines.get()}</pre> }.into_any()
}
