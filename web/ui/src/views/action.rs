//! Buttons that add a statement to the scenario at the current time.

use leptos::prelude::*;

use crate::player::fact::{NodeFact, Power, Role, Standing};
use crate::player::{Chosen, Player};
use crate::widgets::button::Button;
use crate::widgets::focus::focus;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Action {
    pub label: String,
    pub icon: &'static str,
    pub statement: String,
}

#[must_use]
pub fn action(label: &str, icon: &'static str, statement: String) -> Action {
    Action { label: label.to_owned(), icon, statement }
}

#[must_use]
pub fn of_node(node: &NodeFact) -> Vec<Action> {
    let name = &node.name;
    let mut list = Vec::new();
    match node.power {
        Power::Up => {
            list.push(action("Crash", "crash", format!("crash {name}")));
            list.push(action("Pause", "pause", format!("pause {name}")));
        }
        Power::Paused => {
            list.push(action("Resume", "play", format!("resume {name}")));
            list.push(action("Crash", "crash", format!("crash {name}")));
        }
        Power::Down => {
            list.push(action("Restart", "restart", format!("restart {name}")));
            list.push(action("Wipe its disk", "wipe", format!("wipe {name}")));
        }
    }
    if node.role == Role::Storage {
        if node.may_leave && node.power == Power::Up && node.standing == Standing::Serving {
            list.push(action("Leave", "leave", format!("leave {name}")));
        }
        list.extend(of_links(node));
    }
    list
}

#[must_use]
pub fn of_links(node: &NodeFact) -> [Action; 2] {
    let name = &node.name;
    let (label, times) = match node.slowed {
        true => ("Full speed", "none"),
        false => ("Slow down", "10x"),
    };
    [
        action("Cut off", "cut", format!("cut {name}")),
        action(label, "slow", format!("slow {name} {times}")),
    ]
}

#[component]
pub fn Actions(player: Player, #[prop(into)] actions: Signal<Vec<Action>>) -> impl IntoView {
    view! {
        <div class="button-row actions" role="group" aria-label="Actions">
            {move || {
                actions
                    .get()
                    .into_iter()
                    .map(|action| {
                        view! {
                <Button
                    label=action.label
                    icon=action.icon
                    class="small"
                    role_name=action.statement.split(' ').next().unwrap_or("").to_owned()
                    on_press={
                        let statement = action.statement.clone();
                        move |()| player.act(&statement)
                    }
                />
                        }
                    })
                    .collect_view()
            }}
        </div>
    }
}

/// Buttons that crash a node 1 µs before or after `micros`.
pub fn kills(player: Player, node: &str, micros: u64, what: &str) -> impl IntoView + use<> {
    let one = |when: &str, micros: u64| {
        let name = node.to_owned();
        let kill = move |()| {
            player.act_at(micros, &format!("crash {name}"));
            // The crash renumbers later events, so select the node instead of the event.
            focus("stage");
            player.choose(Chosen::Node(name.clone()), false);
        };
        view! { <Button label=format!("Kill {node} {when} {what}") icon="crash" class="small" role_name=format!("kill-{when}") on_press=kill /> }
    };
    view! { <div class="button-row">{one("before", micros.saturating_sub(1))}{one("after", micros + 1)}</div> }
}
