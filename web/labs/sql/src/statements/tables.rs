//! The tables, each with a menu that changes its placement.
//!
//! A choice opens a what-if, in which the table has that placement from the start. If the script does
//! not define the table, as with a built-in workload, the running cluster reshards it instead.

use leptos::prelude::*;
use shardlab_lab_sql::language::command::quote_identifier;
use shardlab_lab_sql::language::design::{Change, Placement};
use shardlab_lab_sql::view::inspect::{ColumnView, TableView};
use shardlab_layout::unit;
use shardlab_ui::lab::OffersWhatIf;
use shardlab_ui::url;
use shardlab_ui::widgets::transient_list::transient_list;

use super::Statements;
use crate::cluster::ADMIN_CLIENT;
use crate::table_chart::table_chart;

/// The example that the user can start from.
const SHOP: &str = "sql-own";

/// The values of the menu's options that are not columns, whose values are their positions.
const COPIED: &str = "copied";
const AS_DECLARED: &str = "declared";

pub(super) fn section(state: Statements) -> AnyView {
    // A global index is listed with its table.
    let tables = state.cluster.select(|view| {
        Some(Vec::from_iter(view.tables.iter().filter(|table| !table.columns.is_empty()).cloned()))
    });
    let rows = transient_list(
        move || tables.get(),
        |table| table.name.clone(),
        move |table| row(state, table),
    );
    let is_playground = use_context::<OffersWhatIf>().is_some();
    view! {
        <section class="statements-tables" aria-label="Tables">
            <div class="statements-heading"><h3>"Tables"</h3><span>"sharded by"</span></div>
            <div class="sql-tables" data-role="sql-tables">{rows}</div>
            <button type="button" class="link" data-role="sql-paste" hidden=!is_playground
                on:click=move |_| state.editor.paste_tables()>"+ Paste your own tables"</button>
            <a class="link" data-role="sql-shop" hidden=!is_playground href=url::gallery_href(SHOP)>
                "Start from a small shop"
            </a>
        </section>
    }
    .into_any()
}

/// The value of the option that stands for the table's placement.
fn current_option(table: &TableView) -> String {
    let keys =
        Vec::from_iter(table.columns.iter().enumerate().filter(|(_, column)| column.is_shard_key));
    match keys[..] {
        _ if table.is_copied => COPIED.into(),
        [(position, _)] if !table.has_key_ranges => position.to_string(),
        _ => AS_DECLARED.into(),
    }
}

fn row(state: Statements, table: ReadSignal<TableView>) -> AnyView {
    let name = table.get_untracked().name;
    let current = Memo::new(move |_| current_option(&table.read()));
    let options = Memo::new(move |_| {
        let table = table.read();
        let columns = table.columns.iter().enumerate();
        let mut options = Vec::from_iter(
            columns.map(|(position, column)| (position.to_string(), column.name.clone())),
        );
        options.push((COPIED.into(), "copied to all".into()));
        options.extend(
            (current.get() == AS_DECLARED).then(|| (AS_DECLARED.into(), table.sharding.clone())),
        );
        options
    });
    let option = move |(value, label): (String, String)| {
        let own = value.clone();
        view! { <option value=value prop:selected=move || current.get() == own>{label}</option> }
    };
    let choose = move |event| {
        let (value, table) = (event_target_value(&event), table.get_untracked());
        // Equal keys of two tables share a shard only if the tables use the same hash function.
        let others =
            state.cluster.view.read_untracked().tables.iter().find_map(|other| other.vendor);
        let vendor = table.vendor.or(others).map(str::to_owned);
        let placement =
            match value.parse().ok().and_then(|position: usize| table.columns.get(position)) {
                Some(column) => Placement::Hash { column: column.name.clone(), vendor },
                None if value == COPIED => Placement::Copied,
                None => return,
            };
        place(state, table.name, placement);
    };
    let index = |text: String| view! { <li><small>{text}</small></li> };
    view! {
        <div class="sql-table">
            <details>
                <summary><b>{name.clone()}</b><span>{move || unit::rows(table.read().total_rows)}</span></summary>
                <ul>
                    {move || table.get().columns.into_iter().map(column).collect_view()}
                    {move || table.get().indexes.into_iter().map(index).collect_view()}
                </ul>
                <figure>{move || table.with(table_chart)}</figure>
            </details>
            <select class="field" aria-label=format!("Placement of {name}") data-table=name.clone() on:change=choose>
                <For each=move || options.get() key=Clone::clone children=option />
            </select>
        </div>
    }
    .into_any()
}

fn place(state: Statements, table: String, placement: Placement) {
    let alter = format!("alter table {} {}", quote_identifier(&table), placement.clause());
    let change = Change::Place { table, placement };
    state.selection.pin();
    match state.trials.base.get_untracked().and_then(|base| change.apply(&base.changed)) {
        Some(changed) => state.trials.open_what_if(changed),
        None => state.cluster.run_sql(ADMIN_CLIENT, &alter),
    }
}

fn column(column: ColumnView) -> impl IntoView {
    let description = [vec![column.data_type.to_owned()], column.constraints].concat().join(", ");
    view! { <li><code>{column.name}</code><small>{description}</small></li> }
}
