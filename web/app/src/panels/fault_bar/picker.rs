//! The targets and variants of an armed tool.
//!
//! The picker lies over the toolbar, so that it neither moves nor hides the machines at which the
//! user is about to point. Its buttons serve keyboards, phones and views that draw no nodes.

use leptos::prelude::*;
use shardlab_builder::faults::{Fault, Target, Tool};
use shardlab_ui::widgets::button::Button;

use super::{BarState, Verb};

pub(super) const ID: &str = "fault-picker";

pub(super) fn picker(bar: BarState, tool: Tool) -> impl IntoView {
    let names =
        move || Vec::from_iter(bar.choices.read().targets.iter().map(|target| target.name.clone()));
    view! {
        <div class="fault-picker" id=ID data-role=ID tabindex="-1" role="group"
            aria-labelledby="fault-prompt"
        >
            <p id="fault-prompt">
                <b>{Verb::of(tool).label}</b>" "<span>{move || bar.choices.read().hint}</span>
            </p>
            <div class="fault-targets">
                <For each=names key=String::clone children=move |name| target_chip(bar, tool, name) />
            </div>
            {if tool == Tool::Partition { partition_buttons(bar) } else { variant_switch(bar) }}
            <Button label="Cancel" icon="cross" icon_only=true class="plain small" shortcut="Escape"
                data_role="fault-cancel" on_press=move |()| bar.disarm() />
        </div>
    }
}

fn target_chip(bar: BarState, tool: Tool, name: String) -> impl IntoView {
    let name = StoredValue::new(name);
    let target: Memo<Option<Target>> = Memo::new(move |_| {
        bar.choices.read().targets.iter().find(|target| target.name == *name.read_value()).cloned()
    });
    let is_picked = move || bar.picked.read().contains(&name.get_value()).to_string();
    view! {
        <button type="button" class="fault-target" data-role="fault-target"
            data-target=name.get_value()
            data-leader=move || target.get().is_some_and(|target| target.is_leader)
            aria-pressed=move || (tool == Tool::Partition).then(is_picked)
            on:click=move |_| bar.pick(name.get_value())
        >
            {move || target.get().map(|target| target.title().to_owned())}" "
            <small>{move || target.get().map(|target| target.note)}</small>
        </button>
    }
}

/// A partition may have several targets, so choosing the clients' side also completes it.
fn partition_buttons(bar: BarState) -> AnyView {
    let disabled = Signal::derive(move || bar.picked.read().is_empty());
    let button = move |fault: Fault, data_role: &'static str| {
        view! {
            <Button label=fault.label() class="small" data_role disabled
                on_press=move |()| bar.inject(fault, &bar.picked.get_untracked()) />
        }
    };
    view! {
        <div class="fault-variants">
            {button(Fault::Partition, "cut-alone")}
            {button(Fault::PartitionWithClients, "cut-with-clients")}
        </div>
    }
    .into_any()
}

fn variant_switch(bar: BarState) -> AnyView {
    let variants = Memo::new(move |_| bar.choices.read().variants.clone());
    // The verb and its hint already describe these.
    let is_obvious =
        move || matches!(variants.read()[..], [Fault::Crash | Fault::SlowDown | Fault::Remove]);
    let option = move |fault: Fault| {
        view! {
            <button type="button" data-role="fault-variant"
                aria-pressed=move || (bar.variant() == Some(fault)).to_string()
                on:click=move |_| bar.chosen_variant.set(Some(fault))
            >
                {fault.label()}
            </button>
        }
    };
    view! {
        <div class="fault-variants switch" role="group" aria-label="Kind of fault" hidden=is_obvious>
            <For each=move || variants.get() key=|fault| *fault children=option />
        </div>
    }
    .into_any()
}
