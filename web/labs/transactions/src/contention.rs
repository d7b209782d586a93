//! Sliders for row count and Zipf skew. Each edits the scenario for all databases.

use leptos::prelude::*;
use shardlab_lab_transactions::view_model;
use shardlab_layout::unit;
use shardlab_ui::player::Player;
use shardlab_ui::player::fact::Edit;
use web_sys::Event;

struct Scale {
    word: &'static str,
    stops: &'static [u32],
    shown: fn(u32) -> String,
    write: fn(Player, u32),
}

const ROWS: Scale = Scale {
    word: "rows",
    stops: &[1, 2, 4, 8, 16, 32, 64, 100, 200, 400],
    shown: |rows| rows.to_string(),
    write: |player, rows| player.rewrite(&Edit::Option("database", "rows", rows)),
};

const ZIPF: Scale = Scale {
    word: "zipf",
    stops: &[0, 500, 800, 1_000, 1_200, 1_500, 2_000, 3_000, 5_000],
    shown: exponent,
    write: |player, zipf| player.rewrite(&Edit::Amount("database", "zipf", &exponent(zipf))),
};

fn exponent(thousandths: u32) -> String {
    unit::digits(f64::from(thousandths) / 1e3)
}

/// A slider is shown only if the scenario sets its option.
#[component]
pub(crate) fn Sliders(player: Player) -> impl IntoView {
    let rows = player.watch_text(|session| session.option("database", "rows"));
    let zipf = player.watch_text(view_model::zipf_exponent);
    view! {
        <div class="contention" role="group" aria-label="Contention">
            <Slider player scale=&ROWS written=rows />
            <Slider player scale=&ZIPF written=zipf />
        </div>
    }
}

#[component]
fn Slider(player: Player, scale: &'static Scale, written: Memo<Option<u32>>) -> impl IntoView {
    let (dragged, last) = (RwSignal::new(None), scale.stops.len() - 1);
    let now = move || dragged.get().or(written.get()).unwrap_or(0);
    let position =
        move || scale.stops.iter().position(|it| *it >= now()).unwrap_or(last).to_string();
    let read =
        move |event: &Event| scale.stops[event_target_value(event).parse().unwrap_or(0).min(last)];
    view! {
        <label class:absent=move || written.get().is_none()>
            {scale.word}
            <input type="range" data-role=scale.word min="0" max=last.to_string() step="1"
                prop:value=position
                aria-valuetext=move || (scale.shown)(now())
                on:input=move |event: Event| dragged.set(Some(read(&event)))
                on:change=move |event: Event| {
                    dragged.set(None);
                    (scale.write)(player, read(&event));
                } />
            <span aria-hidden="true">{move || (scale.shown)(now())}</span>
        </label>
    }
}
