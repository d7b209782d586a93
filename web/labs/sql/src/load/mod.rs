//! The load picture: how much work reaches each machine, and what the clients get back.
//!
//! Under a workload, single rows and messages pass too quickly to follow. This picture therefore
//! draws rates: the machines show the last moments before the playhead, and the charts show the run
//! so far. For example, a hot shard appears as one wide stream with a growing queue, while the
//! latency curve climbs and the other machines stay idle.
//!
//! `machines` draws the cluster, `contents` what its machines hold, and `charts` its history.
//! `messages` draws single requests, for a scenario that hides the rates.
//! `docs/course/load.md` describes the picture for authors.

mod charts;
mod contents;
mod machines;
mod messages;

use leptos::prelude::*;
use shardlab_lab_sql::view::inspect::load::{Conversation, load_charts, load_view};
use shardlab_lab_sql::view::view_model;
use shardlab_ui::closeup::{is_hidden, publish_message_labels};
use shardlab_ui::player::Player;
use shardlab_ui::player::session::Session;
use std::collections::BTreeMap;

pub(crate) fn picture(player: Player, cluster: usize) -> AnyView {
    let load = player.watch_sampled(move |session| {
        // The streams take their scale from the whole run, which may still be being simulated.
        player.run_revision.track();
        load_view(session, cluster).unwrap_or_default()
    });
    let history = player.watch_sampled(move |session| {
        // The start of the time axis is known only once the simulation has passed it.
        player.run_revision.track();
        load_charts(session, cluster)
    });
    let unanswered = player.watch_sampled(move |session| unanswered_requests(session, cluster));
    let key_ranges = player.watch_sampled(move |session| key_ranges(session, cluster));
    let hides_rates = player.watch_text(|session| is_hidden(session.text(), "rates"));
    let conversation = Memo::new(move |_| {
        hides_rates.get().then(|| {
            player.track_sampled();
            player.read(|session| Conversation::recent(session, cluster))
        })
    });
    publish_message_labels(cluster, move || conversation.get().unwrap_or_default().labels());
    let draw_messages = move || conversation.get().map(|recent| messages::draw(player, &recent));
    let latency_goal = player.watch_whole_run(latency_goal);
    let draw_charts = move || {
        let goal = latency_goal.get();
        Vec::from_iter(history.get().iter().map(|chart| charts::draw(player, chart, goal)))
    };
    view! {
        <div class="load-picture" data-role="load">
            <div class="load-cluster hued" class:load-sequence=move || hides_rates.get()>
                {move || machines::draw(player, &load.get(), unanswered.get(), &key_ranges.get())}
                {draw_messages}
            </div>
            <div class="load-charts" hidden=move || history.with(Vec::is_empty)>{draw_charts}</div>
        </div>
    }
    .into_any()
}

/// The keys of each machine that holds a single shard, such as `7 ≤ id < 13`, by the machine's name.
/// Ranges of hashes are omitted, because they do not tell a reader which rows a machine has.
fn key_ranges(session: &Session, cluster: usize) -> BTreeMap<String, String> {
    let mut ranges = BTreeMap::new();
    let Some(view) = view_model::cluster(session, cluster) else { return ranges };
    // A part may create a table of its own, such as a consumer's cursor, which a reader never sees.
    let mut ranged = view.tables.iter().filter(|table| table.has_key_ranges).peekable();
    if ranged.peek().is_none() || !ranged.all(|table| session.text().contains(table.name.as_str()))
    {
        return ranges;
    }
    for group in &view.groups {
        let [shard] = group.shards[..] else { continue };
        let Some(shard) = view.shards.get(shard) else { continue };
        let text = shard.key_ranges.join(" or ");
        if !text.is_empty() {
            ranges.extend(group.replicas.iter().map(|node| (node.name.clone(), text.clone())));
        }
    }
    ranges
}

/// The bound in microseconds of an expectation such as `p99 < 150ms`. An expectation about one
/// template is ignored, because the chart covers all requests.
fn latency_goal(session: &Session) -> Option<f64> {
    let range = session.expected_duration_range("p99", None)?;
    range.high.is_finite().then_some(range.high)
}

/// The requests that the clients have queued or sent, and that still lack an answer.
fn unanswered_requests(session: &Session, cluster: usize) -> Option<u64> {
    let name = session.scenario().cluster_names().nth(cluster)?;
    let count = session.metric("unfinished-requests", Some(name))?;
    Some(count.millionths.unsigned_abs() / 1_000_000)
}
