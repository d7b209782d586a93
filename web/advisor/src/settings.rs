//! The settings beside the answer: the target, the shards, the planning horizon and the server.

use leptos::prelude::*;
use shardlab_advisor_model::{Options, Target};
use shardlab_layout::unit;
use web_sys::{Event, HtmlInputElement};

use crate::state::State;

/// The field for a numeric option. An empty field leaves the option at its default.
#[derive(Clone, Copy)]
struct NumberField {
    label: &'static str,
    /// A sentence that is shown on hover and on focus.
    hint: &'static str,
    /// The `data-role` attribute, by which tests find the field.
    role: &'static str,
    placeholder: &'static str,
    min: &'static str,
    max: &'static str,
    step: &'static str,
    get: fn(&Options) -> Option<f64>,
    set: fn(&mut Options, Option<f64>),
}

const SHARDS_FIELD: NumberField = NumberField {
    label: "Shards",
    hint: "Leave this empty for the number that the load needs.",
    role: "advisor-shards",
    placeholder: "auto",
    min: "2",
    max: "256",
    step: "1",
    get: |options| (options.shards != Options::RECOMMEND_SHARDS).then_some(options.shards as f64),
    set: |options, value| {
        options.shards = value.map_or(Options::RECOMMEND_SHARDS, |shards| shards as usize);
    },
};

const HORIZON_FIELD: NumberField = NumberField {
    label: "Months ahead",
    hint: "The planning horizon: how long the design must last.",
    role: "advisor-horizon",
    placeholder: "12",
    min: "1",
    max: "120",
    step: "1",
    get: |options| options.horizon_months,
    set: |options, value| options.horizon_months = value,
};

/// These start out folded, because a first answer does not need them.
const SERVER_FIELDS: [NumberField; 5] = [
    NumberField {
        label: "Cores",
        hint: "The cores of the server that holds one shard.",
        role: "advisor-cores",
        placeholder: "16",
        min: "1",
        max: "1024",
        step: "1",
        get: |options| options.server.cores,
        set: |options, value| options.server.cores = value,
    },
    NumberField {
        label: "Memory (GB)",
        hint: "The memory of the server that holds one shard.",
        role: "advisor-memory",
        placeholder: "128",
        min: "1",
        max: "100000",
        step: "any",
        get: |options| options.server.memory_gb,
        set: |options, value| options.server.memory_gb = value,
    },
    NumberField {
        label: "Disk (GB)",
        hint: "The disk of the server that holds one shard.",
        role: "advisor-disk",
        placeholder: "8000",
        min: "1",
        max: "1000000",
        step: "any",
        get: |options| options.server.disk_gb,
        set: |options, value| options.server.disk_gb = value,
    },
    NumberField {
        label: "Largest server (×)",
        hint: "The largest server that could replace sharding, as a multiple of this one.",
        role: "advisor-max-scale",
        placeholder: "4",
        min: "1",
        max: "64",
        step: "1",
        get: |options| options.server.max_scale,
        set: |options, value| options.server.max_scale = value,
    },
    NumberField {
        label: "Growth (×)",
        hint: "The multiple of the present load at the horizon. The default is 3 % a month.",
        role: "advisor-growth",
        placeholder: "auto",
        min: "1",
        max: "10000",
        step: "any",
        get: |options| options.growth,
        set: |options, value| options.growth = value,
    },
];

pub(crate) fn card(state: State) -> AnyView {
    view! {
        <section class="advisor-card advisor-settings" aria-label="Settings">
            <div class="advisor-form">
                {target_field(state)}
                {number_field(state, SHARDS_FIELD)}
                {number_field(state, HORIZON_FIELD)}
            </div>
            <details class="advice-more">
                <summary data-role="advisor-server">"Server size and growth"</summary>
                <div class="advisor-form">
                    {SERVER_FIELDS.map(|field| number_field(state, field))}
                </div>
            </details>
            <p role="status" data-role="advisor-effect">{move || effect_of_change(state)}</p>
        </section>
    }
    .into_any()
}

/// Says what the latest change did to the design, which may be scrolled out of view.
fn effect_of_change(state: State) -> Option<String> {
    let changed_tables = state.changed_tables.get().filter(|_| !state.is_stale())?;
    let shards = unit::quantity(state.with_answer(|answer| answer.shards) as u64, "shards");
    Some(match changed_tables {
        0 => format!("The design is the same, on {shards}."),
        count => {
            let tables = unit::quantity(count as u64, "tables");
            format!("The design changed for {tables}, and has {shards}.")
        }
    })
}

fn number_field(state: State, field: NumberField) -> AnyView {
    let NumberField { label, hint, role, placeholder, min, max, step, get, set } = field;
    let text = move || get(&state.options.read()).map_or_default(|value| value.to_string());
    let on_change = move |event: Event| {
        let input = event_target::<HtmlInputElement>(&event);
        // If the value is invalid, the browser says why beside the field.
        if input.report_validity() {
            let value = Some(input.value_as_number()).filter(|value| !value.is_nan());
            state.change_options(|options| set(options, value));
        }
    };
    view! {
        <label class="advice-hint" data-hint=hint>
            {label}
            <input class="field" type="number" min=min max=max step=step placeholder=placeholder
                aria-label=label aria-description=hint data-role=role
                prop:value=text on:change=on_change />
        </label>
    }
    .into_any()
}

fn target_field(state: State) -> AnyView {
    let on_change = move |event: Event| {
        if let Some(target) = Target::from_keyword(&event_target_value(&event)) {
            state.change_options(|options| options.target = target);
        }
    };
    let choices = Target::ALL.map(|target| {
        let (keyword, name) = (target.keyword(), target.name());
        let is_selected = move || state.options.read().target == target;
        view! { <option value=keyword prop:selected=is_selected>{name}</option> }
    });
    view! {
        <label class="advisor-wide">
            "Target"
            <select class="field" data-role="advisor-target" on:change=on_change>{choices}</select>
        </label>
    }
    .into_any()
}
