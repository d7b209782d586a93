//! The columns that may follow the log: each replica's data, voters, session table and age.
//!
//! Every cell shows one replica's own view, because the lessons are about the moments at which those
//! views differ. For example, during a membership change, n1 may list three voters while n3 already
//! lists five, and each counts a majority of its own list.

use shardlab_layout::unit;
use shardlab_ui::player::session::{NodeId, PowerState};
use shardlab_ui::replica_board::{Bar, Tile};

use super::Row;
use crate::appearance::ReplicaState;

/// The position of the staleness limit on the bar of an age, as a percentage.
const LIMIT_PERCENT: f64 = 60.0;

/// A column that appears only if the group gives it something to show.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Column {
    /// The keys and values that result from the entries that the replica has applied.
    Data,
    /// The members that vote, according to the latest membership entry in the replica's log.
    Voters,
    /// The latest applied request of each client.
    Sessions,
    /// The time since the replica was known to be up to date, which bounded staleness limits.
    Age { limit_micros: u64 },
}

impl Column {
    pub(super) fn heading(self) -> Tile {
        match self {
            Self::Data => Tile::new("state", "Data"),
            Self::Voters => Tile::new("voters", "Voters, by its own log"),
            Self::Sessions => Tile::new("state", "Session table"),
            Self::Age { limit_micros } => {
                Tile::new("timer", format!("Age (limit {})", unit::time(limit_micros as f64)))
            }
        }
    }

    pub(super) fn cell(self, row: Row<'_>) -> Tile {
        match self {
            Self::Data => applied_state(row),
            Self::Voters => voters(row),
            Self::Sessions => session_table(row),
            Self::Age { limit_micros } => age(row, limit_micros),
        }
    }
}

/// The state of a single key takes the color of its value, if values have colors.
fn applied_state(row: Row<'_>) -> Tile {
    let state = &row.details.state;
    let lines = Vec::from_iter(state.iter().map(|(key, value)| format!("{key} = {value}")));
    let unlisted_keys = row.replica.key_count.saturating_sub(lines.len() as u64);
    let caption = match unlisted_keys {
        _ if row.state == ReplicaState::Crashed => "down".to_owned(),
        0 if lines.is_empty() => "empty".to_owned(),
        0 => String::new(),
        hidden => format!("+ {hidden} more"),
    };
    let only_value = state.values().next().filter(|_| state.len() == 1);
    let hue = only_value.and_then(|value| row.value_hue(value));
    let look = if hue.is_some() { "state colored" } else { "state" };
    let is_highlighted =
        row.has_part("state") || row.context.keys().any(|key| state.contains_key(key));
    Tile { hue, ..Tile::new(look, lines.join("\n")) }.caption(caption).highlight(is_highlighted)
}

/// One list of voters or, during joint consensus, the old and the new one. A decision then needs a
/// majority of each, so the two are counted separately.
fn voters(row: Row<'_>) -> Tile {
    let (old, new) = (&row.replica.outgoing_voters, &row.replica.voters);
    let parts = if row.state == ReplicaState::Crashed || new.is_empty() {
        Vec::new()
    } else if old.is_empty() {
        vec![voter_list(row, "", new)]
    } else {
        vec![voter_list(row, "old", old), voter_list(row, "new", new)]
    };
    let is_highlighted = row.has_part("voters") && !parts.is_empty();
    Tile { parts, ..Tile::new("voters", "") }.highlight(is_highlighted)
}

/// Marks and counts the voters that are up and on this replica's side of every partition. Lossy
/// links are not considered, so the caption does not claim that these voters can be reached.
fn voter_list(row: Row<'_>, title: &str, voters: &[NodeId]) -> Tile {
    let context = row.context;
    let is_available = |voter: NodeId| {
        context.node(voter).is_some_and(|node| node.power == PowerState::Up)
            && context.are_connected([row.replica.id, voter])
    };
    let chip = |voter: &NodeId| {
        let look = if is_available(*voter) { "voter" } else { "voter unreachable" };
        Tile::new(look, context.name(*voter))
    };
    let list = Tile { parts: voters.iter().map(chip).collect(), ..Tile::new("list", title) };
    // The tally would give away a prediction, so a lesson may keep it for the highlighted lists.
    if context.hides("tallies") && !row.has_part("voters") {
        return list;
    }
    let available = voters.iter().filter(|voter| is_available(**voter)).count();
    let is_split = voters.iter().any(|voter| !context.are_connected([row.replica.id, *voter]));
    let condition = if is_split { "on this side" } else { "up" };
    let majority = voters.len() / 2 + 1;
    list.caption(format!("{available} {condition}, {majority}\u{a0}needed"))
}

/// The latest applied request of each client, by which the replica recognizes a retry.
fn session_table(row: Row<'_>) -> Tile {
    let lines = row.details.session_table.iter().map(|(client, number)| {
        format!("{}\u{a0}#{number}: done", row.context.display_name(*client))
    });
    let lines = Vec::from_iter(lines);
    let caption = match row.state {
        ReplicaState::Crashed => "down",
        _ if lines.is_empty() => "empty",
        _ => "",
    };
    Tile::new("state", lines.join("\n")).caption(caption).highlight(row.has_part("sessions"))
}

/// A bar that grows towards the limit while the replica hears nothing from the leader.
fn age(row: Row<'_>, limit_micros: u64) -> Tile {
    let Some(micros) = row.details.age_micros else { return Tile::new("timer absent", "") };
    let percent = LIMIT_PERCENT * micros as f64 / limit_micros.max(1) as f64;
    let hue = if micros <= limit_micros { "var(--good)" } else { "var(--fault)" };
    let bar = |look, percent| Bar { look, text: String::new(), percent };
    Tile {
        hue: Some(hue.to_owned()),
        bars: vec![
            bar("timer", 0.0..percent.min(100.0)),
            bar("limit", LIMIT_PERCENT..LIMIT_PERCENT),
        ],
        ..Tile::new("timer", format!("{} old", unit::time(micros.next_multiple_of(1_000) as f64)))
    }
    .highlight(row.has_part("age"))
}
