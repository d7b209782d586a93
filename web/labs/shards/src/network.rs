//! The network diagram: machines, controllers, clients and messages in flight.

use leptos::html;
use leptos::prelude::*;
use shardlab_layout::point::{Rect, format_px};
use shardlab_ui::cluster::clients::InnerNodes;
use shardlab_ui::cluster::layout::ClusterLayout;
use shardlab_ui::cluster::messages::MessageMarks;
use shardlab_ui::cluster::partitions::PartitionLines;
use shardlab_ui::player::session::PowerState;
use shardlab_ui::player::{Player, SelectedItem};
use shardlab_ui::views::display;
use shardlab_ui::widgets::measure::use_element_size;
use web_sys::{KeyboardEvent, MouseEvent};

/// The diagram is never scaled, so that touch targets keep their size.
const MAX_FRAME: Rect = Rect { x: 0.0, y: 0.0, width: 560.0, height: 280.0 };
const MIN_WIDTH: f64 = 240.0;

/// `InnerNodes` draws the clients and controllers inside the circle of machines.
#[component]
pub(crate) fn NetworkDiagram(player: Player, cluster: usize) -> impl IntoView {
    let container = NodeRef::<html::Div>::new();
    let size = use_element_size(container);
    let frame = Memo::new(move |_| {
        let (container_width, _) = size.get();
        Rect { width: container_width.clamp(MIN_WIDTH, MAX_FRAME.width), ..MAX_FRAME }
    });
    // Use the compact thumbnail layout, which reserves no room for a title. The marks drawn on it
    // stay interactive (`thumbnail=false`). With `without_canvas`, messages are always SVG.
    let layout = ClusterLayout::watch(player, cluster, frame, /* thumbnail */ true);
    view! {
        <div class="network-container" node_ref=container><svg class="network" width=move || format_px(frame.get().width) height=format_px(MAX_FRAME.height) role="group" aria-label="Machines and messages in flight" data-role="network">
            <PartitionLines player=player layout=layout />
            <InnerNodes player=player layout=layout thumbnail=false />
            <MessageMarks without_canvas=true player=player layout=layout thumbnail=false />
            <For each=move || layout.with(|layout| layout.storage_ids.clone()) key=|id| *id let:id>
                <Machine player layout id />
            </For>
        </svg></div>
    }
}

#[component]
fn Machine(player: Player, layout: Memo<ClusterLayout>, id: u32) -> impl IntoView {
    let details = player.watch_snapshot(move |snapshot| {
        let node = snapshot.nodes.iter().find(|node| node.id.0 == id)?;
        Some((node.name.clone(), node.power == PowerState::Up, display::describe_node(node)))
    });
    let name = move || {
        details.with(|details| details.as_ref().map_or_else(String::new, |(name, ..)| name.clone()))
    };
    let is_up = move || details.with(|details| details.as_ref().is_none_or(|(_, is_up, _)| *is_up));
    let label = move || {
        details
            .with(|details| details.as_ref().map_or_else(String::new, |(.., label)| label.clone()))
    };
    let center_and_radius = Memo::new(move |_| {
        layout.with(|layout| layout.node_circles.get(&id).copied().unwrap_or_default())
    });
    let center = move || center_and_radius.get().0;
    let radius = move || center_and_radius.get().1;
    let is_selected = move || player.is_selected(&SelectedItem::Node(name()));
    let on_click = move |event: MouseEvent| {
        event.stop_propagation();
        player.toggle_selection(SelectedItem::Node(name()), event.shift_key());
    };
    let on_keydown = move |event: KeyboardEvent| {
        if matches!(event.key().as_str(), "Enter" | " ") {
            event.prevent_default();
            event.stop_propagation();
            player.toggle_selection(SelectedItem::Node(name()), event.shift_key());
        }
    };
    let hue = move || format!("var(--node-{})", layout.with(|layout| layout.palette_index(id)));
    view! {
        <g
            class="node"
            class:fault=move || !is_up()
            class:selected=is_selected
            data-network-node=name
            role="button"
            tabindex="0"
            aria-label=label
            style:transform=move || format!("translate({}px,{}px)", format_px(center().x), format_px(center().y))
            style=("--hue", hue)
            on:click=on_click
            on:keydown=on_keydown
        >
            <title>{label}</title>
            <circle class="node-halo" r=move || format_px(radius() + 6.0)></circle>
            <circle class="node-disk" r=move || format_px(radius())></circle>
            <text class="node-name" text-anchor="middle" dy="0.36em">
                {move || display::short_name(&name()).to_owned()}
            </text>
        </g>
    }
}
