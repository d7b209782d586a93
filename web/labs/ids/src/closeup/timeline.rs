//! A single generator's IDs on a time axis, with its clock as a moving hand.
//!
//! Each ID has a row, in the order of issue, and stands at the time that it contains. While the
//! clock advances, the IDs form a staircase. A clock that is set back re-enters the shaded time
//! that earlier IDs have covered, and a duplicate then stands directly below its twin.

use leptos::prelude::*;
use shardlab_lab_ids::view_model::{IdOrder, IdView, START_UNIX_MILLIS};
use shardlab_ui::closeup::marks::highlights_part;
use shardlab_ui::player::Player;

use super::{MAX_ROWS, MIN_ROWS, issuer_color};
use crate::{Model, wording};

/// The axis has at least this length, so that the IDs of a short run keep their places.
const MIN_SECONDS: i64 = 5;
/// The labels of a longer axis would overlap on a phone.
const MAX_SECONDS: i64 = 10;

/// The chart; `None` unless one generator has issued just a few IDs that begin with a time.
pub(super) fn chart(player: Player, model: &Model) -> Option<AnyView> {
    let [machine] = &model.machines[..] else { return None };
    let (ids, epoch) = (&model.ids.recent, model.scheme.epoch()?);
    let millis_of = |id: &IdView| {
        let since_epoch = model.scheme.components(u128::from_be_bytes(id.bytes)).time;
        (epoch + since_epoch) as i64 - START_UNIX_MILLIS as i64
    };
    let clock_millis = model.now_millis + machine.clock_error_millis;
    let highest_millis = ids.iter().map(millis_of).max().unwrap_or(0);
    let seconds = (clock_millis.max(highest_millis) / 1_000 + 1).max(MIN_SECONDS);
    if ids.len() > MAX_ROWS || seconds > MAX_SECONDS {
        return None;
    }
    let position = |millis: i64| format!("{:.2}%", millis.max(0) as f64 / seconds as f64 / 10.0);
    let ticks = (0..=seconds).map(|second| {
        view! { <small style:left=position(second * 1_000)>{format!("{second} s")}</small> }
    });
    let rows = ids.iter().enumerate().map(|(index, id)| {
        let is_latest = index + 1 == ids.len();
        row(player, model, id, position(millis_of(id)), is_latest)
    });
    let is_behind = clock_millis < highest_millis;
    let chart = view! {
        <div class="id-timeline" style=("--rows", ids.len().max(MIN_ROWS).to_string())>
            <div class="id-used-time" style:width=position(highest_millis)></div>
            {ticks.collect_view()}
            <div class="id-clock" class:behind=is_behind data-pictogram="clock" style:left=position(clock_millis)></div>
            <ol aria-label="The IDs as issued">{rows.collect_view()}</ol>
        </div>
    };
    Some(chart.into_any())
}

/// An ID with all its fields, centered at `left`.
fn row(player: Player, model: &Model, id: &IdView, left: String, is_latest: bool) -> AnyView {
    let is_duplicate = id.order == IdOrder::Duplicate;
    let is_highlighted = (is_latest && highlights_part(player, "latest"))
        || (is_duplicate && highlights_part(player, "duplicates"));
    let parts = wording::id_parts(model.scheme, u128::from_be_bytes(id.bytes));
    let fields =
        parts.into_iter().map(|part| view! { <span data-field=part.name>{part.value}</span> });
    view! {
        <li data-duplicate=is_duplicate data-evidence=is_highlighted style:left=left style=("--hue", issuer_color(id))>
            {fields.collect_view()}
            <em hidden=!is_duplicate>"duplicate"</em>
        </li>
    }
    .into_any()
}
