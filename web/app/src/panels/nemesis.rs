//! Selects a fault mix: a preset for the nemesis, which injects random faults. The selection edits
//! the scenario, so it can be undone and shared.

use leptos::prelude::*;
use serde::Serialize;

use shardlab_layout::fault_mix::{FAULT_MIXES, fault_keywords};
use shardlab_ui::player::Player;
use shardlab_ui::player::session::{Edit, Session};

/// An entry of the menu.
#[derive(Clone, Copy, PartialEq)]
enum MixChoice {
    /// The scenario has no `nemesis` statement.
    ScriptedOnly,
    /// An index into `FAULT_MIXES`.
    Preset(usize),
    /// A `nemesis` statement that matches no preset.
    Custom,
}

impl MixChoice {
    /// The entry for a scenario whose `nemesis` statement, if it has one, lists `faults`.
    fn for_faults(faults: Option<&str>, has_consensus_group: bool) -> Self {
        let Some(faults) = faults else { return Self::ScriptedOnly };
        // A preset has additional fault keywords if there is a consensus group.
        let preset =
            FAULT_MIXES.iter().position(|mix| fault_keywords(mix, has_consensus_group) == faults);
        preset.map_or(Self::Custom, Self::Preset)
    }

    /// The `value` attribute of the entry's `<option>`.
    fn option_value(self) -> String {
        match self {
            Self::ScriptedOnly => String::new(),
            Self::Preset(index) => index.to_string(),
            Self::Custom => "own".to_owned(),
        }
    }

    fn from_option_value(value: &str) -> Self {
        match value.parse::<usize>() {
            Ok(index) if index < FAULT_MIXES.len() => Self::Preset(index),
            _ if value.is_empty() => Self::ScriptedOnly,
            _ => Self::Custom,
        }
    }

    fn description(self) -> &'static str {
        match self {
            Self::ScriptedOnly => {
                "Selecting a mix adds a nemesis statement, which you can undo. The seed determines \
                 the time and target of each fault."
            }
            Self::Preset(index) => FAULT_MIXES[index].description,
            Self::Custom => "The scenario defines a custom fault mix.",
        }
    }
}

/// The kinds of fault target that a scenario offers.
#[derive(Clone, Copy, PartialEq, Eq, Serialize)]
struct FaultTargets {
    /// The scenario simulates running nodes, instead of only computing where keys would be placed.
    simulates_nodes: bool,
    /// Some nodes form a consensus group.
    has_consensus_group: bool,
}

fn targets(session: &Session) -> FaultTargets {
    let mut stores = session.scenario().key_holding_clusters();
    FaultTargets {
        simulates_nodes: crate::simulates_servers(session),
        has_consensus_group: stores.any(|spec| spec.lab_spec.lab().key_value().is_consensus_group),
    }
}

#[component]
pub fn Nemesis(player: Player) -> impl IntoView {
    let targets = player.watch_text(targets);
    let configured_faults = player.watch_text(Session::nemesis_faults);
    let current = Memo::new(move |_| {
        let has_consensus_group = targets.get().has_consensus_group;
        MixChoice::for_faults(configured_faults.get().as_deref(), has_consensus_group)
    });
    let on_change = move |event: web_sys::Event| {
        let has_consensus_group = targets.get_untracked().has_consensus_group;
        let faults = match MixChoice::from_option_value(&event_target_value(&event)) {
            MixChoice::ScriptedOnly => None,
            MixChoice::Preset(index) => {
                Some(fault_keywords(&FAULT_MIXES[index], has_consensus_group))
            }
            // This entry is offered only while the scenario already has a custom mix.
            MixChoice::Custom => return,
        };
        player.apply_edit(&Edit::Nemesis(faults.as_deref()));
    };
    let description = move || {
        if !targets.get().simulates_nodes {
            return "This scenario has no simulated nodes to inject faults into.".to_owned();
        }
        current.get().description().to_owned()
    };
    let options = move || {
        let current = current.get();
        let has_consensus_group = targets.get().has_consensus_group;
        let option = |choice: MixChoice, name: &'static str, disabled: bool| {
            let value = choice.option_value();
            let selected = choice == current;
            view! { <option value=value prop:selected=selected disabled=disabled>{name}</option> }
        };
        let mut options = vec![option(
            MixChoice::ScriptedOnly,
            "Scripted faults only",
            /* disabled */ false,
        )];
        for (index, mix) in FAULT_MIXES.iter().enumerate() {
            let lacks_targets = mix.requires_consensus && !has_consensus_group;
            options.push(option(MixChoice::Preset(index), mix.name, lacks_targets));
        }
        if current == MixChoice::Custom {
            options.push(option(MixChoice::Custom, "Custom", /* disabled */ false));
        }
        options
    };
    view! {
        <div class="nemesis">
            <label class="sweep-count">
                "Fault mix"
                <select
                    class="field"
                    data-role="nemesis"
                    disabled=move || !targets.get().simulates_nodes
                    aria-describedby="nemesis-description"
                    on:change=on_change
                    on:keydown=|event| event.stop_propagation()
                >
                    {options}
                </select>
            </label>
            <p class="muted" id="nemesis-description" data-role="nemesis-description">{description}</p>
        </div>
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use shardlab::LABS;
    use wasm_bindgen_test::wasm_bindgen_test;

    #[wasm_bindgen_test]
    fn every_fault_mix_parses() {
        let text = "raft 3 nodes\nat 1s crash n1\nend 8s\n";
        for mix in &FAULT_MIXES {
            let mut session = Session::open(LABS, text);
            let has_consensus_group = true;
            session.rewrite(&Edit::Nemesis(Some(&fault_keywords(mix, has_consensus_group))));
            assert!(session.text().contains(mix.faults), "{}", session.text());
            // Warnings about keywords without effect are allowed.
            let is_valid = session.diagnostics().iter().all(|diagnostic| diagnostic.is_warning);
            assert!(is_valid, "{}", session.text());
            assert!(
                targets(&session)
                    == FaultTargets { simulates_nodes: true, has_consensus_group: true }
            );
        }
    }

    #[wasm_bindgen_test]
    fn static_placement_has_no_fault_targets() {
        let session = Session::open(LABS, "place a: ring, 4 nodes, 10 vnodes\nend 1s\n");
        assert!(!targets(&session).simulates_nodes);
    }
}
