//! A progress bar and a Cancel button for each shard move and resharding that is under way.
//!
//! The crate root defines the terms.

use leptos::prelude::*;
use shardlab_lab_sql::inspect::MoveView;
use shardlab_layout::unit;
use shardlab_ui::widgets::button::Button;
use shardlab_ui::widgets::transient_list::transient_list;

use crate::cluster::Cluster;

/// The client that started the resharding is still waiting for it, so another one must cancel.
const CANCEL_CLIENT: &str = "operator";

#[component]
pub(crate) fn Operations(cluster: Cluster) -> impl IntoView {
    let moves = move || cluster.view.read().moves.clone();
    let key = |state: &MoveView| state.shard;
    let move_items = transient_list(moves, key, move |state| shard_move(cluster, state));
    view! {
        <ul class="sql-operations" aria-label="Operations in progress" data-role="sql-operations">
            <Show when=move || cluster.view.read().resharding.is_some()>{resharding(cluster)}</Show>
            {move_items}
        </ul>
    }
}

fn resharding(cluster: Cluster) -> impl IntoView {
    let state = cluster.select(|view| view.resharding.clone());
    let cancel = move |()| cluster.run_sql(CANCEL_CLIENT, "alter cluster cancel resharding");
    view! {
        <li>
            <progress aria-label="Rows copied" max="100" value=move || state.read().percent_copied
            ></progress>
            <span>
                <code>{move || state.get().statement}</code>" is "{move || state.get().status}
            </span>
            <Button label="Cancel" class="small" data_role="sql-cancel-resharding"
                on_press=cancel />
        </li>
    }
}

fn shard_move(cluster: Cluster, state: ReadSignal<MoveView>) -> AnyView {
    let shard = state.get_untracked().shard;
    let percent = move || state.with(percent_copied).unwrap_or(0);
    let cancel = move |()| cluster.run_command(&format!("cancel-move s{shard}"));
    view! {
        <li>
            <progress aria-label="Rows copied" max="100" value=percent></progress>
            <span>{move || state.with(describe_move)}</span>
            <Button label="Cancel" class="small" data_role="sql-cancel-move"
                disabled=Signal::derive(move || !state.read().can_cancel)
                on_press=cancel />
        </li>
    }
    .into_any()
}

/// `None` if the shard is empty, or if its size is unknown because its source is down.
fn percent_copied(shard_move: &MoveView) -> Option<u64> {
    (shard_move.copied_rows * 100).checked_div(shard_move.total_rows?)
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
