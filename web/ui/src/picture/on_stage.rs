//! Renders a scene that a lab has laid out itself, within the stage's own SVG element.

use leptos::prelude::*;
use shardlab_layout::picture::model::Node;
use shardlab_layout::picture::scene::{NodeBox, Scene};
use web_sys::MouseEvent;

use super::traffic::Traffic;
use super::{MessageLabel, Picture, elements, label_by_kind, node_boxes, shapes};

impl Picture {
    /// The machines and clients of the cluster, with their faults and load.
    #[must_use]
    pub fn nodes(self) -> Memo<Vec<Node>> {
        self.nodes
    }

    /// Draws the scene with its streams. Single messages follow the same rules as in the cluster
    /// picture, but appear only while `allows_messages`.
    #[must_use]
    pub fn draw(self, scene: Memo<Scene>, allows_messages: Signal<bool>) -> AnyView {
        self.draw_with_labels(scene, allows_messages, |_, message| label_by_kind(message))
    }

    /// Like [`Self::draw`], for a lab that chooses and labels the messages itself.
    #[must_use]
    pub fn draw_with_labels(
        self,
        scene: Memo<Scene>,
        allows_messages: Signal<bool>,
        label: MessageLabel,
    ) -> AnyView {
        let network =
            Memo::new(move |_| if allows_messages.get() { scene.get() } else { Scene::default() });
        let traffic = Traffic::new(self, network, label);
        // A click that reached the stage would clear the selection that it has just made.
        view! {
            <g on:click=|event: MouseEvent| event.stop_propagation()>
                {shapes::layer(scene, |scene| scene.backdrop.clone())}
                {shapes::layer(scene, |scene| scene.ribbons.clone())}
                <g>{node_boxes(self.player, move || scene.read().nodes.clone())}</g>
                {super::emphasis::action_badges(self.player, scene)}
                {traffic.streams()}
                {traffic.messages()}
            </g>
        }
        .into_any()
    }
}

/// Draws a scene without its traffic, and with nodes that take neither clicks nor the focus.
#[must_use]
pub fn draw_thumbnail(scene: Memo<Scene>) -> AnyView {
    let node = |node_box: NodeBox| {
        let shapes = elements(&node_box.shapes);
        let class = if node_box.node.is_down { "picture-node down" } else { "picture-node" };
        view! { <g class=class data-role=node_box.role>{shapes}</g> }
    };
    view! {
        {shapes::layer(scene, |scene| scene.backdrop.clone())}
        <g class="picture-layer">{move || scene.get().nodes.into_iter().map(node).collect_view()}</g>
    }
    .into_any()
}
