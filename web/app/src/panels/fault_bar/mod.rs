//! The row of verbs above the stage, with which the user breaks and repairs any cluster.
//!
//! Pressing a verb such as Crash *arms* its tool. The next node that the user points at, in any
//! drawing, then goes to the tool through `Player::node_picker`. Meanwhile the `picker` covers the
//! toolbar with a button for each node. `shardlab_builder::faults` decides which statements a fault
//! adds, and defines *tool*, *target* and *variant*.

mod picker;

use leptos::ev;
use leptos::prelude::*;
use leptos_use_event_listener::use_event_listener;
use shardlab_builder::faults::{self, Choices, Fault, Growth, Tool};
use shardlab_ui::export::query_all;
use shardlab_ui::player::Player;
use shardlab_ui::widgets::button::Button;
use shardlab_ui::widgets::focus::focus;
use web_sys::KeyboardEvent;

use crate::lab::what_if::WhatIfState;
use crate::pages::shortcuts::{is_typing, selected_node};

/// The appearance of a tool's button.
#[derive(Clone, Copy)]
struct Verb {
    label: &'static str,
    icon: &'static str,
    shortcut: &'static str,
    /// Also the button's `data-role`.
    id: &'static str,
}

impl Verb {
    fn of(tool: Tool) -> Self {
        let [label, icon, shortcut, id] = match tool {
            Tool::Crash => ["Crash", "crash", "C", "fault-crash"],
            Tool::Partition => ["Partition", "cut", "X", "fault-partition"],
            Tool::SlowDown => ["Slow down", "gauge", "D", "fault-slow"],
            Tool::SkewClock => ["Skew clock", "slow", "W", "fault-skew"],
            Tool::Remove => ["Remove machine", "leave", "O", "fault-remove"],
            Tool::Reweight => ["Change weight", "gauge", "G", "fault-weight"],
        };
        Self { label, icon, shortcut, id }
    }
}

/// The state that the verbs, the picker and the keyboard shortcuts share.
#[derive(Clone, Copy)]
struct BarState {
    player: Player,
    what_if: Option<WhatIfState>,
    armed: RwSignal<Option<Tool>>,
    /// Empty unless a tool is armed.
    choices: Memo<Choices>,
    /// `None` stands for the tool's default.
    chosen_variant: RwSignal<Option<Fault>>,
    /// The targets of a partition so far. The other tools act on their first target at once.
    picked: RwSignal<Vec<String>>,
}

impl BarState {
    fn new(player: Player) -> Self {
        let armed = RwSignal::new(None::<Tool>);
        let choices = Memo::new(move |_| {
            let Some(tool) = armed.get() else { return Choices::default() };
            player.coarse_revision.track();
            player.read(|session| tool.choices(session))
        });
        let (chosen_variant, picked) = (RwSignal::new(None), RwSignal::new(Vec::new()));
        Self { player, what_if: use_context(), armed, choices, chosen_variant, picked }
    }

    fn arm(self, tool: Tool) {
        self.chosen_variant.set(None);
        self.picked.set(Vec::new());
        self.armed.set(Some(tool));
        request_animation_frame(|| focus(picker::ID));
    }

    fn disarm(self) {
        let Some(tool) = self.armed.get_untracked() else { return };
        self.armed.set(None);
        self.picked.set(Vec::new());
        // The verb can take the focus only once the picker no longer hides it.
        request_animation_frame(move || focus(Verb::of(tool).id));
    }

    fn variant(self) -> Option<Fault> {
        let choices = self.choices.read();
        let chosen = self.chosen_variant.get().filter(|fault| choices.variants.contains(fault));
        chosen.or(choices.variants.first().copied())
    }

    fn pick(self, name: String) {
        if self.armed.get_untracked() == Some(Tool::Partition) {
            self.picked.update(|picked| {
                if picked.contains(&name) {
                    picked.retain(|other| *other != name);
                } else {
                    picked.push(name);
                }
            });
        } else if let Some(fault) = untrack(|| self.variant()) {
            self.inject(fault, &[name]);
        }
    }

    fn inject(self, fault: Fault, targets: &[String]) {
        let statements = self.player.read(|session| fault.statements(session, targets));
        self.disarm();
        self.player.inject_statements(&statements);
    }

    fn add_machine(self) {
        match self.player.read(faults::add_machine) {
            Some(Growth::Join(statement)) => self.player.inject_statements(&[statement]),
            Some(Growth::Rerun(text)) if let Some(what_if) = self.what_if => {
                what_if.change_to(text)
            }
            Some(Growth::Rerun(text)) => self.player.replace_scenario(&text),
            None => {}
        }
    }

    fn heal_all(self) {
        let statements = self.player.read(faults::heal_all);
        if !statements.is_empty() {
            // The button is about to be disabled, and would lose the focus.
            focus(Verb::of(Tool::Crash).id);
            self.player.inject_statements(&statements);
        }
    }

    fn handle_key(self, event: &KeyboardEvent) {
        let has_modifier = event.ctrl_key() || event.meta_key() || event.alt_key();
        match event.key().to_uppercase().as_str() {
            "ESCAPE" => self.disarm(),
            _ if has_modifier || event.repeat() || is_typing(event) => {}
            "A" => self.add_machine(),
            "H" => self.heal_all(),
            key => self.arm_by_shortcut(key),
        }
    }

    /// Unlike a click on the verb, a shortcut takes the selected node as its target.
    fn arm_by_shortcut(self, key: &str) {
        let is_meant = |tool: &Tool| {
            Verb::of(*tool).shortcut == key
                && tool.applies_to(&self.player.snapshot.read_untracked().nodes)
        };
        let Some(tool) = Tool::FAULTS.into_iter().chain(Tool::PLACEMENT).find(is_meant) else {
            return;
        };
        self.arm(tool);
        if let Some(name) = selected_node(self.player) {
            self.pick(name);
        }
    }

    /// Takes over the drawings' clicks while a tool is armed, and marks the picked nodes in them.
    fn connect_to_drawings(self) {
        let node_picker = self.player.node_picker;
        let on_pick = Callback::new(move |name: String| self.pick(name));
        Effect::new(move || node_picker.set(self.armed.get().map(|_| on_pick)));
        on_cleanup(move || {
            node_picker.try_set(None);
        });
        Effect::new(move || {
            let picked = self.picked.read();
            let Some(stage) = document().get_element_by_id("stage") else { return };
            for mark in query_all(&stage, "[data-node]") {
                let name = mark.get_attribute("data-node").unwrap_or_default();
                let _ = mark.toggle_attribute_with_force("data-picked", picked.contains(&name));
            }
        });
    }
}

/// A placement analysis simulates nothing that could fail, so it has only the verbs of membership.
#[component]
pub fn FaultBar(player: Player) -> impl IntoView {
    let bar = BarState::new(player);
    bar.connect_to_drawings();
    let _ = use_event_listener(window(), ev::keydown, move |event| bar.handle_key(&event));
    let has_machines = player.watch_snapshot(|snapshot| Tool::Crash.applies_to(&snapshot.nodes));
    let has_placement = player.watch_snapshot(|snapshot| Tool::Remove.applies_to(&snapshot.nodes));
    let add_label = player.watch_text(|session| match faults::add_machine(session) {
        Some(Growth::Join(_)) => "Add machine".to_owned(),
        Some(Growth::Rerun(_)) => "Add machine and rerun".to_owned(),
        None => String::new(),
    });
    let is_healthy = player.watch_text(move |session| {
        player.coarse_revision.track();
        session.repair_commands().is_empty()
    });
    view! {
        <div class="fault-bar" role="group" aria-label="Faults" data-role="fault-bar"
            hidden=move || !has_machines.get() && !has_placement.get()
        >
            <Show when=move || !add_label.read().is_empty()>
                <Button label=add_label icon="plus" shortcut="A" data_role="fault-add"
                    on_press=move |()| bar.add_machine() />
            </Show>
            <Show when=move || has_placement.get()>
                {Tool::PLACEMENT.map(|tool| verb_button(bar, tool))}
            </Show>
            <Show when=move || has_machines.get()>
                {Tool::FAULTS.into_iter().map(|tool| verb_button(bar, tool)).collect_view()}
                <Button label="Heal all" icon="restart" shortcut="H" data_role="fault-heal"
                    disabled=is_healthy on_press=move |()| bar.heal_all() />
            </Show>
        </div>
        <For each=move || bar.armed.get() key=|tool| *tool
            children=move |tool| picker::picker(bar, tool) />
    }
}

fn verb_button(bar: BarState, tool: Tool) -> impl IntoView {
    let Verb { label, icon, shortcut, id } = Verb::of(tool);
    let disabled = bar.player.watch_snapshot(move |snapshot| !tool.applies_to(&snapshot.nodes));
    view! { <Button label icon shortcut id data_role=id disabled on_press=move |()| bar.arm(tool) /> }
}
