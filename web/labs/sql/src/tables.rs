//! Each table's rows per shard, and the controls that reshard it.

use leptos::prelude::*;
use shardlab_lab_sql::inspect::TableView;
use shardlab_lab_sql::{command, view_model};
use web_sys::SubmitEvent;

use crate::cluster::{ADMIN_CLIENT, Cluster};
use crate::editor;
use crate::table_chart::table_chart;

/// More tables are shown only on request, since they would push the editor off the screen.
const MAX_INITIAL_TABLES: usize = 4;

#[component]
pub(crate) fn Tables(cluster: Cluster) -> impl IntoView {
    let names =
        cluster.select(|it| Some(it.tables.iter().map(|it| it.name.clone()).collect::<Vec<_>>()));
    let shows_all = RwSignal::new(false);
    let shown = move || {
        names.get().into_iter().take(if shows_all.get() { usize::MAX } else { MAX_INITIAL_TABLES })
    };
    let has_more = move || names.read().len() > MAX_INITIAL_TABLES;
    let label = move || match shows_all.get() {
        true => "Show fewer tables".to_owned(),
        false => format!("Show all {} tables", names.read().len()),
    };
    view! {
        <div class="sql-tables" data-role="sql-tables">
            <For each=shown key=String::clone children=move |name| figure(cluster, name) />
        </div>
        <Show when=has_more>
            <button type="button" class="link" data-role="sql-all-tables" on:click=move |_| shows_all.update(|it| *it = !*it)>{label}</button>
        </Show>
    }
}

fn figure(cluster: Cluster, name: String) -> impl IntoView {
    let table = cluster.select(move |it| it.tables.iter().find(|it| it.name == name).cloned());
    let is_resharding = cluster.select(|it| Some(it.resharding.is_some()));
    // `None` stands for replicating the table.
    let keys = move || table.get().shard_key_candidates.into_iter().map(Some).chain([None]);
    view! {
        <figure>
            {move || table.with(table_chart)}
            <Show when=move || !table.read().shard_key_candidates.is_empty()>
                <details data-role="sql-rekey">
                    <summary>"Change shard key"</summary>
                    <fieldset class="button-row" disabled=is_resharding>
                        <For each=keys key=Option::clone children=move |column| shard_key_button(cluster, table, column) />
                    </fieldset>
                </details>
            </Show>
            <Show when=move || table.read().tenant_column.is_some()>{tenant_form(cluster, table, is_resharding)}</Show>
        </figure>
    }
}

/// Changes the shard key and then repeats the recent queries, to compare their costs.
fn shard_key_button(
    cluster: Cluster,
    table: Memo<TableView>,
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

fn tenant_form(
    cluster: Cluster,
    table: Memo<TableView>,
    is_resharding: Memo<bool>,
) -> impl IntoView {
    let tenant = RwSignal::new(String::new());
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
                    {move || table.read().tenant_column.clone()}" = "
                    <input class="field" size="6" required=true on:input=move |event| tenant.set(event_target_value(&event)) />
                </label>
                <button class="button small" disabled=is_resharding>"Move to a new shard"</button>
            </form>
        </details>
    }
}
