//! A progress bar and a Cancel button for each shard move that is under way.
//!
//! The crate root defines the terms.

use leptos::prelude::*;
use shardlab_lab_sql::view::inspect::MoveView;
use shardlab_layout::unit;
use shardlab_layout::wording::readable;
use shardlab_ui::widgets::button::Button;
use shardlab_ui::widgets::transient_list::transient_list;

use crate::cluster::Cluster;

#[component]
pub(crate) fn Operations(cluster: Cluster) -> impl IntoView {
    let moves = move || cluster.view.read().moves.clone();
    let key = |state: &MoveView| state.shard;
    let move_items = transient_list(moves, key, move |state| shard_move(cluster, state));
    view! {
        <ul class="sql-operations" aria-label="Operations in progress" data-role="sql-operations">
            {move_items}
        </ul>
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
    readable(&format!("s{shard} is moving from {from} to {to}: {status}"))
}
