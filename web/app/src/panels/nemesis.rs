//! The fault mix selector. Selecting a mix edits the scenario, so it can be undone and shared.

use leptos::prelude::*;
use serde::Serialize;

use shardlab_layout::mix::{MIXES, words};
use shardlab_ui::player::Player;
use shardlab_ui::player::fact::{Edit, Session};

/// Option value for a `nemesis` line that matches no preset.
const OWN: &str = "own";

/// The parts of a scenario into which faults can be injected.
#[derive(Clone, Copy, PartialEq, Eq, Serialize)]
struct FaultTargets {
    /// The scenario has simulated nodes.
    machines: bool,
    /// Some nodes form a consensus group.
    grouped: bool,
}

fn targets(session: &Session) -> FaultTargets {
    let stores = || session.scenario().stores();
    FaultTargets {
        machines: stores().any(|spec| spec.kind.lab().has_machines),
        grouped: stores().any(|spec| spec.kind.lab().votes),
    }
}

#[component]
pub fn Nemesis(player: Player) -> impl IntoView {
    let targets = player.watch_text(targets);
    let called = player.watch_text(Session::nemesis);
    let now = Memo::new(move |_| {
        let grouped = targets.get().grouped;
        match called.get() {
            None => String::new(),
            Some(called) => {
                let known = MIXES.iter().position(|mix| words(mix, grouped) == called);
                known.map_or_else(|| OWN.to_owned(), |at| at.to_string())
            }
        }
    });
    let choose = move |event: web_sys::Event| {
        let value = event_target_value(&event);
        let mix = value.parse::<usize>().ok().and_then(|at| MIXES.get(at));
        if value == OWN {
            return;
        }
        let words = mix.map(|mix| words(mix, targets.get_untracked().grouped));
        player.rewrite(&Edit::Nemesis(words.as_deref()));
    };
    let means = move || {
        if !targets.get().machines {
            return "Nothing runs here that could be troubled: this text has no machines."
                .to_owned();
        }
        let now = now.get();
        match now.parse::<usize>().ok().and_then(|at| MIXES.get(at)) {
            Some(mix) => mix.means.to_owned(),
            None if now == OWN => "The nemesis of the text is a mix of its own.".to_owned(),
            None => "A mix becomes a line of the text. The seed draws when and whom it hits; undo takes it back.".to_owned(),
        }
    };
    view! {
        <div class="nemesis">
            <label class="sweep-count">
                "Fault mix"
                <select
                    class="field"
                    data-role="nemesis"
                    disabled=move || !targets.get().machines
                    aria-describedby="nemesis-means"
                    on:change=choose
                    on:keydown=|event| event.stop_propagation()
                >
                    {move || {
                        let (now, grouped) = (now.get(), targets.get().grouped);
                        let option = |value: String, name: &'static str, refused: bool| {
                            let chosen = value == now;
                            view! { <option value=value prop:selected=chosen disabled=refused>{name}</option> }
                        };
                        let mixes = MIXES.iter().enumerate();
                        let mixes = mixes.map(|(at, mix)| option(at.to_string(), mix.name, mix.grouped && !grouped));
                        let own = (now == OWN).then(|| option(OWN.to_owned(), "As written", false));
                        let none = option(String::new(), "Only what is written", false);
                        std::iter::once(none).chain(mixes).chain(own).collect_view()
                    }}
                </select>
            </label>
            <p class="quiet" id="nemesis-means" data-role="nemesis-means">{means}</p>
        </div>
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use shardlab::LABS;

    #[test]
    fn every_mix_is_understood() {
        let text = "raft 3 nodes\nat 1s crash n1\nend 8s\n";
        for mix in &MIXES {
            let mut session = Session::open(LABS, text);
            session.rewrite(&Edit::Nemesis(Some(&words(mix, true))));
            assert!(session.text().contains(mix.words), "{}", session.text());
            // Warnings about keywords without effect are allowed.
            let understood = session.diagnostics().iter().all(|problem| problem.mild);
            assert!(understood, "{}", session.text());
            assert!(targets(&session) == FaultTargets { machines: true, grouped: true });
        }
    }

    #[test]
    fn paper_cannot_be_troubled() {
        let session = Session::open(LABS, "place a: ring, 4 nodes, 10 vnodes\nend 1s\n");
        assert!(!targets(&session).machines);
    }
}
