//! Buttons that add a statement to the scenario at the current time.

use leptos::prelude::*;

use crate::player::session::{NodeSnapshot, PowerState, Role};
use crate::player::{Player, SelectedItem};
use crate::widgets::button::Button;
use crate::widgets::focus::focus;

/// A button's label and icon name, and the statement that it adds, such as `crash n3`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ScenarioAction {
    pub label: String,
    pub icon: &'static str,
    pub statement: String,
}

#[must_use]
pub fn action(label: &str, icon: &'static str, statement: String) -> ScenarioAction {
    ScenarioAction { label: label.to_owned(), icon, statement }
}

/// The actions that apply to a node in its current state, other than those of the fault bar.
#[must_use]
pub fn node_actions(node: &NodeSnapshot) -> Vec<ScenarioAction> {
    let name = &node.name;
    let mut actions = match node.power {
        PowerState::Up => vec![action("Pause", "pause", format!("pause {name}"))],
        PowerState::Paused => vec![action("Resume", "play", format!("resume {name}"))],
        PowerState::Down => vec![
            action("Restart", "restart", format!("restart {name}")),
            action("Wipe disk", "wipe", format!("wipe {name}")),
        ],
    };
    if node.role == Role::Storage && node.may_leave && super::display::is_serving(node) {
        actions.push(action("Leave", "leave", format!("leave {name}")));
    }
    actions
}

/// A row with one button per action.
#[component]
pub fn Actions(
    player: Player,
    #[prop(into)] actions: Signal<Vec<ScenarioAction>>,
) -> impl IntoView {
    let button = move |ScenarioAction { label, icon, statement }: ScenarioAction| {
        let keyword = statement.split(' ').next().unwrap_or("").to_owned();
        let on_press = move |()| player.inject_statement(&statement);
        view! { <Button label=label icon=icon class="small" data_role=keyword on_press=on_press /> }
    };
    view! {
        <div class="button-row actions" role="group" aria-label="Actions">
            {move || actions.get().into_iter().map(button).collect_view()}
        </div>
    }
}

/// Buttons that crash a node 1 µs before or after the trace event `event_label`, which occurs at
/// simulated time `micros`.
pub fn crash_buttons(
    player: Player,
    node: &str,
    micros: u64,
    event_label: &str,
) -> impl IntoView + use<> {
    let button = |when: &str, micros: u64| {
        let name = node.to_owned();
        let crash = move |()| {
            player.inject_at(micros, &format!("crash {name}"));
            // The selection is about to change, which removes the pressed button.
            focus("stage");
            // The crash renumbers later events, so select the node instead of the event.
            player.selection.set(vec![SelectedItem::Node(name.clone())]);
        };
        view! {
            <Button label=format!("Crash {node} {when} {event_label}") icon="crash" class="small"
                data_role=format!("kill-{when}") on_press=crash />
        }
    };
    view! {
        <div class="button-row">
            {button("before", micros.saturating_sub(1))}
            {button("after", micros + 1)}
        </div>
    }
}
