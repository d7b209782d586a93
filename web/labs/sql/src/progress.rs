//! Shard moves and resharding in progress, each with a Cancel button.

use leptos::prelude::*;
use shardlab_lab_sql::inspect::MoveView;
use shardlab_layout::unit;
use shardlab_ui::widgets::button::Button;

use crate::cluster::Cluster;

/// The client that started the resharding is still waiting for it, so another one must cancel.
const CANCEL_CLIENT: &str = "operator";

#[component]
pub(crate) fn Operations(cluster: Cluster) -> impl IntoView {
    let moving = cluster.select(|it| Some(it.moves.iter().map(|it| it.shard).collect::<Vec<_>>()));
    view! {
        <ul class="sql-operations" aria-label="Operations in progress" data-role="sql-operations">
            <Show when=move || cluster.view.read().resharding.is_some()>{resharding(cluster)}</Show>
            <For each=move || moving.get() key=|shard| *shard children=move |shard| shard_move(cluster, shard) />
        </ul>
    }
}

fn resharding(cluster: Cluster) -> impl IntoView {
    let state = cluster.select(|it| it.resharding.clone());
    let cancel = move |()| cluster.run_sql(CANCEL_CLIENT, "alter cluster cancel resharding");
    view! {
        <li>
            <progress aria-label="Rows copied" max="100" value=move || state.read().percent_copied></progress>
            <span><code>{move || state.get().statement}</code>" is "{move || state.get().status}</span>
            <Button label="Cancel" class="small" data_role="sql-cancel-resharding" on_press=cancel />
        </li>
    }
}

fn shard_move(cluster: Cluster, shard: usize) -> impl IntoView {
    let state = cluster.select(move |it| it.moves.iter().find(|it| it.shard == shard).cloned());
    let percent =
        move || state.with(|it| (it.copied_rows * 100).checked_div(it.total_rows?)).unwrap_or(0);
    let cancel = move |()| cluster.run_command(&format!("cancel-move s{shard}"));
    view! {
        <li>
            <progress aria-label="Rows copied" max="100" value=percent></progress>
            <span>{move || state.with(describe_move)}</span>
            <Button label="Cancel" class="small" data_role="sql-cancel-move" disabled=Signal::derive(move || !state.read().can_cancel) on_press=cancel />
        </li>
    }
}

fn describe_move(MoveView { shard, from, to, copied_rows, total_rows, .. }: &MoveView) -> String {
    let status = match total_rows {
        Some(total) => {
            format!("{} of {} copied", unit::count(*copied_rows as f64), unit::rows(*total))
        }
        None => format!("{from} is down"),
    };
    format!("s{shard} is moving from {from} to {to}: {status}")
}
