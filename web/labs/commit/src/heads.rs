//! The machine cards and the client pill at the top of the lifelines. They show the state at the
//! playhead, and select their node. A Raft group has one lifeline, which its leader heads.

use shardlab_lab_commit::view::inspect::{BankNodeView, BankRole, BankView};
use shardlab_lab_commit::view::sequence::{Lifeline, SequenceView};
use shardlab_layout::picture::model::{Node, Note, Tone};
use shardlab_layout::picture::scene::NodeBox;
use shardlab_layout::picture::shape::inset;
use shardlab_layout::picture::{client_pill, machine_card};
use shardlab_layout::point::Rect;
use shardlab_ui::player::session::NodeId;

use crate::picture::lock_summary;
use crate::sequence::{Columns, MAX_NARROW_HEAD_WIDTH};

/// The lifelines that an idle bank shows at most.
const MAX_IDLE_LIFELINES: usize = 6;
/// Idle shards get no lifelines if that would make the columns narrower than this, in pixels.
const MIN_COLUMN_WIDTH: f64 = 100.0;
const MIN_WIDTH_FOR_TWO_CLAUSES: f64 = 140.0;
/// A longer name leaves no room for a fault on the same line.
const MAX_NAME_BESIDE_FAULT: usize = 6;

/// A diagram without events, which lets the user point at a machine before the first transfer.
pub(crate) fn idle_sequence(bank: &BankView, nodes: &[Node]) -> SequenceView {
    let servers = groups(bank).filter_map(|replicas| find(nodes, replicas.first()?));
    let client = nodes.iter().find(|node| node.is_client);
    let lifelines = client.into_iter().chain(servers).take(MAX_IDLE_LIFELINES);
    let lifelines = lifelines.map(|node| Lifeline { node: NodeId(node.id), title: node.title() });
    SequenceView { lifelines: lifelines.collect(), rows: Vec::new(), is_truncated: false }
}

/// A lifeline for each shard of the bank. A Raft group goes by its first replica.
pub(crate) fn shard_lifelines(bank: &BankView, nodes: &[Node]) -> Vec<Lifeline> {
    let machines = bank.shards.iter().filter_map(|shard| find(nodes, shard.nodes.first()?));
    machines.map(|node| Lifeline { node: NodeId(node.id), title: node.title() }).collect()
}

/// Adds the shards that take no part in the transfer, if all fit into `width`. Each machine then
/// keeps its column from one transfer to the next.
pub(crate) fn add_idle_shards(lifelines: &mut Vec<Lifeline>, shards: Vec<Lifeline>, width: f64) {
    let mut all = lifelines.clone();
    all.retain(|lifeline| shards.iter().all(|shard| shard.node != lifeline.node));
    all.extend(shards);
    if all.len() as f64 * MIN_COLUMN_WIDTH <= width {
        *lifelines = all;
    }
}

pub(crate) fn heads(
    bank: &BankView,
    nodes: &[Node],
    sequence: &SequenceView,
    width: f64,
) -> Vec<NodeBox> {
    let columns = Columns::new(sequence.lifelines.len(), width);
    let heads = sequence.lifelines.iter().enumerate().filter_map(|(column, lifeline)| {
        let node = nodes.iter().find(|node| node.ids().any(|id| id == lifeline.node.0))?;
        let frame = columns.head(column);
        if node.is_client {
            return Some(client_pill(node, inset(frame, 0.0, 3.0), &Note::default()));
        }
        server_card(bank, nodes, &node.name, frame)
    });
    heads.collect()
}

/// The replicas of each coordinator, oracle and shard.
pub(crate) fn groups(bank: &BankView) -> impl Iterator<Item = &Vec<BankNodeView>> {
    bank.control_groups.iter().chain(bank.shards.iter().map(|shard| &shard.nodes))
}

fn find<'n>(nodes: &'n [Node], replica: &BankNodeView) -> Option<&'n Node> {
    nodes.iter().find(|node| node.name == replica.name)
}

/// The card for the group of which the node `name` is a member.
fn server_card(bank: &BankView, nodes: &[Node], name: &str, mut frame: Rect) -> Option<NodeBox> {
    let replicas =
        groups(bank).find(|replicas| replicas.iter().any(|replica| replica.name == name))?;
    let leader = replicas.iter().find(|replica| replica.is_leader);
    let node = find(nodes, leader.or(replicas.first())?)?;
    let (mut tone, mut clauses) = (Tone::Neutral, Vec::new());
    if let Some(index) = bank.shards.iter().position(|shard| shard.nodes == *replicas) {
        clauses.push(format!("Shard {}", index + 1));
        // Ordinary locks last for milliseconds, and would only flicker here.
        let locks = lock_summary(&bank.shards[index].accounts);
        if locks.tone == Tone::Fault {
            tone = Tone::Waiting;
            if frame.width < MIN_WIDTH_FOR_TWO_CLAUSES {
                clauses.clear();
            }
            let accounts = bank.shards[index].accounts.iter();
            match Vec::from_iter(accounts.filter(|account| account.in_doubt))[..] {
                [only] if replicas.len() == 1 && frame.width >= MIN_WIDTH_FOR_TWO_CLAUSES => {
                    clauses = vec![format!("Account {} locked", only.number)];
                }
                _ => clauses.push("in doubt".to_owned()),
            }
        }
    }
    if replicas.len() > 1 {
        clauses.push(if leader.is_some() { "★ leader" } else { "no leader" }.to_owned());
    } else if clauses.is_empty()
        && bank.role_of(name) == Some(BankRole::Coordinator)
        && !node.is_down
    {
        // In Percolator, the primary row decides, and in a parallel commit the stored intents do.
        let keeps_log = !matches!(bank.protocol, "percolator" | "parallel");
        clauses.push(if keeps_log { "decides" } else { "has no log" }.to_owned());
    }
    if node.fault().is_some() && node.title().len() > MAX_NAME_BESIDE_FAULT {
        // The fault takes the line of the caption.
        clauses.clear();
        frame = inset(frame, (frame.width - MAX_NARROW_HEAD_WIDTH).max(0.0) / 2.0, 0.0);
    }
    let node = Node { load: None, ..node.clone() };
    Some(machine_card(&node, frame, &Note::new(tone, clauses.join(", "))))
}

#[cfg(test)]
mod tests {
    use super::*;
    use wasm_bindgen_test::wasm_bindgen_test;

    #[wasm_bindgen_test]
    fn shards_keep_their_columns_if_all_fit() {
        let lifeline = |id| Lifeline { node: NodeId(id), title: String::new() };
        let shards = [1, 2, 3].map(lifeline);
        let mut shown = [9, 1, 3].map(lifeline).to_vec();
        add_idle_shards(&mut shown, shards.to_vec(), 350.0);
        assert_eq!(shown, [9, 1, 3].map(lifeline));
        add_idle_shards(&mut shown, shards.to_vec(), 700.0);
        assert_eq!(shown, [9, 1, 2, 3].map(lifeline));
    }
}
