//! Rendezvous hashing as a table of scores, with a row for each key and a column for each node.
//! The highest score of a row is filled, because its node owns the key.
//!
//! A score is the hash of a key together with a node's name. A joining node thus adds a column and
//! changes no other score, and the table shows that only the keys that it wins have to move.
//! For example, a key that scores 35 on n1 and 87 on n2 stays on n2 unless a new node beats 87.

use shardlab_placement_view::{KeyMap, PlacedKey};

use super::{Action, Mark, Scene, Subject, cards};
use crate::figure::centered;
use crate::picture::model::Tone;
use crate::point::Rect;
use crate::unit;

const MAX_NODES: usize = 6;
/// A score with more decimals would not fit into its cell.
const MAX_DECIMALS: u32 = 3;

/// Whether the table fits and explains every owner. Unequal weights change the winners, and
/// replicas add further owners.
pub(super) fn can_explain(map: &KeyMap) -> bool {
    let is_won_by_owner = |key: &PlacedKey| {
        let members = map.nodes.iter().filter(|node| node.is_member);
        let winner = members.max_by_key(|node| key.rendezvous_score(node));
        winner.map(|node| node.id) == key.primary()
    };
    map.strategy == "rendezvous"
        && map.has_named_keys()
        && map.replicas <= 1
        && map.nodes.len() <= MAX_NODES
        && map.keys.iter().all(is_won_by_owner)
}

pub(super) fn draw(scene: &mut Scene, subject: Subject<'_>, area: Rect) {
    let map = subject.map;
    let (columns, rows) = (map.nodes.len() + 1, map.keys.len() + 1);
    let width = area.width.min(180.0 * columns as f64);
    let height = area.height.min(62.0 * rows as f64);
    let table = centered(area.center().x, area.center().y, width, height);
    let cells = cards::grid(table, columns * rows, columns);
    for (index, frame) in cells[1..columns].iter().enumerate() {
        scene.marks.push(column_head(subject, index, *frame));
    }
    for (key, row) in map.keys.iter().zip(cells.chunks(columns).skip(1)) {
        let name_width = subject.chip_width().max(72.0).min(row[0].width);
        let name = Rect { x: row[0].x + row[0].width - name_width, width: name_width, ..row[0] };
        scene.marks.push(subject.key_chip(key, name));
        draw_row(scene, subject, key, &row[1..]);
    }
}

/// A node's name with its status or, if it has none, the number of its keys.
fn column_head(subject: Subject<'_>, index: usize, frame: Rect) -> Mark {
    let (node, status) = (&subject.map.nodes[index], cards::status(subject, index));
    let class = match status.tone {
        Tone::Fault => "column fault",
        Tone::Waiting => "column waiting",
        _ if !node.is_member => "column absent",
        _ => "column",
    };
    let keys = unit::quantity(node.copies, "keys");
    Mark {
        hue: Some(index),
        pictogram: (frame.width >= 130.0).then_some("server"),
        description: format!("{} {}: {keys}", node.name, status.text),
        note: if status.text.is_empty() { keys } else { status.text },
        is_highlighted: subject.is_node_highlighted(index),
        action: Some(Action::Select(node.full_name.clone())),
        ..Mark::new(format!("column {index}"), class, frame, &node.name)
    }
}

/// Scales a hash to the range from 0 to 100, and cuts it off after `decimals`.
fn format_score(hash: u64, decimals: u32) -> String {
    let steps_per_point = 10_u128.pow(decimals);
    let steps = (u128::from(hash) * 100 * steps_per_point) >> u64::BITS;
    let (whole, fraction) = (steps / steps_per_point, steps % steps_per_point);
    match decimals as usize {
        0 => whole.to_string(),
        width => format!("{whole}.{fraction:0width$}"),
    }
}

/// The fewest decimals with which the highest of `hashes` differs from the second highest.
fn decimals_for_winner(mut hashes: Vec<u64>) -> u32 {
    hashes.sort_unstable();
    let [.., second, first] = hashes[..] else { return 0 };
    let differs =
        |decimals: &u32| format_score(first, *decimals) != format_score(second, *decimals);
    (0..MAX_DECIMALS).find(differs).unwrap_or(MAX_DECIMALS)
}

/// Draws a key's scores as bars from 0 to 99. While another key is highlighted, losers are faint.
fn draw_row(scene: &mut Scene, subject: Subject<'_>, key: &PlacedKey, cells: &[Rect]) {
    let source = key.copies.iter().find_map(|copy| copy.source);
    let is_in_focus = if subject.is_highlighted("moved") {
        source.is_some()
    } else {
        subject.followed_key().is_none() || subject.is_key_highlighted(key)
    };
    let members = subject.map.nodes.iter().filter(|node| node.is_member);
    let decimals = decimals_for_winner(members.map(|node| key.rendezvous_score(node)).collect());
    let has_winners = !subject.is_highlighted("steps 0");
    for (index, (node, cell)) in subject.map.nodes.iter().zip(cells).enumerate() {
        let is_winner = has_winners && key.primary() == Some(node.id);
        let class = if is_winner {
            "score winner"
        } else if !node.is_member {
            "score absent"
        } else if is_in_focus {
            "score"
        } else {
            "score faint"
        };
        let hash = key.rendezvous_score(node);
        let bar = Rect { width: cell.width * hash as f64 / u64::MAX as f64, ..*cell };
        if node.is_member && !is_winner {
            let gauge = Mark::new(format!("bar {} {index}", key.name), "gauge", bar, "");
            scene.marks.push(Mark { hue: Some(index), ..gauge });
        }
        // A winner's number is printed on its solid bar, which must therefore be wide enough.
        let score = format_score(hash, decimals);
        let text_width = 12.0 * score.len() as f64 + 14.0;
        let frame = Rect { width: bar.width.max(text_width).min(cell.width), ..bar };
        let mut mark = Mark::new(format!("score {} {index}", key.name), class, frame, &score);
        mark.hue = Some(index);
        mark.is_highlighted = is_winner && source.is_some() && subject.is_highlighted("moved");
        scene.marks.push(mark);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_winner_never_ties_with_a_loser() {
        let [low, second, first] = [1_205, 8_725, 8_765].map(|share| u64::MAX / 10_000 * share);
        assert_eq!(decimals_for_winner(vec![first, low]), 0);
        assert_eq!(decimals_for_winner(vec![first, low, second]), 1);
        assert_eq!([format_score(first, 1), format_score(first, 0)], ["87.6", "87"]);
    }
}
