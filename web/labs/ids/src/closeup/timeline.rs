//! A single generator's IDs on a time axis, with its clock as a moving hand.
//!
//! Each request has a row, in the order of arrival, and stands like a flag at the time that the
//! clock then showed. While the clock advances, the IDs form a staircase. A clock that is set back
//! re-enters the shaded time that earlier IDs have covered. A request is then refused, or it gets an
//! ID that may stand directly below its twin.

use leptos::prelude::*;
use shardlab_lab_ids::view::view_model::{IdOrder, IdView, START_UNIX_MILLIS};
use shardlab_ui::closeup::marks::highlights_part;
use shardlab_ui::player::Player;

use super::{MAX_ROWS, MIN_ROWS, issuer_color};
use crate::{Model, wording};

/// The axis reaches at least this second, so that the IDs of a short run keep their places.
const MIN_SECONDS: i64 = 5;
/// The labels of a longer axis would overlap on a phone.
const MAX_SECONDS: i64 = 10;

/// A request for an ID.
struct Request<'m> {
    /// The time in its ID, or else the clock's reading, counted from the start of the run.
    millis: i64,
    /// `None` if the request was refused.
    id: Option<&'m IdView>,
}

/// The whole seconds at the two ends of the axis. A slow clock makes the first one negative.
#[derive(Clone, Copy, Debug, PartialEq)]
struct Axis {
    first: i64,
    last: i64,
}

impl Axis {
    fn covering(times_millis: impl Iterator<Item = i64>) -> Self {
        let mut axis = Self { first: 0, last: MIN_SECONDS };
        for millis in times_millis {
            let second = millis.div_euclid(1_000);
            axis = Self { first: axis.first.min(second), last: axis.last.max(second + 1) };
        }
        axis
    }

    /// The distance from the left end, as a CSS length.
    fn position(self, millis: i64) -> String {
        let share = (millis as f64 / 1e3 - self.first as f64) / (self.last - self.first) as f64;
        format!("{:.2}%", share * 100.0)
    }
}

/// The recent requests in the order of their arrival; `None` if the IDs contain no time.
fn requests(model: &Model) -> Option<Vec<Request<'_>>> {
    let since_start = |unix_millis: u64| unix_millis as i64 - START_UNIX_MILLIS as i64;
    let epoch = model.scheme.epoch()?;
    let mut requests = Vec::from_iter(model.ids.recent.iter().map(|id| {
        let since_epoch = model.scheme.components(u128::from_be_bytes(id.bytes)).time;
        Request { millis: since_start(epoch + since_epoch), id: Some(id) }
    }));
    // Inserting the latest refusal first keeps the positions of the earlier ones valid.
    for refusal in model.ids.recent_refusals.iter().rev() {
        let position = (refusal.earlier_ids as usize).min(requests.len());
        requests.insert(position, Request { millis: since_start(refusal.clock_millis), id: None });
    }
    Some(requests)
}

/// The chart; `None` unless one generator has had just a few requests for IDs with a time.
pub(super) fn chart(player: Player, model: &Model) -> Option<AnyView> {
    let [machine] = &model.machines[..] else { return None };
    let requests = requests(model)?;
    let clock_millis = model.now_millis + machine.clock_error_millis;
    let axis = Axis::covering(requests.iter().map(|request| request.millis).chain([clock_millis]));
    if requests.len() > MAX_ROWS || axis.last - axis.first > MAX_SECONDS {
        return None;
    }
    let ticks = (axis.first..=axis.last).map(|second| {
        let label = format!("{second} s").replace('-', "−");
        view! { <small style:left=axis.position(second * 1_000)>{label}</small> }
    });
    let rows = requests.iter().enumerate().map(|(index, request)| {
        let is_latest = index + 1 == requests.len();
        row(player, model, request, axis, is_latest)
    });
    let pins = requests.iter().enumerate().map(|(index, request)| {
        let is_faulty = request.id.is_none_or(|id| id.order == IdOrder::Duplicate);
        view! {
            <i class="id-pin" class:faulty=is_faulty style:left=axis.position(request.millis)
                style=("--row", index.to_string())></i>
        }
    });
    let issued = requests.iter().filter(|request| request.id.is_some());
    let highest_millis = issued.map(|request| request.millis).max();
    let used_width = axis.position(highest_millis.unwrap_or(axis.first * 1_000));
    let is_behind = highest_millis.is_some_and(|highest| clock_millis < highest);
    let chart = view! {
        <div class="id-timeline" style=("--rows", requests.len().max(MIN_ROWS).to_string())>
            <div class="id-used-time" style:width=used_width></div>
            {ticks.collect_view()}
            {pins.collect_view()}
            <div class="id-clock" class:behind=is_behind data-pictogram="clock" style:left=axis.position(clock_millis)></div>
            <ol aria-label="The IDs as issued">{rows.collect_view()}</ol>
        </div>
    };
    Some(chart.into_any())
}

/// An ID with all its fields, or the clock's reading at a refusal.
fn row(
    player: Player,
    model: &Model,
    request: &Request<'_>,
    axis: Axis,
    is_latest: bool,
) -> AnyView {
    let left = axis.position(request.millis);
    let Some(id) = request.id else {
        let reading = format!("refused at {}", wording::seconds(request.millis));
        let is_highlighted = highlights_part(player, "refused");
        return view! { <li class="id-refused" data-evidence=is_highlighted style:left=left>{reading}</li> }
            .into_any();
    };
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

#[cfg(test)]
mod tests {
    use super::*;
    use wasm_bindgen_test::wasm_bindgen_test;

    #[wasm_bindgen_test]
    fn the_axis_extends_to_times_before_the_start_of_the_run() {
        let axis = Axis::covering([-100, 6_200].into_iter());
        assert_eq!(axis, Axis { first: -1, last: 7 });
        assert_eq!(axis.position(-100), "11.25%");
        assert_eq!(Axis::covering([].into_iter()), Axis { first: 0, last: MIN_SECONDS });
    }
}
