//! Two columns that show why a committed entry survives an election: the nodes that store the
//! entry, and the nodes that elected the leader. Two majorities always share a row.

use shardlab_ui::replica_board::{Board, Tile};

use super::{Row, newest_leader, term_hue};

/// Adds the columns, unless there is no leader or its log lacks a visible entry at `index`.
pub(super) fn draw(board: &mut Board, rows: &[Row<'_>], index: u64) {
    let Some(leader) = newest_leader(rows) else { return };
    let Some(entry) = leader.details.entries.get(&index) else { return };
    let leader_name = leader.context.name(leader.replica.id);
    board.headings.push(Tile::new("strong majority", format!("Has entry {index}")));
    board.headings.push(Tile::new("strong majority", format!("Voted for {leader_name}")));
    for (card, row) in board.rows.iter_mut().zip(rows) {
        let has_entry = row.details.entries.get(&index).is_some_and(|own| own.term == entry.term);
        let has_voted = row.replica.term == leader.replica.term
            && row.replica.voted_for == Some(leader.replica.id);
        for (is_member, term) in [(has_entry, entry.term), (has_voted, leader.replica.term)] {
            card.cells.push(if is_member {
                Tile { hue: term_hue(term), ..Tile::new("majority member", "✓") }
                    .highlight(has_entry && has_voted)
            } else {
                Tile::new("majority absent", "")
            });
        }
    }
}
