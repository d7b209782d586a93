//! The capacity planner's page, which answers how many shards and machines a load needs.
//!
//! `form` collects the inputs, the crate `shardlab_capacity` computes and words the plan, and
//! `load_test` checks it by simulation. This module lays them out.

mod form;
mod load_test;

use leptos::prelude::*;
use shardlab_capacity::{Plan, Table};
use shardlab_layout::wording::capitalize;
use shardlab_ui::url::PLANNER_ROUTE;

use super::site_header::{AdvisorSteps, SiteHeader};
use crate::format_as_sentence;
use form::Form;

/// The label and link parameters of each example.
const EXAMPLES: [(&str, &str); 5] = [
    ("Payments", ""),
    ("Small service", "&writes=30M&reads=20&row-size=1"),
    ("Missing index", "&writes=30M&reads=20&row-size=1&scanned=50k"),
    ("Read-heavy site", "&writes=50M&reads=500&row-size=1"),
    ("Too few shards", "&writes=3bn&reads=2&row-size=0.1&shards=3"),
];

#[component]
pub fn Planner() -> impl IntoView {
    let form = Form::from_url();
    let plan = Memo::new(move |_| form.inputs().map(Plan::new));
    let headline = move || plan.get().map_or("Check the inputs".into(), |plan| plan.headline());
    let details = move || match plan.get() {
        Ok(plan) => details(&plan).into_any(),
        Err(error) => view! { <p>{format_as_sentence(&error.to_string())}</p> }.into_any(),
    };
    let examples = EXAMPLES.map(|(label, parameters)| {
        view! { <a class="button small" href=shardlab_ui::url::href(&format!("{PLANNER_ROUTE}{parameters}"))>{label}</a> }
    });
    view! {
        <div class="gallery-page">
            <SiteHeader />
            <main class="planner">
                <AdvisorSteps current=PLANNER_ROUTE />
                <h1>"Do you need to shard, and into how many shards?"</h1>
                <p class="muted">
                    "The machine and its price are placeholders: enter figures from your own \
                     benchmark. Numbers can end in k, M or bn."
                </p>
                <nav class="button-row" aria-label="Example plans">{examples}</nav>
                <div class="planner-columns">
                    {form.view()}
                    <div class="planner-result">
                        <h2 data-role="plan-headline" aria-live="polite">{headline}</h2>
                        {details}
                    </div>
                </div>
            </main>
        </div>
    }
}

fn details(plan: &Plan) -> impl IntoView + use<> {
    view! {
        <p>{plan.explanation()}</p>
        {table(plan.alternatives_table())}
        {table(plan.demand_table())}
        {load_test::view(plan)}
    }
}

/// Renders a table whose first cell in each row names the row.
fn table(Table { header, rows }: Table) -> AnyView {
    let row = |cells: Vec<String>| {
        let mut cells = cells.into_iter();
        let name = capitalize(&cells.next().unwrap_or_default());
        let values = cells.map(|cell| view! { <td>{cell}</td> }).collect_view();
        view! { <tr><th scope="row">{name}</th>{values}</tr> }
    };
    let label = header.first().cloned();
    let columns = header.into_iter().map(|name| view! { <th scope="col">{name}</th> });
    view! {
        <div class="planner-table" role="region" aria-label=label tabindex="0">
            <table>
                <thead><tr>{columns.collect_view()}</tr></thead>
                <tbody>{rows.into_iter().map(row).collect_view()}</tbody>
            </table>
        </div>
    }
    .into_any()
}
