//! The machine card and the client pill of the cluster picture, for labs that draw a mechanism of
//! their own. A machine then looks and behaves the same in every lab.
//!
//! A lab that lays out SVG calls `machine_card` or `client_pill` and draws the results with
//! `node_boxes`. A lab that lays out HTML uses [`NodeCard`], which does that for a single node.

use leptos::html;
use leptos::prelude::*;
use shardlab_layout::picture::model::{Node, Note};
use shardlab_layout::picture::shape::inset;
use shardlab_layout::picture::{client_pill, machine_card};
use shardlab_layout::point::{Rect, Size};

use super::{faults, node_boxes};
use crate::player::Player;
use crate::subscriptions::unsubscribe_on_cleanup;
use crate::widgets::measure::use_element_size;

/// The machines and clients of a cluster, with their faults and load at the playhead.
#[must_use]
pub fn watch_nodes(player: Player, cluster: usize) -> Memo<Vec<Node>> {
    Memo::new(move |_| {
        player.text.track();
        // The load changes with every event, which is too often to lay out or to read.
        player.coarse_revision.track();
        let snapshot = player.snapshot.read_untracked();
        player.read(|session| faults::cluster_nodes(session, &snapshot, cluster))
    })
}

/// A machine's card or a client's pill. It fills a `.node-card` element, which the lab may resize.
#[component]
pub fn NodeCard(
    player: Player,
    /// The result of `watch_nodes`.
    nodes: Memo<Vec<Node>>,
    /// The node's full name.
    name: String,
    /// The line below the name, such as `★ leader`.
    #[prop(into)]
    caption: Signal<Note>,
) -> impl IntoView {
    let container = NodeRef::<html::Div>::new();
    let size = use_element_size(container);
    let node_box = Memo::new(move |_| {
        unsubscribe_on_cleanup();
        let mut node = nodes.read().iter().find(|node| node.name == name)?.clone();
        // The card is too low for a CPU bar.
        node.load = None;
        let Size { width, height } = size.get();
        let frame = inset(Rect { x: 0.0, y: 0.0, width, height }, 1.0, 1.0);
        let draw = if node.is_client { client_pill } else { machine_card };
        Some(draw(&node, frame, &caption.get()))
    });
    view! {
        <div class="picture node-card" node_ref=container>
            <svg role="group">{node_boxes(player, move || node_box.get().into_iter().collect())}</svg>
        </div>
    }
    .into_any()
}
