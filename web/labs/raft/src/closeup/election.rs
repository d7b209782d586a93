//! The columns that replace the log while an election is the subject: each node's term, its vote
//! and its election timer. Terms and votes appear with the first election.
//!
//! An election is a race followed by a count, so both are drawn to be compared at a glance. The
//! timers are bars on one scale, and a candidate has a *seat* for each voter, which fills when that
//! vote arrives.

use shardlab_lab_raft::view::view_model::ReplicaView;
use shardlab_layout::unit;
use shardlab_ui::replica_board::{Bar, Board, Card, Tile};

use super::{Row, term_hue};
use crate::appearance::{ReplicaState, vote_tally};

/// Replaces the rows and columns of `board`.
pub(super) fn draw(board: &mut Board, rows: &[Row<'_>], group: &[ReplicaView]) {
    let has_terms = group.iter().any(|replica| replica.term > 0);
    let hides = |part: &str| rows.iter().any(|row| row.context.hides(part));
    let has_votes = has_terms && !hides("votes");
    let has_timers =
        (has_terms && !hides("timers")) || rows.iter().any(|row| row.has_part("timer"));
    let timers = group.iter().filter_map(|replica| replica.election_timer);
    let longest_timeout = timers.map(|span| span.end.0.saturating_sub(span.start.0)).max();
    let card = |row: &Row<'_>| {
        let mut card = Card { notes: Vec::from_iter(row.role()), ..row.card(group) };
        card.timer = card.timer.filter(|_| has_timers);
        if let Some(timer) = &mut card.timer {
            // The timer's cell already states the remaining time.
            timer.is_highlighted = false;
        }
        card.cells.extend(has_terms.then(|| term_cell(*row)));
        card.cells.extend(has_votes.then(|| vote_cell(*row, group)));
        card.cells.extend(has_timers.then(|| timer_cell(*row, longest_timeout.unwrap_or(0))));
        card
    };
    board.rows = rows.iter().map(card).collect();
    board.corner.clear();
    board.headings.clear();
    board.headings.extend(has_terms.then(|| Tile::new("election", "Term")));
    board.headings.extend(has_votes.then(|| Tile::new("election", "Vote")));
    board.headings.extend(has_timers.then(|| Tile::new("election timer", "Election timer")));
    board.footer.retain(|tile| !tile.look.starts_with("legend") || tile.look == "legend dot");
}

fn term_cell(row: Row<'_>) -> Tile {
    let term = row.replica.term;
    Tile { hue: term_hue(term), ..Tile::new("election value", format!("term {term}")) }
        .highlight(row.has_part("term"))
}

/// A candidate's or leader's tally, or the vote that a follower has cast.
fn vote_cell(row: Row<'_>, group: &[ReplicaView]) -> Tile {
    let Row { context, replica, .. } = row;
    let tile = match (row.state, replica.voted_for) {
        (ReplicaState::Candidate, _) => {
            let has_voted = |voter: &ReplicaView| {
                let mut responses = replica.vote_responses.iter();
                voter.id == replica.id
                    || responses.any(|vote| vote.voter == voter.id && vote.is_granted)
            };
            seats(row, group, has_voted).caption(format!("{} votes", vote_tally(replica)))
        }
        (ReplicaState::Leader, _) => match row.winning_tally() {
            Some(tally) => seats(row, group, |voter| row.has_vote_of(voter.id)).caption(tally),
            None => Tile::new("election ballot", "elected"),
        },
        (_, Some(candidate)) => {
            Tile::new("election ballot", format!("for {}", context.name(candidate)))
        }
        (_, None) => Tile::new("election absent", ""),
    };
    tile.highlight(row.has_part("votes"))
}

/// One seat for each voter of the candidate in `row`.
fn seats(row: Row<'_>, group: &[ReplicaView], has_voted: impl Fn(&ReplicaView) -> bool) -> Tile {
    let voters = group.iter().filter(|voter| row.replica.voters.contains(&voter.id));
    let seats = voters.map(|voter| {
        let look = if has_voted(voter) { "seat filled" } else { "seat" };
        Tile { hue: term_hue(row.replica.term), ..Tile::new(look, row.context.name(voter.id)) }
    });
    Tile { parts: seats.collect(), ..Tile::new("election seats", "") }
}

/// All bars share one scale, so the shortest bar belongs to the next candidate.
fn timer_cell(row: Row<'_>, longest_timeout: u64) -> Tile {
    let Some(timer) = row.timer() else { return Tile::new("election timer absent", "") };
    let remaining = timer.micros.end.saturating_sub(row.context.snapshot.now.0);
    let percent = 100.0 * remaining as f64 / longest_timeout.max(1) as f64;
    let text = format!("{} left", unit::time(remaining.next_multiple_of(1_000) as f64));
    Tile {
        hue: term_hue(row.replica.term),
        bars: vec![Bar { look: "timer", text: String::new(), percent: 0.0..percent.min(100.0) }],
        ..Tile::new("election timer", text)
    }
    .highlight(timer.is_highlighted)
}
