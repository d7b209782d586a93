//! The cluster picture of the SQL, shards and commit labs.
//!
//! A lab supplies groups, shards and transfers as a `ClusterModel`, a few times a second. Nodes,
//! faults and messages come from the player's snapshot. [`shardlab_layout::picture`] turns these
//! into a `Scene` and defines the picture's terms. The submodules here render the scene's shapes,
//! the traffic between them, and the controls below.

pub mod controls;
mod cut_off;
mod emphasis;
mod faults;
mod flows;
pub mod node_card;
mod on_stage;
mod shapes;
mod traffic;

use leptos::html;
use leptos::prelude::*;
use shardlab_layout::picture::model::{ClusterModel, Emphasis, Node};
use shardlab_layout::picture::scene::{Bounds, Scene};
use shardlab_layout::point::Size;

use crate::player::session::{InFlightMessageView, MessageClass, Session};
use crate::player::{Player, SelectedItem};
use crate::widgets::measure::use_element_size;
pub use controls::{MoveShard, menu_options};
pub use faults::{cluster_nodes, describe_partition};
pub use flows::delivered_flows;
pub use node_card::{NodeCard, watch_nodes};
pub use on_stage::draw_thumbnail;
pub use shapes::{changing_elements, elements, node_boxes};

/// A narrower container scales the picture down.
const MIN_WIDTH: f64 = 256.0;
const THUMBNAIL_ZOOM: f64 = 0.62;
const THUMBNAIL_HEIGHT: f64 = 240.0;

/// The state that a picture shares with the lab's own controls.
#[derive(Clone, Copy)]
pub struct Picture {
    player: Player,
    model: Memo<ClusterModel>,
    nodes: Memo<Vec<Node>>,
    emphasis: Memo<Emphasis>,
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
        let nodes = watch_nodes(player, cluster);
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
        let emphasis = emphasis::watch(player, cluster, chosen_shard);
        Self { player, model, nodes, emphasis, chosen_shard, selected_shard, selected_node }
    }
}

/// Labels a message, or omits it from the picture with `None`.
pub type MessageLabel = fn(&Session, &InFlightMessageView) -> Option<String>;

/// Labels a message with its kind, and omits the periodic traffic of an idle cluster.
#[must_use]
pub fn label_by_kind(message: &InFlightMessageView) -> Option<String> {
    const PERIODIC: [&str; 5] = ["heartbeat", "liveness", "keep-alive", "configuration", "load"];
    // Raft's commit index notice would be mistaken for a transaction's commit.
    let is_commit_notice = message.kind == "commit" && message.class == MessageClass::Heartbeat;
    let is_omitted = is_commit_notice || PERIODIC.iter().any(|word| message.kind.contains(word));
    (!is_omitted).then(|| message.kind.replace('-', " "))
}

/// The room for the layout, which is then scaled, with its text, to the container's size.
fn layout_bounds(container: Size, fills_height: bool, max_height: f64) -> Bounds {
    // A picture would look sparse on a large monitor at its normal size.
    let spaciousness = (container.width / 1_100.0).min(container.height / 520.0);
    let zoom = if fills_height { spaciousness.clamp(1.0, 1.6) } else { 1.0 };
    let height = if fills_height { (container.height / zoom).floor() } else { max_height };
    let width = (container.width / zoom).floor().max(MIN_WIDTH);
    Bounds { size: Size { width, height }, fills_height }
}

/// Only the style sheets know whether the page's layout, at this window size, fixes the height.
fn has_given_height(container: &web_sys::Element) -> bool {
    let Ok(Some(style)) = window().get_computed_style(container) else { return false };
    style.get_property_value("--picture-fills").is_ok_and(|value| value.trim() == "1")
}

/// Draws the picture with the controls below it. It has its natural height, unless a style sheet
/// gives it a height and says so with `--picture-fills: 1`.
#[component]
pub fn ClusterPicture(
    picture: Picture,
    is_thumbnail: bool,
    /// The height beyond which a picture of natural height drops detail.
    max_height: f64,
    /// Defaults to `label_by_kind`.
    #[prop(optional)]
    message_label: Option<MessageLabel>,
    /// The lab's own controls, which a thumbnail omits.
    children: Children,
) -> impl IntoView {
    let Picture { model, nodes, emphasis, .. } = picture;
    let container = NodeRef::<html::Div>::new();
    let size = use_element_size(container);
    let bounds = Memo::new(move |_| {
        let size = size.get();
        if is_thumbnail {
            let enlarged = Size { width: size.width / THUMBNAIL_ZOOM, ..size };
            return layout_bounds(enlarged, /* fills_height */ false, THUMBNAIL_HEIGHT);
        }
        let fills_height =
            container.get_untracked().is_some_and(|element| has_given_height(&element));
        layout_bounds(size, fills_height, max_height)
    });
    let scene = Memo::new(move |_| {
        let bounds = bounds.get();
        let emphasis = emphasis.get();
        Scene::new(&model.read(), &nodes.read(), bounds, &emphasis)
    });
    let is_dense = Memo::new(move |_| scene.read().is_dense);
    let traffic = traffic::Traffic::new(
        picture,
        scene,
        message_label.unwrap_or(|_, message| label_by_kind(message)),
    );
    let view_box = move || scene.with(|scene| format!("0 0 {} {}", scene.width, scene.height));
    view! {
        <div class="picture" class:fills=move || bounds.get().fills_height
            inert=is_thumbnail data-role="cluster-picture"
            data-shards=move || model.read().owned_shards().count()
            data-down=move || nodes.read().iter().filter(|node| node.is_down).count()>
            <div class="picture-canvas" node_ref=container>
                <svg viewBox=view_box role="group" aria-label="Machines and their shard replicas">
                    {shapes::layer(scene, |scene| scene.backdrop.clone())}
                    {shapes::layer(scene, |scene| scene.ribbons.clone())}
                    <g>{shapes::rows(picture, scene)}</g>
                    <g>{node_boxes(picture.player, move || scene.read().nodes.clone())}</g>
                    {shapes::layer(scene, shapes::cells)}
                    {emphasis::evidence_cells(scene)}
                    {(!is_thumbnail).then(|| emphasis::action_badges(picture.player, scene))}
                    {traffic.streams()}
                    {(!is_thumbnail).then(|| traffic.messages())}
                </svg>
            </div>
            {(!is_thumbnail).then(|| controls::footer(picture, is_dense, children()))}
        </div>
    }
    .into_any()
}
