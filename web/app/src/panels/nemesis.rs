//! Selects a fault mix: a preset for the nemesis, which injects random faults. The selection edits
//! the scenario, so it can be undone and shared.

use leptos::prelude::*;
use serde::Serialize;

use shardlab_layout::fault_mix::{FAULT_MIXES, fault_keywords};
use shardlab_ui::player::Player;
use shardlab_ui::player::session::{Edit, Session};

/// Option value for a `nemesis` line that matches no preset.
const CUSTOM_MIX: &str = "own";

/// The kinds of fault target that a scenario offers.
#[derive(Clone, Copy, PartialEq, Eq, Serialize)]
struct FaultTargets {
    /// The scenario simulates running nodes, instead of only computing where keys would be placed.
    simulates_nodes: bool,
    /// Some nodes form a consensus group.
    has_consensus_group: bool,
}

fn targets(session: &Session) -> FaultTargets {
    let stores = || session.scenario().key_holding_clusters();
    FaultTargets {
        simulates_nodes: stores().any(|spec| spec.lab_spec.lab().simulates_nodes()),
        has_consensus_group: stores()
            .any(|spec| spec.lab_spec.lab().key_value().is_consensus_group),
    }
}

#[component]
pub fn Nemesis(player: Player) -> impl IntoView {
    let targets = player.watch_text(targets);
    let configured_faults = player.watch_text(Session::nemesis_faults);
    // An option's value is an index into `FAULT_MIXES`, `CUSTOM_MIX`, or empty for no nemesis.
    let selected_value = Memo::new(move |_| {
        let has_consensus_group = targets.get().has_consensus_group;
        match configured_faults.get() {
            None => String::new(),
            Some(configured) => {
                // A preset has additional fault keywords if there is a consensus group.
                let preset = FAULT_MIXES
                    .iter()
                    .position(|mix| fault_keywords(mix, has_consensus_group) == configured);
                preset.map_or_else(|| CUSTOM_MIX.to_owned(), |index| index.to_string())
            }
        }
    });
    let on_change = move |event: web_sys::Event| {
        let value = event_target_value(&event);
        let mix = value.parse::<usize>().ok().and_then(|index| FAULT_MIXES.get(index));
        if value == CUSTOM_MIX {
            return;
        }
        let faults =
            mix.map(|mix| fault_keywords(mix, targets.get_untracked().has_consensus_group));
        player.apply_edit(&Edit::Nemesis(faults.as_deref()));
    };
    let description = move || {
        if !targets.get().simulates_nodes {
            return "This scenario has no simulated nodes to inject faults into.".to_owned();
        }
        let current = selected_value.get();
        match current.parse::<usize>().ok().and_then(|index| FAULT_MIXES.get(index)) {
            Some(mix) => mix.description.to_owned(),
            None if current == CUSTOM_MIX => "The scenario defines a custom fault mix.".to_owned(),
            None => "Selecting a mix adds a nemesis statement, which you can undo. The seed \
             determines the time and target of each fault."
                .to_owned(),
        }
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
                    {move || {
                        let (current, has_consensus_group) = (selected_value.get(), targets.get().has_consensus_group);
                        let option = |value: String, name: &'static str, disabled: bool| {
                            let selected = value == current;
                            view! { <option value=value prop:selected=selected disabled=disabled>{name}</option> }
                        };
                        let mixes = FAULT_MIXES.iter().enumerate();
                        let mixes = mixes.map(|(index, mix)| option(index.to_string(), mix.name, mix.requires_consensus && !has_consensus_group));
                        let custom = (current == CUSTOM_MIX).then(|| option(CUSTOM_MIX.to_owned(), "Custom", /* disabled */ false));
                        let none = option(String::new(), "Scripted faults only", /* disabled */ false);
                        std::iter::once(none).chain(mixes).chain(custom).collect_view()
                    }}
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

    #[test]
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

    #[test]
    fn static_placement_has_no_fault_targets() {
        let session = Session::open(LABS, "place a: ring, 4 nodes, 10 vnodes\nend 1s\n");
        assert!(!targets(&session).simulates_nodes);
    }
}
