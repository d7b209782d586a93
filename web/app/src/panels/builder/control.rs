//! One row of the settings form: a menu, between step buttons if its choices are amounts. The
//! crate `shardlab_builder` defines sections and controls.

use leptos::prelude::*;
use shardlab_builder::{Change, Choice, ControlView, SectionId};
use shardlab_ui::widgets::icon::Icon;
use web_sys::{Event, HtmlInputElement, HtmlSelectElement};

use super::{Form, Origin};

/// The row of a control in the section `id`, followed by any feedback on it. The menu is left out
/// while the control `is_quick`, which means that it is shown beside the stage.
pub(super) fn control_row(
    form: Form,
    id: SectionId,
    control: Memo<ControlView>,
    is_quick: Memo<bool>,
) -> impl IntoView {
    let label = control.read_untracked().label;
    let element_id = format!("builder-{:?}-{}-{}", id.kind, id.index, label.replace(' ', "-"));
    let set =
        move |value: &str| form.submit(id, Origin::Control(label), Change::Set { label, value });
    let choose = Callback::new(move |value: String| set(&value));
    let key_row = hot_key_row(form, id, format!("{element_id}-key"), control);
    view! {
        <Show when=move || !is_quick.get()>
            <div class="builder-control" data-control=label>
                <label for=element_id.clone()>{label}</label>
                {stepped_menu(element_id.clone(), control, choose)}
            </div>
        </Show>
        {key_row}
        {form.feedback_view(id, Origin::Control(label))}
    }
}

/// A control's menu, between step buttons if its choices are amounts.
#[must_use]
pub fn stepped_menu(
    element_id: String,
    control: Memo<ControlView>,
    choose: Callback<String>,
) -> AnyView {
    let label = control.read_untracked().label;
    // `aria-disabled` keeps the keyboard focus on a button that reaches the last choice.
    let stepper = move |verb: &'static str, icon: &'static str, steps: isize| {
        let press = move |_| {
            if let Some(value) = control.get_untracked().step(steps) {
                choose.run(value);
            }
        };
        control.get_untracked().is_ordered.then(|| {
            view! {
                <button type="button" class="button small icon" data-role=icon
                    aria-label=format!("{verb}: {label}")
                    aria-disabled=move || control.read().step(steps).is_none().to_string()
                    on:click=press>
                    <Icon name=icon />
                </button>
            }
        })
    };
    view! {
        <div>
            {stepper("Decrease", "minus", -1)}
            {menu(element_id, control, choose)}
            {stepper("Increase", "plus", 1)}
        </div>
    }
    .into_any()
}

/// The menu of a control's choices, which passes the chosen value to `set`.
pub(crate) fn menu(
    element_id: String,
    control: Memo<ControlView>,
    set: Callback<String>,
) -> AnyView {
    let choose = move |event: Event| {
        let select = event_target::<HtmlSelectElement>(&event);
        set.run(select.value());
        // A rejected choice must not stay selected.
        select.set_value(&control.get_untracked().value);
    };
    let option = move |Choice { value, label }| {
        let own_value = value.clone();
        view! {
            <option value=value prop:selected=move || control.read().value == own_value>
                {label}
            </option>
        }
    };
    view! {
        <select class="field" id=element_id on:change=choose>
            <For each=move || control.get().choices key=Choice::clone children=option />
        </select>
    }
    .into_any()
}

/// The row in which the user types the hot key, if `control` is the one for its share.
fn hot_key_row(
    form: Form,
    id: SectionId,
    element_id: String,
    control: Memo<ControlView>,
) -> Option<AnyView> {
    let ControlView { label, hot_key, .. } = control.get_untracked();
    let placeholder = format!("e.g. {}", hot_key?.example());
    let key = move || control.get().hot_key.map_or_default(|input| input.key);
    let enter = move |event: Event| {
        let Some(input) = control.get_untracked().hot_key else { return };
        let field = event_target::<HtmlInputElement>(&event);
        let origin = Origin::Control(label);
        match input.value_for(&field.value()) {
            Ok(value) => form.submit(id, origin, Change::Set { label, value: &value }),
            Err(reason) => form.report(id, origin, Err(reason.to_owned())),
        }
        // A rejected key must not seem to be in force.
        field.set_value(&untrack(key));
    };
    let label_target = element_id.clone();
    let row = view! {
        <div class="builder-control">
            <label for=label_target>"Which key is hot"</label>
            <input class="field" id=element_id data-role="hot-key" autocapitalize="off"
                placeholder=placeholder prop:value=key on:change=enter />
        </div>
    };
    Some(row.into_any())
}
