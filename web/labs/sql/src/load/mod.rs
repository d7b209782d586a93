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
use shardlab_lab_sql::inspect::load::{Conversation, load_charts, load_view};
use shardlab_ui::closeup::{is_hidden, publish_message_labels};
use shardlab_ui::player::Player;
use shardlab_ui::player::session::Session;

pub(crate) fn picture(player: Player, cluster: usize) -> AnyView {
    let load = player.watch_sampled(move |session| load_view(session, cluster).unwrap_or_default());
    let history = player.watch_sampled(move |session| {
        // The start of the time axis is known only once the simulation has passed it.
        player.run_revision.track();
        load_charts(session, cluster)
    });
    let unanswered = player.watch_sampled(move |session| unanswered_requests(session, cluster));
    let hides_rates = player.watch_text(|session| is_hidden(session.text(), "rates"));
    let conversation = Memo::new(move |_| {
        hides_rates.get().then(|| {
            player.track_sampled();
            player.read(|session| Conversation::recent(session, cluster))
        })
    });
    publish_message_labels(cluster, move || conversation.get().unwrap_or_default().labels());
    let draw_messages = move || conversation.get().map(|recent| messages::draw(player, &recent));
    let draw_charts =
        move || history.get().iter().map(|chart| charts::draw(player, chart)).collect::<Vec<_>>();
    view! {
        <div class="load-picture" data-role="load">
            <div class="load-cluster hued" class:load-sequence=move || hides_rates.get()>
                {move || machines::draw(player, &load.get(), unanswered.get())}
                {draw_messages}
            </div>
            <div class="load-charts" hidden=move || history.with(Vec::is_empty)>{draw_charts}</div>
        </div>
    }
    .into_any()
}

/// The requests that the clients have queued or sent, and that still lack an answer.
fn unanswered_requests(session: &Session, cluster: usize) -> Option<u64> {
    let name = session.scenario().cluster_names().nth(cluster)?;
    let count = session.metric("unfinished-requests", Some(name))?;
    Some(count.millionths.unsigned_abs() / 1_000_000)
}
