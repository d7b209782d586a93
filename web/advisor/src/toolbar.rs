//! The toolbar above the answer: the fields for the target, the shards and the growth, and the
//! buttons that lead to the other sections and to the playground.

use leptos::prelude::*;
use shardlab_advisor_model::Target;
use shardlab_ui::widgets::button::Button;
use wasm_bindgen::JsCast;
use web_sys::{Event, HtmlElement, HtmlInputElement};

use crate::state::State;

pub(crate) fn toolbar(state: State) -> AnyView {
    let set_shards = move |event: Event| {
        if let Some(shards) = valid_number(&event) {
            state.change_options(|options| options.shards = shards as usize);
        }
    };
    let set_growth = move |event: Event| {
        if let Some(growth) = valid_number(&event) {
            state.change_options(|options| options.growth = growth);
        }
    };
    view! {
        <div class="advisor-form advisor-toolbar">
            {target_field(state)}
            <label>
                "Shards"
                <input class="field" type="number" required min="2" max="256"
                    data-role="advisor-shards"
                    prop:value=move || state.options.read().shards.to_string()
                    on:change=set_shards />
            </label>
            <label title="The expected multiple of the present data and traffic">
                "Growth (×)"
                <input class="field" type="number" required min="1" max="10000" step="any"
                    data-role="advisor-growth"
                    prop:value=move || state.options.read().growth.to_string()
                    on:change=set_growth />
            </label>
            <Show when=move || state.has_answer()>{actions(state)}</Show>
        </div>
    }
    .into_any()
}

/// The value of a number field. If it is invalid, the browser says why beside the field.
fn valid_number(event: &Event) -> Option<f64> {
    let input = event_target::<HtmlInputElement>(event);
    input.report_validity().then(|| input.value_as_number())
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
        <label>"Target"<select class="field" data-role="advisor-target" on:change=on_change>
            {choices}</select></label>
    }
    .into_any()
}

fn actions(state: State) -> AnyView {
    let link = move || {
        let scenario = state.scenario.get()?.ok()?;
        // The scenario of a stale answer would run a design that ignores the latest choices.
        if state.is_stale() { None } else { Some(scenario) }
    };
    let playground = move || playground_button(link());
    let obstacle = move || {
        let reason = state.scenario.get()?.err()?;
        Some(view! { <p class="muted">"The playground cannot run this design: "{reason}</p> })
    };
    view! {
        <div class="button-row">
            <Button label="Pin choices" on_press=|()| go_to("advisor-pins") />
            <Button label="Export" on_press=|()| go_to("advisor-export") />
            <Button label="Share" on_press=|()| go_to("advisor-share") />
            {playground}
        </div>
        {obstacle}
    }
    .into_any()
}

/// Opens an encoded scenario, and is disabled without one.
fn playground_button(scenario: Option<String>) -> AnyView {
    let Some(scenario) = scenario else {
        return view! {
            <button type="button" class="button" disabled>"Open in playground"</button>
        }
        .into_any();
    };
    view! {
        <a class="button main" data-role="advisor-playground" href=format!("#{scenario}")>
            "Open in playground"
        </a>
    }
    .into_any()
}

/// Scrolls to a heading and focuses it. A link to an anchor would replace the route, which is in
/// the URL's fragment too.
fn go_to(id: &str) {
    if let Some(heading) = document().get_element_by_id(id) {
        heading.scroll_into_view();
        let _ = heading.unchecked_into::<HtmlElement>().focus();
    }
}
