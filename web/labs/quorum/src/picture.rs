//! Keeps the picture of one cluster current during playback.
//!
//! Under traffic, nobody could read a new pair of requests several times a second, and finding them
//! means scanning the trace. A story is therefore held for about a second and a half, while the
//! machines' faults and load stay live.

use std::collections::BTreeMap;

use leptos::prelude::*;
use shardlab_lab_quorum::view::quorum_sets::quorum_sets;
use shardlab_layout::picture::model::{ClusterModel, Note, Tone};
use shardlab_ui::lab::StageContext;
use shardlab_ui::picture::{Picture, changing_elements, draw_thumbnail};
use shardlab_ui::player::playback::wall_clock_ms;
use shardlab_ui::player::session::Snapshot;
use shardlab_ui::player::speed::REAL_TIME_INDEX;
use shardlab_ui::player::{Player, SelectedItem};

use crate::scene::{Areas, lay_out};
use crate::story::Story;

/// The wall-clock time for which a story is held.
const HOLD_MS: f64 = 1_500.0;
/// A story is held more briefly after an edit, so that a change of R or W shows promptly.
const HOLD_AFTER_EDIT_MS: f64 = 300.0;

pub(crate) fn quorum_picture(context: StageContext, cluster: usize) -> AnyView {
    let StageContext { player, thumbnail, .. } = context;
    let frame = context.frame(cluster);
    let areas = Memo::new(move |_| Areas::new(frame.get(), thumbnail));
    let picture = Picture::new(player, cluster, Memo::new(|_| ClusterModel::default()));
    let story = watch_story(player, cluster);
    let captions = Memo::new(move |_| {
        player.coarse_revision.track();
        captions(&player.snapshot.read_untracked())
    });
    let scene = Memo::new(move |_| {
        lay_out(&story.get(), &picture.nodes().get(), &captions.get(), &areas.get())
    });
    if thumbnail {
        return view! { <g class="picture quorum-picture">{draw_thumbnail(scene)}</g> }.into_any();
    }
    let name = player.watch_text(move |session| {
        let clusters = &session.scenario().clusters;
        let compared = clusters.get(cluster).filter(|_| clusters.len() > 1);
        compared.map_or_default(|spec| spec.name.clone())
    });
    // The messages of other requests would cover the arrows, unless the user is following them.
    let allows_messages = Signal::derive(move || {
        let is_message =
            |item: &SelectedItem| matches!(item, SelectedItem::Message(_) | SelectedItem::Event(_));
        let is_slowed = !player.auto_speed.get() && player.speed_index.get() < REAL_TIME_INDEX;
        !story.read().sets.is_busy || is_slowed || player.selection.read().iter().any(is_message)
    });
    view! {
        <g class="picture quorum-picture" data-role="quorum-sets">
            <g class="quorum-rule" data-role="quorum-rule">
                {changing_elements(move || areas.get().heading(&story.get(), &name.get()))}
            </g>
            {picture.draw(scene, allows_messages)}
            <g data-role="quorum-outcome">
                {changing_elements(move || areas.get().outcome(&story.get()))}
            </g>
        </g>
    }
    .into_any()
}

/// The inputs from which a story was found, and the wall-clock time until which it is held.
#[derive(Default)]
struct Hold {
    text: String,
    key: String,
    until_ms: f64,
}

fn watch_story(player: Player, cluster: usize) -> Memo<Story> {
    let hold = StoredValue::new(Hold::default());
    Memo::new(move |shown: Option<&Story>| {
        player.coarse_revision.track();
        let (text, key, now_ms) = (player.text.get(), player.lookup_key.get(), wall_clock_ms());
        let is_edited = hold.with_value(|hold| hold.text != text || hold.key != key);
        let is_held = player.playing.get() && hold.with_value(|hold| now_ms < hold.until_ms);
        if let Some(shown) = shown.filter(|shown| shown.sets.is_busy && is_held && !is_edited) {
            return shown.clone();
        }
        let sets = player.read(|session| quorum_sets(session, cluster, &key)).unwrap_or_default();
        let story = Story::new(sets, !key.is_empty());
        let until_ms = now_ms + if is_edited { HOLD_AFTER_EDIT_MS } else { HOLD_MS };
        hold.set_value(Hold { text, key, until_ms });
        story
    })
}

/// The pending hints or the rebuild of each machine that has any. Siblings are left to the
/// inspector, because a healthy cluster has them too.
fn captions(snapshot: &Snapshot) -> BTreeMap<u32, Note> {
    let captions = snapshot.nodes.iter().filter_map(|node| {
        let badge = node.badges.iter().find(|badge| !badge.ends_with("siblings"))?;
        Some((node.id.0, Note::new(Tone::Waiting, badge.clone())))
    });
    captions.collect()
}
