//! The committed value of every row under a workload, as one bar each.
//!
//! The bars that move show which rows the clients contend for, and the sum shows whether an update
//! was lost.

use leptos::prelude::*;
use shardlab_lab_transactions::Process;
use shardlab_lab_transactions::view::view_model;
use shardlab_layout::unit;
use shardlab_ui::player::Player;
use shardlab_ui::player::session::Session;

fn metric(session: &Session, keyword: &str, subject: Option<&str>) -> i64 {
    session.metric(keyword, subject).map_or(0, |number| number.millionths / 1_000_000)
}

fn row_values(session: &Session) -> Vec<i64> {
    let spec = session.scenario().cluster(0).and_then(|cluster| cluster.lab_spec.get::<Process>());
    let rows = spec.into_iter().flat_map(|spec| &spec.rows);
    rows.map(|row| metric(session, "value", Some(&row.name))).collect()
}

/// Shows the scenario's only database.
#[component]
pub(crate) fn RowValues(player: Player) -> impl IntoView {
    let values = player.watch_text(move |session| {
        player.coarse_revision.track();
        row_values(session)
    });
    let figure = move |label: &'static str, keyword: &'static str| {
        let value = player.watch_text(move |session| {
            player.coarse_revision.track();
            let value = metric(session, keyword, None);
            u64::try_from(value).map_or_else(|_| value.to_string(), unit::with_commas)
        });
        view! { <div><dt>{label}</dt><dd>{value}</dd></div> }
    };
    let highest = move || values.read().iter().copied().fold(1, i64::max);
    let lowest = move || values.read().iter().copied().fold(0, i64::min);
    let view_box =
        move || format!("0 {} {} {}", -highest(), values.read().len(), highest() - lowest());
    let active_rows = player.watch(view_model::active_rows);
    let bars = move |count: Option<u32>| {
        let values = values.read();
        let rows = (0..count.unwrap_or(u32::MAX)).zip(values.iter());
        rows.map(|(index, value)| format!("M{index}.5 0V{}", -value)).collect::<Vec<_>>().concat()
    };
    view! {
        <div class="row-values" data-role="row-values">
            <dl>
                {figure("Aborted by a conflict", "forced-aborts")}
                {figure("Sum of all rows", "total")}
            </dl>
            <svg viewBox=view_box preserveAspectRatio="none" aria-hidden="true">
                <path class="unused" d=move || bars(None)></path>
                <path d=move || bars(active_rows.get())></path>
            </svg>
            <p class="muted">
                {move || format!("Each bar is a row's value, up to {}. Rows in use are blue.", highest())}
            </p>
        </div>
    }
}
