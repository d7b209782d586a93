//! Places a board in each cluster's frame of the stage, below its banner.
//!
//! A lesson's page grows to fit its picture, but the stage cannot. A board that would be too narrow
//! or too low is therefore scaled down as a whole.

use leptos::prelude::*;
use shardlab_layout::point::{Rect, Size};

use super::scene::Scene;
use super::view::{draw, tiles, watch_context};
use super::{Board, BoardContext, OnStage};
use crate::lab::{StageContext, StageLayers};
use crate::player::Player;

/// These sizes, in pixels, must fit the rules for `.board-stage` in the style sheet.
const MIN_WIDTH: f64 = 350.0;
const MIN_ROW_HEIGHT: f64 = 36.0;
const HEIGHT_BESIDES_ROWS: f64 = 112.0;
/// A board would look sparse at its normal size in a frame that is larger than this.
const ROOMY_FRAME: Size = Size { width: 1_100.0, height: 540.0 };

/// A lab's function that describes one cluster.
pub type Describe = Box<dyn Fn(BoardContext<'_>) -> Board + Send + Sync>;

/// The stage of a lab. `describer` is called once for each cluster, with its index.
pub fn stage(context: StageContext, describer: fn(Player, usize) -> Describe) -> StageLayers {
    let overlay = view! {
        <For each=move || context.clusters.get() key=|cluster| *cluster
            children=move |cluster| framed(context, cluster, describer(context.player, cluster)) />
    };
    StageLayers { overlay: overlay.into_any(), ..StageLayers::default() }
}

fn framed(context: StageContext, cluster: usize, describe: Describe) -> AnyView {
    let (player, frame) = (context.player, context.frame(cluster));
    let is_busy = player.watch_text(|session| session.scenario().declares_traffic());
    let on_stage =
        Signal::derive(move || Some(OnStage { width: frame.get().width, is_busy: is_busy.get() }));
    let scene =
        watch_context(player, cluster, on_stage, move |board| Scene::new(board, describe(board)));
    let zoom = Memo::new(move |_| {
        let Rect { width, height, .. } = frame.get();
        let min_height = HEIGHT_BESIDES_ROWS + MIN_ROW_HEIGHT * scene.read().rows.len() as f64;
        let enlarged = (width / ROOMY_FRAME.width).min(height / ROOMY_FRAME.height).clamp(1.0, 1.6);
        format!("{:.3}", enlarged.min(width / MIN_WIDTH).min(height / min_height).max(0.01))
    });
    // Percentages are not affected by the zoom, and let a recorded preview fit any card.
    let share = move |of_stage: fn(Rect, Size) -> f64| {
        move || format!("{:.2}%", 100.0 * of_stage(frame.get(), context.size.get()))
    };
    view! {
        <div class="board-stage" inert=context.thumbnail style:zoom=zoom
            style:left=share(|frame, stage| frame.x / stage.width)
            style:top=share(|frame, stage| frame.y / stage.height)
            style:width=share(|frame, stage| frame.width / stage.width)
            style:height=share(|frame, stage| frame.height / stage.height)>
            <div class="board-banner" data-role="board-banner">{tiles(move || scene.read().board.banner.clone())}</div>
            {draw(player, cluster, scene, ().into_any(), /* max_stacked_width */ -1.0)}
        </div>
    }
    .into_any()
}
