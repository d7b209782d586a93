//! Estimates the room that the rows need, from which the style sheet chooses the font size.
//!
//! All lengths are in `em` and follow `closeup-rows.css`. An estimate that is too low makes the
//! picture scroll, but never overlap.
//!
//! The picture must hold still, so it gives room back only after an edit. In a lesson it also looks ahead, and
//! starts with all the room that the run will need.

use leptos::prelude::*;
use shardlab_lab_sql::view::inspect::closeup::{
    CloseupView, Grid, RowState, ShardCard, preview, preview_moments,
};
use shardlab_ui::closeup::{CloseupOptions, IsAuthoredRun};
use shardlab_ui::player::Player;
use shardlab_ui::subscriptions::unsubscribe_on_cleanup;

const ROW_HEIGHT: f64 = 1.75;
const LABEL_HEIGHT: f64 = 1.15;
/// Rows on a link are copies, and are drawn smaller than stored rows.
const COPY_SCALE: f64 = 0.85;
/// The padding of a message, and the distance that it travels.
const LINK_SLACK: f64 = 1.8;
/// A message that carries no rows.
const MESSAGE_HEIGHT: f64 = 1.4;
/// The title and padding of a shard's card.
const CARD_HEIGHT: f64 = 3.1;
const CARD_PADDING: f64 = 2.5;
const MIN_TABLE_WIDTH: f64 = 10.5;
const MIN_RESULT_WIDTH: f64 = 8.0;
/// A job, a cache, a crowd or a long message beside the shards.
const SIDE_CARD_WIDTH: f64 = 11.5;
const CHARACTER_WIDTH: f64 = 0.6;
/// A tray has this many rows side by side.
const TRAY_COLUMNS: usize = 2;

/// The dimensions of the picture that depend on its data.
#[derive(Clone, Copy, Default, PartialEq)]
pub(super) struct Extent {
    /// The width of all shards together.
    pub(super) shards_width: f64,
    pub(super) shard_height: f64,
    pub(super) link_height: f64,
    /// The width of the cards beside the shards; 0 if there are none.
    pub(super) result_width: f64,
    /// The height of the result's rows.
    pub(super) result_height: f64,
    /// In characters.
    pub(super) statement_length: usize,
}

/// The room that has been reserved in advance, and that which is in use.
#[derive(Clone, Copy, PartialEq)]
struct Room {
    /// Counts the edits of the scenario.
    edition: u32,
    reserved: Extent,
    used: Extent,
}

/// The largest extent that this run has needed so far or, with `looks_ahead`, will ever need.
pub(super) fn watch(
    player: Player,
    cluster: usize,
    model: Memo<CloseupView>,
    looks_ahead: bool,
) -> Memo<Extent> {
    // Looking ahead repeats the run without a budget, which is only known to be cheap for an author's.
    let is_authored = use_context::<IsAuthoredRun>().filter(|_| looks_ahead);
    let moments = player.watch_whole_run(move |session| {
        if is_authored.is_some() { preview_moments(session) } else { Vec::new() }
    });
    let scenario = player.watch_whole_run(|session| session.text().to_owned());
    let edition = Memo::new(move |previous: Option<&u32>| {
        scenario.track();
        previous.map_or(0, |edition| edition.wrapping_add(1))
    });
    let reserved = Memo::new(move |_| {
        unsubscribe_on_cleanup();
        edition.track();
        let may_repeat = is_authored.is_some_and(|is_authored| is_authored.0.get());
        let moments = if may_repeat { moments.get() } else { Vec::new() };
        let mut views = player.read(|session| preview(session, cluster, &moments));
        views.iter_mut().for_each(super::indexes::arrange);
        let has_crowd = !CloseupOptions::parse(&scenario.read()).crowd.is_empty();
        let result_width = if has_crowd { SIDE_CARD_WIDTH } else { 0.0 };
        let minimum = Extent { result_width, ..Extent::default() };
        views.iter().map(Extent::of).fold(minimum, Extent::union)
    });
    let room = Memo::new(move |previous: Option<&Room>| {
        unsubscribe_on_cleanup();
        let (edition, reserved) = (edition.get(), reserved.get());
        let same_run = previous.filter(|room| room.edition == edition && room.reserved == reserved);
        let used = same_run.map_or(reserved, |room| room.used).union(model.with(Extent::of));
        Room { edition, reserved, used }
    });
    Memo::new(move |_| room.get().used)
}

impl Extent {
    fn of(model: &CloseupView) -> Self {
        let shards = || model.shards.iter();
        let tables = shards().flat_map(|shard| shard.tables.iter().flatten());
        let table_width = tables.map(width).fold(MIN_TABLE_WIDTH, f64::max);
        let replies = shards().map(|shard| height(&shard.traffic.replies));
        let flights = shards().flat_map(|shard| &shard.traffic.flights);
        let copies = flights.map(|flight| height(&flight.payload)).chain(replies);
        let statement = model.statement.as_ref();
        let result = statement.and_then(|current| current.answer.as_ref()?.rows.as_ref());
        Self {
            shards_width: (table_width + CARD_PADDING) * model.shards.len().max(1) as f64,
            shard_height: CARD_HEIGHT + shards().map(contents_height).fold(ROW_HEIGHT, f64::max),
            link_height: LINK_SLACK + COPY_SCALE * copies.fold(MESSAGE_HEIGHT, f64::max),
            result_width: result_width(model),
            result_height: result.map_or(0.0, |grid| rows_height(grid.rows.len())),
            statement_length: statement
                .map_or(0, |current| current.client.len() + current.text.len()),
        }
    }

    fn union(self, other: Self) -> Self {
        Self {
            shards_width: self.shards_width.max(other.shards_width),
            shard_height: self.shard_height.max(other.shard_height),
            link_height: self.link_height.max(other.link_height),
            result_width: self.result_width.max(other.result_width),
            result_height: self.result_height.max(other.result_height),
            statement_length: self.statement_length.max(other.statement_length),
        }
    }
}

/// The height of a shard's tables and of its tray.
fn contents_height(shard: &ShardCard) -> f64 {
    let inputs = shard.traffic.join_inputs.iter();
    let lines: usize = inputs.map(|grid| grid.rows.len().div_ceil(TRAY_COLUMNS)).sum();
    let tray = if lines == 0 { 0.0 } else { ROW_HEIGHT * (1.0 + COPY_SCALE * lines as f64) };
    height(shard.tables.as_deref().unwrap_or_default()) + tray
}

fn result_width(model: &CloseupView) -> f64 {
    let answer = model.statement.as_ref().and_then(|statement| statement.answer.as_ref());
    let has_failed = answer.is_some_and(|answer| answer.is_failure);
    let minimum = if has_failed || model.job.is_some() || !model.caches.is_empty() {
        SIDE_CARD_WIDTH
    } else if model.statement.is_some() {
        MIN_RESULT_WIDTH
    } else {
        0.0
    };
    let rows = answer.and_then(|answer| answer.rows.as_ref());
    rows.map_or(0.0, |rows| width(rows) + CARD_PADDING).max(minimum)
}

/// The height of some rows with their column names.
fn rows_height(count: usize) -> f64 {
    if count == 0 { 0.0 } else { LABEL_HEIGHT + ROW_HEIGHT * count as f64 }
}

/// The height of stacked grids, including their titles and the notes below their rows.
fn height(grids: &[Grid]) -> f64 {
    let grid_height = |grid: &Grid| {
        let notes = grid.rows.iter().filter(|row| row.state != RowState::Committed).count();
        let labels = notes + usize::from(grid.omitted_rows > 0);
        let title = if grid.title.is_empty() { 0.0 } else { ROW_HEIGHT };
        title + rows_height(grid.rows.len().max(1)) + LABEL_HEIGHT * labels as f64
    };
    grids.iter().map(grid_height).sum()
}

/// The width of a grid whose columns each fit their longest text.
fn width(grid: &Grid) -> f64 {
    let characters = |column: usize| {
        let texts =
            grid.rows.iter().map(|row| &row.cells[column]).chain([&grid.columns[column].name]);
        texts.map(|text| text.chars().count() + 1).max().unwrap_or(0)
    };
    CHARACTER_WIDTH * (0..grid.columns.len()).map(characters).sum::<usize>() as f64
}
