//! Draws a generated workload, whose statements are too many to list.
//!
//! The picture summarizes them with a person for each client, bars for the committed and aborted
//! attempts, and a cell for each row. Contention shows as rows that several clients use at once.
//!
//! For example, when a hundred clients update one row under locking, its cell is red, one client
//! works, and the others are drawn as locks. Under optimistic control, the bar of aborts grows.

use leptos::prelude::*;
use shardlab_lab_transactions::view::contention::{ContentionView, RowContention};
use shardlab_lab_transactions::view::inspect::WorkloadCounts;
use shardlab_layout::unit;
use shardlab_ui::closeup::marks::highlights_part;
use shardlab_ui::player::Player;

const MAX_DOTS: usize = 100;
const MAX_CELLS: usize = 200;
/// With more rows than this, a cell has no room for its row's name.
const MAX_NAMED_CELLS: usize = 8;

/// `full_scale` is the number of attempts that fills a bar.
pub(super) fn activity(
    player: Player,
    counts: WorkloadCounts,
    contention: &ContentionView,
    full_scale: u64,
) -> AnyView {
    let bar = |class: &'static str, outcome: &'static str, count: u64| {
        let percent = count as f64 * 100.0 / full_scale.max(count).max(1) as f64;
        view! {
            <div class=format!("txn-bar {class}") data-evidence=highlights_part(player, outcome)>
                <span><b>{unit::with_commas(count)}</b>" "{outcome}</span>
                <i style:width=format!("{percent:.1}%")></i>
            </div>
        }
    };
    view! {
        <div class="txn-workload">
            {clients(player, counts.clients, contention)}
            <div class="closeup-card txn-attempts">
                <b>"Attempts so far"</b>
                {bar("good", "committed", counts.committed)}
                {bar("fault", "aborted", contention.aborted)}
            </div>
        </div>
    }
    .into_any()
}

/// The clients as dots, grouped by their state. With very many clients, a dot stands for several.
/// Groups are rounded up, so that a small one stays visible.
fn clients(player: Player, count: u32, contention: &ContentionView) -> AnyView {
    let ContentionView { working, queued, backing_off, .. } = *contention;
    let idle = (count as usize).saturating_sub(working + queued + backing_off);
    let groups = [
        ("working", "working", working),
        ("queued", "waiting for a lock", queued),
        ("backing-off", "pausing to retry", backing_off),
        ("idle", "idle", idle),
    ];
    let clients_per_dot = (count as usize).div_ceil(MAX_DOTS).max(1);
    let dots = groups.into_iter().flat_map(|(class, _, size)| {
        (0..size.div_ceil(clients_per_dot)).map(move |_| view! { <i class=class></i> })
    });
    let legend = groups.into_iter().filter(|(_, _, size)| *size > 0).map(|(class, label, size)| {
        view! { <span><i class=class></i>{format!("{size} {label}")}</span> }
    });
    view! {
        <div class="closeup-card txn-clients" data-evidence=highlights_part(player, "clients")>
            <b>{unit::quantity(u64::from(count), "clients")}</b>
            <div class="txn-dots" aria-hidden="true">{dots.collect_view()}</div>
            <div class="txn-legend">{legend.collect_view()}</div>
        </div>
    }
    .into_any()
}

pub(super) fn rows(player: Player, rows: &[RowContention]) -> AnyView {
    let shown = &rows[..rows.len().min(MAX_CELLS)];
    let is_named = shown.len() <= MAX_NAMED_CELLS;
    let more = (shown.len() < rows.len()).then(|| format!("+ {} more", rows.len() - shown.len()));
    let legend = (!is_named).then(|| {
        view! {
            <div class="txn-legend">
                <span><i class="txn-cell"></i>"a row"</span>
                <span><i class="txn-cell used"></i>"one client"</span>
                <span><i class="txn-cell contended"></i>"several at once"</span>
                {more}
            </div>
        }
    });
    view! {
        <div class="txn-cells" class:named=is_named data-evidence=highlights_part(player, "rows")>
            {shown.iter().map(|row| cell(row, shown.len())).collect_view()}
        </div>
        {legend}
    }
    .into_any()
}

fn cell(row: &RowContention, row_count: usize) -> AnyView {
    let class = match row.clients {
        0 => "txn-cell",
        1 => "txn-cell used",
        _ => "txn-cell contended",
    };
    let is_zero = row.value == 0;
    let caption = (row_count <= MAX_NAMED_CELLS).then(|| {
        let demand = unit::quantity(row.clients as u64, "clients");
        let name = if row_count == 1 { "One row" } else { &*row.name };
        view! { <small>{format!("{name}, wanted by {demand}")}</small> }
    });
    view! { <div class=class data-zero=is_zero><b>{row.value.to_string()}</b>{caption}</div> }
        .into_any()
}
