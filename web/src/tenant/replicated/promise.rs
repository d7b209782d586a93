//! What each way to read promises, beside what was seen of it: who has seen no stale read is not safe by that.

use shardlab_view::prelude::*;

use crate::player::Player;
use crate::player::fact::{MetricFact, Session};
use crate::views::chart::Tables;
use shardlab::labs::raft::read_mode::ReadMode;

/// What holds whatever happens, and whether that means no stale reads.
fn promise(way: ReadMode) -> (&'static str, bool) {
    match way {
        ReadMode::Log | ReadMode::Index | ReadMode::Follower => ("no stale read", true),
        ReadMode::Lease => ("no stale read while clocks drift less than the margin", true),
        ReadMode::Within(_) => ("no value older than the bound", false),
        ReadMode::Session => ("one's own writes are seen", false),
        ReadMode::Monotonic => ("never older than what one has seen", false),
        ReadMode::Local => ("nothing", false),
    }
}

/// The stores of a text with the ways in which they are read.
fn ways(session: &Session) -> Vec<(String, ReadMode)> {
    let stores = session.scenario().stores();
    let way = |spec: &shardlab::lab::ClusterSpec| {
        let own = spec.kind.get::<shardlab::labs::raft::Process>()?;
        Some((spec.name.to_string(), own.reading))
    };
    stores.filter_map(way).collect()
}

/// A row for each store.
#[component]
pub fn Promises(
    /// The run.
    player: Player,
) -> View {
    let ways = player.watch_text(ways);
    let whole = player.final_metrics();
    let row = |(name, way): &(String, ReadMode), whole: &[MetricFact]| {
        let (promised, fresh) = promise(*way);
        let note = match whole.iter().find(|it| it.is("wrong", name) && it.value != 0) {
            Some(stale) => &stale.shown,
            None if fresh => "0",
            None => "0, not guaranteed",
        };
        view! {
            <tr>
                <th scope="row">{way.word()}{(!name.is_empty() && name != way.word()).then(|| format!(" ({name})"))}</th>
                <td class="words">{promised}</td>
                <td>{note.to_owned()}</td>
            </tr>
        }
    };
    view! {
        <Tables title="Reads: guaranteed and observed"><table class="metrics" data-role="promises">
            <thead><tr><th scope="col">"Reads by"</th><th scope="col">"Guaranteed"</th><th scope="col">"Stale reads seen"</th></tr></thead>
            <tbody>{move || ways.with(|ways| whole.with(|whole| ways.iter().map(|it| row(it, whole)).collect_view()))}</tbody>
        </table></Tables>
    }
}
