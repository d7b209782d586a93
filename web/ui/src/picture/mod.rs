//! The cluster picture of the SQL, shards and commit labs.
//!
//! A lab supplies groups, shards and transfers as a `ClusterModel`, a few times a second. Nodes,
//! faults and messages come from the player's snapshot. [`shardlab_layout::picture`] turns these
//! into a `Scene` and defines the picture's terms. The submodules here render the scene's shapes,
//! the traffic between them, and the controls below.

pub mod controls;
mod faults;
mod shapes;
mod traffic;

use leptos::html;
use leptos::prelude::*;
use shardlab_layout::picture::model::{ClusterModel, Node};
use shardlab_layout::picture::scene::Scene;
use shardlab_layout::point::Size;

use crate::player::session::{InFlightMessageView, MessageClass};
use crate::player::{Player, SelectedItem};
use crate::widgets::measure::use_element_size;
pub use controls::{MoveShard, menu_options};

/// A narrower container scales the picture down.
const MIN_WIDTH: f64 = 256.0;
const THUMBNAIL_HEIGHT: f64 = 260.0;

/// The state that a picture shares with the lab's own controls.
#[derive(Clone, Copy)]
pub struct Picture {
    player: Player,
    model: Memo<ClusterModel>,
    nodes: Memo<Vec<Node>>,
    /// The shard that the user last picked, which may no longer exist.
    chosen_shard: RwSignal<Option<String>>,
    /// `None` also if seeking or undoing has removed the chosen shard.
    pub selected_shard: Memo<Option<String>>,
    /// The selected node, if it belongs to this cluster.
    pub selected_node: Memo<Option<String>>,
}

impl Picture {
    #[must_use]
    pub fn new(player: Player, cluster: usize, model: Memo<ClusterModel>) -> Self {
        let nodes = Memo::new(move |_| {
            player.text.track();
            let snapshot = player.snapshot.read();
            player.read(|session| faults::nodes(session, &snapshot, cluster))
        });
        let chosen_shard = RwSignal::new(None::<String>);
        let selected_shard = Memo::new(move |_| {
            chosen_shard.get().filter(|name| model.read().shard(name).is_some())
        });
        let selected_node = Memo::new(move |_| match player.selection.read().first()? {
            SelectedItem::Node(name) => {
                nodes.read().iter().any(|node| node.name == *name).then(|| name.clone())
            }
            _ => None,
        });
        Self { player, model, nodes, chosen_shard, selected_shard, selected_node }
    }
}

/// Labels a message, or omits it from the picture with `None`.
pub type MessageLabel = fn(&InFlightMessageView) -> Option<String>;

/// Labels a message with its kind, and omits the periodic traffic of an idle cluster.
#[must_use]
pub fn label_by_kind(message: &InFlightMessageView) -> Option<String> {
    const PERIODIC: [&str; 5] = ["heartbeat", "liveness", "keep-alive", "configuration", "load"];
    // Raft's commit index notice would be mistaken for a transaction's commit.
    let is_commit_notice = message.kind == "commit" && message.class == MessageClass::Heartbeat;
    let is_omitted = is_commit_notice || PERIODIC.iter().any(|word| message.kind.contains(word));
    (!is_omitted).then(|| message.kind.to_owned())
}

/// The factor by which the whole picture, including its text, is scaled after layout.
fn zoom(available: Size, node_count: usize, is_thumbnail: bool) -> f64 {
    if is_thumbnail {
        // Shrinking the text gives a larger cluster more room in the layout.
        return if node_count > 8 { 0.58 } else { 0.85 };
    }
    // A picture with the whole stage to itself would look sparse at its normal size.
    let has_whole_stage = available.width > 1_200.0 && available.height > 400.0;
    if has_whole_stage { 1.25 } else { 1.0 }
}

/// Draws the picture at the width of its container, with the controls below it.
#[component]
pub fn ClusterPicture(
    picture: Picture,
    is_thumbnail: bool,
    /// The height beyond which the picture drops detail.
    max_height: f64,
    /// Defaults to `label_by_kind`.
    #[prop(optional)]
    message_label: Option<MessageLabel>,
    /// The lab's own controls, which a thumbnail omits.
    children: Children,
) -> impl IntoView {
    let Picture { model, nodes, chosen_shard, .. } = picture;
    let container = NodeRef::<html::Div>::new();
    let size = use_element_size(container);
    let width = Memo::new(move |_| {
        let available = Size { width: size.get().width, height: max_height };
        let zoom = zoom(available, nodes.read().len(), is_thumbnail);
        (available.width / zoom).floor().max(MIN_WIDTH)
    });
    let max_height = if is_thumbnail { THUMBNAIL_HEIGHT } else { max_height };
    let scene = Memo::new(move |_| {
        let bounds = Size { width: width.get(), height: max_height };
        let selected = chosen_shard.get();
        Scene::new(&model.read(), &nodes.read(), bounds, selected.as_deref())
    });
    let traffic = traffic::Traffic::new(picture, scene, message_label.unwrap_or(label_by_kind));
    let view_box = move || scene.with(|scene| format!("0 0 {} {}", scene.width, scene.height));
    view! {
        <div class="picture" node_ref=container inert=is_thumbnail data-role="cluster-picture"
            data-shards=move || model.read().owned_shards().count()
            data-down=move || nodes.read().iter().filter(|node| node.is_down).count()>
            <svg viewBox=view_box role="group" aria-label="Machines, shard replicas and messages">
                {shapes::zones(scene)}
                {traffic.wires()}
                {shapes::nodes(picture, scene)}
                {shapes::replicas(picture, scene)}
                {traffic.marks()}
            </svg>
            {(!is_thumbnail).then(|| controls::footer(picture, children()))}
        </div>
    }
    .into_any()
}
