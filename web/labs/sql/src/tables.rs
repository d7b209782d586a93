//! The schema tree: each table's columns, indexes and rows per shard, and controls that reshard it.
//!
//! The user can give a table another shard key, replicate it to all shards, or move one tenant to a
//! shard of its own. Each control runs the corresponding SQL statement.

use leptos::prelude::*;
use shardlab_lab_sql::language::command;
use shardlab_lab_sql::view::inspect::{ColumnView, TableView};
use shardlab_lab_sql::view::view_model;
use shardlab_layout::unit;
use shardlab_ui::subscriptions::unsubscribe_on_cleanup;
use shardlab_ui::widgets::transient_list::transient_list;
use web_sys::SubmitEvent;

use crate::cluster::{ADMIN_CLIENT, Cluster};
use crate::editor;
use crate::fill::fill_button;
use crate::table_chart::table_chart;

/// Further tables are collapsed at first, and absent from thumbnails.
const MAX_EXPANDED_TABLES: usize = 4;

pub(crate) fn thumbnail(cluster: Cluster) -> impl IntoView {
    let figure = |table: &TableView| {
        view! {
            <figure><b>{table.name.clone()}</b>{table_chart(table)}</figure>
        }
    };
    let figures = move || {
        cluster.view.read().tables.iter().take(MAX_EXPANDED_TABLES).map(figure).collect_view()
    };
    view! { <div class="sql-tables">{figures}</div> }
}

/// A collapsible branch for each table. With `can_fill`, the heading has the "Fill tables" button.
pub(crate) fn schema_tree(cluster: Cluster, can_fill: bool) -> impl IntoView {
    let tables = cluster.select(|view| Some(view.tables.clone()));
    let branch = move |table: ReadSignal<TableView>| {
        let name = table.get_untracked().name;
        let is_open = tables
            .read_untracked()
            .iter()
            .take(MAX_EXPANDED_TABLES)
            .any(|other| other.name == name);
        branch(cluster, table, is_open).into_any()
    };
    let key = |table: &TableView| table.name.clone();
    view! {
        <div class="sql-schema">
            <div class="sql-toolbar"><h4>"Tables"</h4>{can_fill.then(|| fill_button(cluster))}</div>
            <p class="muted" hidden=move || !tables.read().is_empty()>
                "No tables yet. Create some in the editor."
            </p>
            <div class="sql-tables" data-role="sql-tables">
                {transient_list(move || tables.get(), key, branch)}
            </div>
        </div>
    }
}

fn branch(cluster: Cluster, table: ReadSignal<TableView>, is_open: bool) -> impl IntoView {
    let label = table.get_untracked().name;
    let index = |text: String| view! { <li><small>{text}</small></li> };
    view! {
        <details class="sql-table" open=is_open>
            <summary>
                <b>{label}</b>" "<span>{move || unit::rows(table.read().total_rows)}</span>
            </summary>
            <ul>
                {move || table.get().columns.into_iter().map(column).collect_view()}
                {move || table.get().indexes.into_iter().map(index).collect_view()}
            </ul>
            {distribution(cluster, table).into_any()}
        </details>
    }
}

fn column(column: ColumnView) -> impl IntoView {
    let description = [vec![column.data_type.to_owned()], column.constraints].concat().join(", ");
    view! {
        <li>
            <code>{column.name}</code>
            {column.is_shard_key.then(|| view! { <mark>"shard key"</mark> })}
            <small>{description}</small>
        </li>
    }
}

/// The chart of rows per shard, and the controls, which are disabled during a resharding.
fn distribution(cluster: Cluster, table: ReadSignal<TableView>) -> impl IntoView {
    let is_resharding = cluster.select(|view| Some(view.is_resharding()));
    let is_resharding = Signal::derive(move || {
        unsubscribe_on_cleanup();
        is_resharding.get()
    });
    // `None` stands for replicating the table.
    let keys = move || {
        table.get().shard_key_candidates.into_iter().map(Some).chain([None]).collect::<Vec<_>>()
    };
    let key_button = move |column: ReadSignal<Option<String>>| {
        shard_key_button(cluster, table, column.get_untracked()).into_any()
    };
    view! {
        <figure>
            {move || table.with(table_chart)}
            <Show when=move || !table.read().shard_key_candidates.is_empty()>
                <details data-role="sql-rekey">
                    <summary>"Change shard key"</summary>
                    <fieldset class="button-row" disabled=is_resharding>
                        {transient_list(keys, Option::clone, key_button)}
                    </fieldset>
                </details>
            </Show>
            <Show when=move || table.read().tenant_column.is_some()>
                {tenant_form(cluster, table, is_resharding)}
            </Show>
        </figure>
    }
}

/// Changes the shard key and then repeats the recent queries, to compare their costs.
fn shard_key_button(
    cluster: Cluster,
    table: ReadSignal<TableView>,
    column: Option<String>,
) -> impl IntoView {
    let label = column.clone().unwrap_or_else(|| "replicate to all shards".to_owned());
    let reshard = move |_| {
        let table = table.get();
        let alter =
            command::reshard_statement(&cluster.view.read().tables, &table, column.as_ref());
        let queries =
            cluster.player.read(|session| view_model::recent_queries(session, cluster.index));
        cluster.run_sql(editor::CLIENTS[0], &[vec![alter], queries].concat().join(";\n"));
    };
    view! { <button type="button" class="button small" on:click=reshard>{label}</button> }
}

/// Moves the rows with one value of the table's tenant column to a new shard.
fn tenant_form(
    cluster: Cluster,
    table: ReadSignal<TableView>,
    is_resharding: Signal<bool>,
) -> impl IntoView {
    let tenant = RwSignal::new(String::new());
    let tenant_column = move || {
        unsubscribe_on_cleanup();
        table.read().tenant_column.clone()
    };
    let isolate = move |event: SubmitEvent| {
        event.prevent_default();
        let sql = command::isolate_tenant_statement(&table.read().name, tenant.read().trim());
        cluster.run_sql(ADMIN_CLIENT, &sql);
    };
    view! {
        <details data-role="sql-isolate">
            <summary>"Isolate tenant"</summary>
            <form class="button-row" on:submit=isolate>
                <label>
                    {tenant_column}" = "
                    <input class="field" size="6" required=true
                        on:input=move |event| tenant.set(event_target_value(&event)) />
                </label>
                <button class="button small" disabled=is_resharding>"Move to a new shard"</button>
            </form>
        </details>
    }
}
