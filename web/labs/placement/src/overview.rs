//! Describes a placement for the stage's picture, and words its figures.
//!
//! A lone placement reports its last change, which the user has just made. Compared placements
//! report the sum of all changes, because that is what theory predicts for each strategy.

use leptos::prelude::*;
use shardlab_lab_placement::view::view_model::{self, AnalysisView};
use shardlab_layout::key_map::overview::{Machine, Overview, Summary, Transfer, weight_note};
use shardlab_layout::key_map::{KeyMap, Scheme, rule};
use shardlab_layout::picture::model::{Note, Tone};
use shardlab_layout::unit;
use shardlab_ui::cluster::strategy_heading;
use shardlab_ui::player::Player;
use std::collections::BTreeMap;

use crate::placements;

pub(crate) fn watch(player: Player, cluster: usize) -> Memo<Overview> {
    let all = placements(player);
    Memo::new(move |_| {
        let all = all.read();
        let map = player.read(|session| view_model::key_map(session, cluster));
        let Some((placement, map)) = all.get(&cluster).zip(map) else { return Overview::default() };
        let is_lone = all.len() == 1;
        let loads = all.values().flat_map(|placement| &placement.nodes);
        Overview {
            headlines: if is_lone { results(placement) } else { titles(placement) },
            explanations: explanations(placement, &map),
            summary: summary(placement, is_lone),
            machines: machines(placement, &map),
            transfers: transfers(placement, &map),
            max_copies: loads.map(|node| node.keys.into()).max().unwrap_or(0),
            is_simulated: false,
            map,
        }
    })
}

/// The members, and the nodes that have just left.
fn machines(placement: &AnalysisView, map: &KeyMap) -> Vec<Machine> {
    let weights = BTreeMap::from_iter(placement.nodes.iter().map(|node| (node.node, node.weight)));
    let machines = map.nodes.iter().enumerate().filter_map(|(index, node)| {
        let is_new = placement.joined.contains(&node.name);
        let (weight, status) = match weights.get(&node.id) {
            Some(&weight) if is_new => (weight, Some(Note::new(Tone::Moved, "joined".to_owned()))),
            Some(&weight) => (weight, weight_note(weight)),
            None if placement.removed.contains(&node.name) => {
                (0, Some(Note::new(Tone::Moved, "left".to_owned())))
            }
            None => return None,
        };
        Some(Machine { index, weight, is_new, status })
    });
    machines.collect()
}

fn transfers(placement: &AnalysisView, map: &KeyMap) -> Vec<Transfer> {
    let indexes = BTreeMap::from_iter(map.nodes.iter().map(|node| &node.name).zip(0..));
    let transfers = placement.moves.iter().filter_map(|flow| {
        let ends = [*indexes.get(&flow.from)?, *indexes.get(&flow.to)?];
        Some(Transfer { ends, moved_copies: flow.keys.into(), is_flowing: false })
    });
    transfers.collect()
}

fn share(placement: &AnalysisView, keys: u64) -> String {
    unit::percent(keys as f64 / f64::from(placement.keys.max(1)))
}

/// The name and the strategy of a compared placement.
fn titles(placement: &AnalysisView) -> Vec<String> {
    let strategy = strategy_heading(placement.strategy);
    if placement.name.is_empty() || placement.name == placement.strategy {
        return vec![strategy];
    }
    vec![format!("{} · {strategy}", placement.name), placement.name.clone()]
}

/// The result of a lone placement's last change.
fn results(placement: &AnalysisView) -> Vec<String> {
    let keys = unit::quantity(placement.keys.into(), "keys");
    let Some(change) = &placement.change_label else {
        return vec![format!(
            "{keys} on {}",
            unit::quantity(placement.nodes.len() as u64, "machines")
        )];
    };
    let (moved, share) =
        (unit::with_commas(placement.moved.into()), share(placement, placement.moved.into()));
    vec![
        format!("{change}, and {moved} of {keys} move"),
        format!("{change}: {share} of the keys move"),
        change.clone(),
    ]
}

fn explanations(placement: &AnalysisView, map: &KeyMap) -> Vec<String> {
    let rule = format!("{} A line marks each machine's fair share.", rule(map));
    let changed = Vec::from_iter(placement.joined.iter().chain(&placement.removed));
    let ([name], false) = (&changed[..], map.scheme == Scheme::Modulo) else { return vec![rule] };
    let machines = (placement.nodes.len() + placement.removed.len()) as f64;
    let mut contrast =
        format!("In theory, modulo hashing moves {}.", unit::percent(1.0 - 1.0 / machines));
    let is_local = placement.moves.iter().all(|flow| flow.to == **name || flow.from == **name);
    if is_local && matches!(map.scheme, Scheme::Ring(_)) {
        contrast += &format!(" Here only the keys on {name}'s arcs move.");
    }
    vec![format!("{contrast} A line marks each machine's fair share."), contrast, rule]
}

fn summary(placement: &AnalysisView, is_lone: bool) -> Summary {
    let (figure, mut lines) = if placement.change_label.is_none() {
        (Note::new(Tone::Neutral, unit::count(placement.keys.into())), vec!["keys".to_owned()])
    } else {
        let moved = if is_lone { placement.moved.into() } else { placement.total_moved };
        // A comparison adds up all changes, while its bars show only the last one.
        let label = if moved == u64::from(placement.moved) { "moved" } else { "moved in total" };
        let mut lines = vec![label.to_owned()];
        if placement.expected_total_moved_ppm > 0 && moved == placement.total_moved {
            lines.push(format!(
                "in theory: {}",
                unit::percent(placement.expected_total_moved_ppm as f64 / 1e6)
            ));
        }
        (Note::new(Tone::Moved, share(placement, moved)), lines)
    };
    // Without keys there is no balance to rate.
    if placement.keys > 0 {
        lines.push(format!("fullest: {}× its share", placement.max_to_mean_load.format()));
    }
    if !is_lone {
        let fan_out = unit::significant(f64::from(placement.fan_out_thousandths) / 1e3);
        lines.push(format!("machines per scan: {fan_out}"));
        lines.push(format!("routing state: {}", unit::bytes(placement.routing_bytes as f64)));
    }
    Summary { figure, lines }
}
