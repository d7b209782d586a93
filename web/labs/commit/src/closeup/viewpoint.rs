//! Reduces the close-up to what one machine knows, while a lesson highlights `part "seen by n2"`.
//!
//! The diagram shows every machine, so a reader always knows more than a participant does. A
//! participant knows only its own steps and the messages that reach it. For example, a lost COMMIT
//! and a coordinator that never decided look different in the whole diagram, but alike from n2.

use shardlab_lab_commit::view::inspect::BankView;
use shardlab_lab_commit::view::sequence::{Delivery, RowKind, SequenceView};
use shardlab_ui::closeup::marks::highlights_part;
use shardlab_ui::player::Player;
use shardlab_ui::player::session::NodeId;
use shardlab_ui::views::display::short_name;

/// The short name of the shard whose view is highlighted, if any.
pub(super) fn observer(player: Player, bank: &BankView) -> Option<String> {
    let machines = bank.shards.iter().filter_map(|shard| shard.nodes.first());
    let mut names = machines.map(|machine| short_name(&machine.name));
    names.find(|name| highlights_part(player, &format!("seen by {name}"))).map(str::to_owned)
}

/// Removes the rows of which `observer` knows nothing.
pub(super) fn restrict(sequence: &mut SequenceView, observer: &str) {
    let lifeline =
        sequence.lifelines.iter().find(|lifeline| short_name(&lifeline.title) == observer);
    if let Some(node) = lifeline.map(|lifeline| lifeline.node) {
        sequence.rows.retain(|row| row.node == node || is_received_by(row.kind, node));
    }
}

fn is_received_by(kind: RowKind, node: NodeId) -> bool {
    matches!(kind, RowKind::Message { to, delivery: Delivery::Delivered, .. } if to == node)
}

#[cfg(test)]
mod tests {
    use shardlab_lab_commit::view::sequence::Tone;
    use wasm_bindgen_test::wasm_bindgen_test;

    use super::*;

    #[wasm_bindgen_test]
    fn node_knows_only_messages_that_have_reached_it() {
        let message = |delivery| RowKind::Message { to: NodeId(2), tone: Tone::Neutral, delivery };
        assert!(is_received_by(message(Delivery::Delivered), NodeId(2)));
        assert!(!is_received_by(message(Delivery::Delivered), NodeId(1)));
        assert!(!is_received_by(message(Delivery::InFlight), NodeId(2)));
        assert!(!is_received_by(message(Delivery::Lost), NodeId(2)));
    }
}
