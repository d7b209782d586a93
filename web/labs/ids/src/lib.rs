//! Views of the ID generation lab.
//!
//! Each cluster generates IDs with one scheme and inserts them into a B-tree index. The stage
//! follows the IDs from the machines to the index: `scene` lays out that picture, and `wording`
//! writes its texts. The inspector has a decoder for pasted IDs.

mod closeup;
pub mod decoder;
mod scene;
mod wording;

use leptos::html;
use leptos::prelude::*;
use shardlab_ids::IdScheme;
use shardlab_lab_ids as ids;
use shardlab_lab_ids::view::view_model::{self, GeneratorsView};
use shardlab_layout::picture::model::Node;
use shardlab_layout::point::{Size, format_px};
use shardlab_ui::lab::{LabUi, Panel};
use shardlab_ui::picture::{changing_elements, node_boxes, watch_nodes};
use shardlab_ui::player::Player;
use shardlab_ui::player::session::Session;
use shardlab_ui::widgets::measure::use_element_size;

use self::scene::Scene;

/// The cluster that is offered when a scenario has none.
pub const STARTER_DECLARATION: &str = "ids a: snowflake, 3 nodes, 1000/s each, 10000 ids";

/// This lab's entry in the application's registry of views.
pub const UI: LabUi = LabUi {
    clusters: Session::clusters_of::<ids::Process>,
    // A sheet shows a cluster as HTML instead of as a drawing of its nodes.
    sheet: Some(|player, cluster, is_thumbnail| {
        view! { <Generators player=player cluster=cluster is_thumbnail=is_thumbnail /> }.into_any()
    }),
    closeup: Some(closeup::closeup),
    inspector_panels: &[Panel {
        name: "ids",
        title: "ID decoder",
        initially_open: false,
        view: |player, _| view! { <decoder::IdDecoder player=player /> }.into_any(),
    }],
    stage_label: Some("IDs"),
    ..LabUi::DEFAULT
};

/// A generator's machine and its clock.
#[derive(Clone, Debug, PartialEq)]
struct Machine {
    node: Node,
    /// Positive if the clock is ahead. IDs count whole milliseconds, so less does not matter.
    clock_error_millis: i64,
}

/// One cluster at the playhead.
#[derive(Clone, Debug, PartialEq)]
struct Model {
    ids: GeneratorsView,
    scheme: IdScheme,
    /// In the order of their worker IDs.
    machines: Vec<Machine>,
    now_millis: i64,
}

fn watch_model(player: Player, cluster: usize) -> Memo<Model> {
    let nodes = watch_nodes(player, cluster);
    Memo::new(move |_| {
        player.text.track();
        // Nobody could read IDs that changed with every event.
        player.coarse_revision.track();
        let nodes = nodes.get();
        let snapshot = player.snapshot.read_untracked();
        let machine = |node: Node| {
            let state = snapshot.nodes.iter().find(|state| state.id.0 == node.id);
            Machine {
                node,
                clock_error_millis: state.map_or(0, |state| state.clock_error_micros / 1_000),
            }
        };
        let ids =
            player.read(|session| view_model::generators(session, cluster)).unwrap_or_default();
        Model {
            scheme: IdScheme::from_name(ids.scheme).unwrap_or(IdScheme::Snowflake),
            ids,
            machines: nodes.into_iter().map(machine).collect(),
            now_millis: (player.read(Session::now).0 / 1_000) as i64,
        }
    })
}

/// One cluster of ID generators: a headline and the totals, above the picture.
#[component]
fn Generators(player: Player, cluster: usize, is_thumbnail: bool) -> impl IntoView {
    let model = watch_model(player, cluster);
    let canvas = NodeRef::<html::Div>::new();
    let size = use_element_size(canvas);
    let scene = Memo::new(move |_| {
        let size = size.get();
        if is_thumbnail { Scene::thumbnail(&model.read()) } else { Scene::new(&model.read(), size) }
    });
    let view_box = Memo::new(move |_| {
        let Size { width, height } = scene.read().size;
        format!("0 0 {} {}", format_px(width), format_px(height))
    });
    let headline = Memo::new(move |_| model.with(wording::headline));
    let totals = Memo::new(move |_| wording::totals(&model.read().ids));
    let total = move |index: usize| {
        let class = totals.read_untracked()[index].tone.class();
        view! { <span data-tone=class hidden=move || totals.read()[index].text.is_empty()>
            {move || totals.read()[index].text.clone()}
        </span> }
    };
    view! {
        <section class="sheet ids" data-sheet="ids">
            <header>
                <h3>{move || model.with(wording::title)}</h3>
                <p class="id-totals">{(0..wording::TOTAL_COUNT).map(total).collect_view()}</p>
                <p class="id-headline" data-tone=move || headline.read().tone.class()>
                    {move || headline.get().text}
                </p>
            </header>
            <div class="picture id-picture" node_ref=canvas>
                <svg viewBox=move || view_box.get() role="group" aria-label="Machines, their latest IDs and the index">
                    <g>{node_boxes(player, move || scene.read().machines.clone())}</g>
                    <g>{changing_elements(move || scene.read().shapes.clone())}</g>
                </svg>
            </div>
        </section>
    }
}
