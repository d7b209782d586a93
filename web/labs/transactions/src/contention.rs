//! Sliders for the row count and the Zipf skew, which determine how often transactions conflict.
//!
//! When released, a slider inserts `change-workload` at the playhead. At time zero it edits the
//! `database` statements instead. So does a request for more rows than they declare, because that
//! changes the initial data.

use leptos::prelude::*;
use shardlab_lab_transactions::view::view_model;
use shardlab_layout::unit;
use shardlab_ui::player::Player;
use shardlab_ui::player::session::Edit;
use web_sys::Event;

struct SliderSpec {
    /// The name of the `database` option.
    option_name: &'static str,
    label: &'static str,
    /// The values that the slider snaps to.
    stops: &'static [u32],
    format: fn(u32) -> String,
    write_to_scenario: fn(Player, u32),
}

const ROWS: SliderSpec = SliderSpec {
    option_name: "rows",
    label: "Rows in use",
    stops: &[1, 2, 4, 8, 16, 32, 64, 100, 200, 400],
    format: |rows| rows.to_string(),
    write_to_scenario: set_rows,
};

const ZIPF: SliderSpec = SliderSpec {
    option_name: "zipf",
    label: "Zipf skew",
    // The exponents are in thousandths.
    stops: &[0, 500, 800, 1_000, 1_200, 1_500, 2_000, 3_000, 5_000],
    format: format_exponent,
    write_to_scenario: |player, zipf| {
        let is_running = player.read(view_model::max_active_rows).is_some();
        if is_running {
            player.inject_statement(&format!("change-workload zipf {}", format_exponent(zipf)));
            return;
        }
        // Replaces the value after the option, as in `zipf 1.2`.
        player.apply_edit(&Edit::ValueAfterOption {
            keyword: "database",
            option: "zipf",
            value: &format_exponent(zipf),
        });
    },
};

fn set_rows(player: Player, rows: u32) {
    let limit = player.read(view_model::max_active_rows);
    let is_confined = player.read(view_model::active_rows).is_some();
    let rows_exist = limit.is_some_and(|limit| rows <= limit);
    if !rows_exist {
        // Replaces the number before the option, as in `database 100 rows`.
        player.apply_edit(&Edit::NumberBeforeOption {
            keyword: "database",
            option: "rows",
            value: rows,
        });
    }
    // An earlier change would keep the clients away from the added rows.
    if rows_exist || is_confined {
        player.inject_statement(&format!("change-workload {rows} rows"));
    }
}

fn format_exponent(thousandths: u32) -> String {
    unit::significant(f64::from(thousandths) / 1e3)
}

/// A slider is shown only if the scenario sets its option.
#[component]
pub(crate) fn Sliders(player: Player) -> impl IntoView {
    // `watch_text` memoizes a query and reruns it when the scenario text changes.
    let declared_rows = player.watch_text(|session| session.option_value("database", "rows"));
    let active_rows = player.watch(view_model::active_rows);
    let rows = Memo::new(move |_| active_rows.get().or(declared_rows.get()));
    let zipf = player.watch(view_model::zipf_thousandths);
    view! {
        <div class="contention" role="group" aria-label="Contention">
            <Slider player spec=&ROWS scenario_value=rows />
            <Slider player spec=&ZIPF scenario_value=zipf />
        </div>
    }
}

#[component]
fn Slider(
    player: Player,
    spec: &'static SliderSpec,
    scenario_value: Memo<Option<u32>>,
) -> impl IntoView {
    // The value under the thumb, until it is released and written to the scenario.
    let dragged_value = RwSignal::new(None);
    let value = move || dragged_value.get().or(scenario_value.get()).unwrap_or(0);
    // The input's own value is an index into `spec.stops`.
    let last_stop = spec.stops.len() - 1;
    let position = move || {
        spec.stops.iter().position(|stop| *stop >= value()).unwrap_or(last_stop).to_string()
    };
    let event_value = move |event: &Event| {
        spec.stops[event_target_value(event).parse().unwrap_or(0).min(last_stop)]
    };
    view! {
        <label class:absent=move || scenario_value.get().is_none()>
            {spec.label}
            <input type="range" data-role=spec.option_name min="0" max=last_stop.to_string() step="1"
                prop:value=position
                aria-valuetext=move || (spec.format)(value())
                on:input=move |event: Event| dragged_value.set(Some(event_value(&event)))
                on:change=move |event: Event| {
                    dragged_value.set(None);
                    (spec.write_to_scenario)(player, event_value(&event));
                } />
            <span aria-hidden="true">{move || (spec.format)(value())}</span>
        </label>
    }
}
