//! The inspector for a placement node: its keys, recent movement and actions.

use leptos::prelude::*;
use web_sys::Event;

use super::full_name;
use super::surveys;
use shardlab_lab_placement::view_model::HoldingFact;
use shardlab_layout::unit;
use shardlab_ui::player::Player;
use shardlab_ui::views::action::{Actions, action};
use shardlab_ui::views::row::Rows;

/// Returns (placement name, node, keys gained, keys lost).
fn find(player: Player, full: &str) -> Option<(String, HoldingFact, u64, u64)> {
    surveys(player).with(|all| {
        all.iter().find_map(|(_, fact)| {
            let node = fact.nodes.iter().find(|node| full_name(fact, &node.name) == full)?;
            let sum = |at: fn(&(String, String, u32)) -> &String| {
                let pairs = fact.pairs.iter().filter(|pair| *at(pair) == node.name);
                pairs.map(|pair| u64::from(pair.2)).sum()
            };
            Some((fact.name.clone(), node.clone(), sum(|pair| &pair.1), sum(|pair| &pair.0)))
        })
    })
}

/// Whether the name belongs to a placement, even if the node is currently absent.
#[must_use]
pub fn is_on_paper(player: Player, full: &str) -> bool {
    let survey = full.split_once('.').map_or("", |(survey, _)| survey);
    surveys(player).with_untracked(|all| all.iter().any(|(_, fact)| fact.name == survey))
}

#[component]
pub fn HoldingPanel(
    player: Player,
    /// The qualified node name.
    name: String,
) -> impl IntoView {
    let (wanted, heading) = (name.clone(), name.clone());
    let fact = Memo::new(move |_| find(player, &wanted));
    let several = Memo::new(move |_| surveys(player).with(|all| all.len() > 1));
    let rows = Memo::new(move |_| {
        let Some((_, node, came, went)) = fact.get() else { return Vec::new() };
        let mut rows = vec![
            ("Keys".to_owned(), unit::grouped(u64::from(node.keys))),
            ("Share of all places".to_owned(), unit::percent(f64::from(node.share) / 1e6)),
            ("Weight".to_owned(), unit::digits(f64::from(node.weight) / 100.0)),
        ];
        if came + went > 0 {
            rows.push((
                "The last change brought".to_owned(),
                format!("{} keys", unit::grouped(came)),
            ));
            rows.push(("The last change took".to_owned(), format!("{} keys", unit::grouped(went))));
        }
        rows
    });
    let actions = Memo::new(move |_| {
        let Some((survey, node, ..)) = fact.get() else { return Vec::new() };
        let mut list = vec![action("Remove", "leave", format!("leave {}", node.name))];
        if several.get() && !survey.is_empty() {
            let words = format!("Remove from {survey} only");
            list.push(action(&words, "leave", format!("leave {survey}.{}", node.name)));
        }
        list
    });
    let weight = move || {
        unit::digits(fact.get().map_or(1.0, |(_, node, ..)| f64::from(node.weight) / 100.0))
    };
    let set_weight = move |event: Event| {
        if let Some((_, node, ..)) = fact.get_untracked() {
            player.act(&format!("weight {} {}", node.name, event_target_value(&event)));
        }
    };
    view! {
        <article class="panel-part" data-role="holding-panel" data-node=name>
            <header class="panel-part-head">
                <h3>{heading}</h3>
                <span class="state rest">{move || if fact.with(Option::is_some) { "placement analysis" } else { "not here at this moment" }}</span>
            </header>
            <Actions player=player actions=actions />
            <Show when=move || fact.with(Option::is_some)>
                <label class="bench-points">
                    "Weight"
                    <input type="range" data-role="weight" min="0.25" max="4" step="0.25" prop:value=weight on:change=set_weight />
                </label>
            </Show>
            <Rows rows=rows />
        </article>
    }
}
