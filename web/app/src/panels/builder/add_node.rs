//! The stage's button that adds a node to ring and quorum clusters. Other labs have their own.

use leptos::prelude::*;
use shardlab_builder::{Change, Kind, SectionId, sections};
use shardlab_ui::player::{Player, StageMode};
use shardlab_ui::widgets::button::Button;

use super::{Form, Origin};

/// The label of the Build form's control that sets the number of nodes.
const NODES: &str = "Nodes";
/// The form's section for the first quorum cluster.
const QUORUM: SectionId = SectionId { kind: Kind::Quorum, index: 0 };

#[component]
pub fn AddNode(player: Player) -> impl IntoView {
    let form = Form::new(player);
    let kinds = Memo::new(move |_| {
        let kinds = sections(&player.text.read()).into_iter().map(|section| section.id.kind);
        Vec::from_iter(kinds.filter(|kind| kind.is_cluster()))
    });
    let is_drawn = move || player.stage_mode.get() == StageMode::Nodes;
    let join = move |()| {
        let name = player.read(|session| session.next_node_name(/* cluster */ None));
        player.inject_statement(&format!("join {name}"));
    };
    // A quorum cluster has fixed membership, so its new node is present from the start.
    let grow = move |()| {
        let nodes = player.read(|session| {
            session.scenario().cluster(0).map_or(0, |cluster| cluster.common.nodes)
        });
        form.submit(
            QUORUM,
            Origin::Control(NODES),
            Change::Set { label: NODES, value: &(nodes + 1).to_string() },
        );
    };
    view! {
        <div class="stage-add-node">
            <Show when=move || is_drawn() && kinds.read().contains(&Kind::Ring)>
                <Button label="Add a node" icon="plus" class="small" data_role="ring-add"
                    on_press=join />
            </Show>
            <Show when=move || is_drawn() && *kinds.read() == [Kind::Quorum]>
                <Button label="Add a node and rerun" icon="plus" class="small"
                    data_role="quorum-add" on_press=grow />
                {form.feedback_view(QUORUM, Origin::Control(NODES))}
            </Show>
        </div>
    }
}
