//! The close-up of a SQL cluster: its actual rows, where they are stored and while they travel.
//!
//! The cost of a distributed query lies in the shards that it asks and the rows that it moves, so
//! the picture lays out the query's whole path. The client speaks its statement on the left. A wire
//! leads from there to the gateway at the bottom, and a link from the gateway up to each shard.
//! Replies come down those links, and the result comes to rest below the client.
//!
//! `closeup_view` describes the moment at the playhead. This module removes what would distract a
//! reader, and shares the rest with its parts through [`Closeup`]. All positions come from
//! `closeup-rows.css`. `docs/course/rows.md` lists the highlights and inputs.

mod crowd;
mod execution;
mod fan_out;
mod gateway;
pub(crate) mod grid;
mod indexes;
mod keys;
mod merge;
mod nodes;
mod roles;
mod shard;
mod shuffle;
mod size;
mod sketch;
mod splits;
mod waits;

pub(crate) use execution::{execution, grid_drawer};

use leptos::prelude::*;
use shardlab_lab_sql::view::inspect::closeup::{CloseupView, Grid, closeup_view, person_color};
use shardlab_layout::palette::hue_color;
use shardlab_layout::wording::capitalize;
use shardlab_ui::closeup::marks::highlights_part;
use shardlab_ui::closeup::{PictureInputs, is_hidden, publish_name_colors};
use shardlab_ui::player::{Player, Target};
use shardlab_ui::subscriptions::unsubscribe_on_cleanup;
use shardlab_ui::widgets::transient_list::positional_list;

/// The handle that all parts of the picture share.
#[derive(Clone, Copy)]
struct Closeup {
    player: Player,
    model: Memo<CloseupView>,
    /// The clients that are drawn together. Empty while the picture follows a single statement.
    visitors: Memo<Vec<crowd::Visitor>>,
    /// The decisions that a task lets the learner make on the picture. Empty outside a task.
    inputs: StoredValue<PictureInputs>,
}

impl Closeup {
    /// A handle for grids that are drawn outside a close-up.
    fn empty(player: Player) -> Self {
        let (model, visitors) = (Memo::new(|_| CloseupView::default()), Memo::new(|_| Vec::new()));
        Self { player, model, visitors, inputs: StoredValue::new(PictureInputs::default()) }
    }

    /// Memoizes a part of the model, so that its view is redrawn only when that part changes.
    fn select<T: PartialEq + Send + Sync + 'static>(
        self,
        part: impl Fn(&CloseupView) -> T + Send + Sync + 'static,
    ) -> Memo<T> {
        Memo::new(move |_| {
            unsubscribe_on_cleanup();
            self.model.with(&part)
        })
    }

    fn highlights(self, part: &str) -> bool {
        highlights_part(self.player, part)
    }

    /// Whether `part` is highlighted on all shards, or on this one, as in `received 2`.
    fn highlights_on(self, part: &str, shard: usize) -> bool {
        self.highlights(part) || self.highlights(&format!("{part} {shard}"))
    }
}

/// The cluster's rows or, if the scenario hides them, only the timing of its replies.
pub(crate) fn picture(player: Player, cluster: usize) -> AnyView {
    let hides_rows = Memo::new(move |_| is_hidden(&player.text.read(), "all-rows"));
    let choose = move || {
        let draw = if hides_rows.get() { fan_out::picture } else { rows_picture };
        untrack(|| draw(player, cluster))
    };
    choose.into_any()
}

fn rows_picture(player: Player, cluster: usize) -> AnyView {
    let followed = player.watch_sampled(move |session| {
        let client = player.find_highlight(|target| match target {
            Target::Statement(client) => Some(client.clone()),
            _ => None,
        });
        let mut model = closeup_view(session, cluster, client.as_deref()).unwrap_or_default();
        omit_repeated_replies(player, &mut model);
        mark_missing_replies(&mut model);
        indexes::arrange(&mut model);
        model
    });
    let visitors = crowd::watch(player, cluster, followed);
    let model = Memo::new(move |_| {
        unsubscribe_on_cleanup();
        let mut model = followed.get();
        crowd::merge(&mut model, &visitors.read());
        if roles::has_spare_nodes(&player.text.read(), &model) {
            omit_unused_ranges(&mut model);
        }
        model
    });
    let inputs = PictureInputs::from_context();
    // Room for the rows that a choice will move would tell the learner whether it is a good one.
    let size = size::watch(player, cluster, model, /* looks_ahead */ inputs.0.is_empty());
    let closeup = Closeup { player, model, visitors, inputs: StoredValue::new(inputs) };
    publish_name_colors(move || {
        let colors = model.read().name_colors.clone();
        colors.into_iter().map(|(name, color)| (name, hue_color(color))).collect()
    });
    let shards = positional_list(
        move || model.read().shards.clone(),
        move |card| shard::column(closeup, card),
    );
    let crowd = move || {
        let visitors = visitors.get();
        (!visitors.is_empty()).then(|| crowd::card(closeup, &visitors))
    };
    view! {
        <div class="rows-closeup" data-role="rows-closeup"
            class:rows-without-nodes=move || is_hidden(&player.text.read(), "nodes")
            class:rows-without-side=move || size.read().result_width == 0.0
            class:rows-unsharded=move || model.read().shards.len() == 1
            class:rows-stored-only=move || is_hidden(&player.text.read(), "gateway")
            style=("--shards-width", move || size.read().shards_width.to_string())
            style=("--shard-height", move || size.read().shard_height.to_string())
            style=("--link-height", move || size.read().link_height.to_string())
            style=("--result-width", move || size.read().result_width.to_string())
            style=("--result-height", move || size.read().result_height.to_string())
            style=("--statement-length", move || size.read().statement_length.to_string())>
            <div class="rows-heading">{statement(closeup)}{omissions(closeup)}</div>
            <div class="rows-shards">{shards}{shuffle::arcs(closeup)}</div>
            {gateway::card(closeup, cluster)}
            <div class="rows-side">{gateway::job(closeup)}{gateway::caches(closeup)}{gateway::result(closeup)}{crowd}</div>
        </div>
    }
    .into_any()
}

/// Replies that have become the result unchanged are drawn only there, unless they are highlighted.
fn omit_repeated_replies(player: Player, model: &mut CloseupView) {
    fn sorted_rows<'g>(grids: impl Iterator<Item = &'g Grid>) -> Vec<&'g Vec<String>> {
        let mut rows: Vec<_> = grids.flat_map(|grid| &grid.rows).map(|row| &row.cells).collect();
        rows.sort();
        rows
    }
    let answer = model.statement.as_ref().and_then(|statement| statement.answer.as_ref());
    let Some(result) = answer.and_then(|answer| answer.rows.as_ref()) else { return };
    let replies = model.shards.iter().flat_map(|shard| &shard.traffic.replies);
    if sorted_rows(replies) != sorted_rows(std::iter::once(result))
        || highlights_part(player, "replies")
    {
        return;
    }
    for shard in &mut model.shards {
        if !highlights_part(player, &format!("replies {}", shard.id)) {
            shard.traffic.replies.clear();
        }
    }
}

/// A statement that has ended, for example by timing out, no longer waits for a silent shard.
fn mark_missing_replies(model: &mut CloseupView) {
    if model.statement.as_ref().is_none_or(|statement| statement.answer.is_none()) {
        return;
    }
    for shard in &mut model.shards {
        if shard.traffic.status.as_deref() == Some("no reply yet") {
            shard.traffic.status = Some("no reply".to_owned());
        }
    }
}

/// Draws the cluster as one database beside spare nodes.
fn omit_unused_ranges(model: &mut CloseupView) {
    for tables in model.shards.iter_mut().filter_map(|shard| shard.tables.as_mut()) {
        tables.retain(|table| !table.rows.is_empty());
        for table in tables {
            table.caption.clear();
        }
    }
}

/// The client, with its statement in a speech bubble. It keeps its place while nobody is asking.
fn statement(closeup: Closeup) -> AnyView {
    let client = closeup.select(|model| Some(capitalize(&model.statement.as_ref()?.client)));
    let text = closeup.select(|model| Some(model.statement.as_ref()?.text.clone()));
    let color = closeup.select(|model| {
        let name = capitalize(&model.statement.as_ref()?.client);
        model.name_colors.get(&name).copied().or_else(|| person_color(&name))
    });
    view! {
        <div class="rows-client" class:rows-silent=move || text.read().is_none()
            style=("--hue", move || grid::hue(color.get()))>
            <b data-pictogram="person">{move || client.get().unwrap_or_else(|| "Client".to_owned())}</b>
            <p class="rows-statement" data-evidence=move || closeup.highlights("statement")>
                <code>{move || text.get().map(|text| crate::highlight::code(&text).into_any())}</code>
            </p>
        </div>
    }
    .into_any()
}

/// Says how many shards and tables exceed the picture's limits.
fn omissions(closeup: Closeup) -> AnyView {
    let text = closeup.select(|model| {
        let counts = [(model.omitted_shards, "Shards"), (model.omitted_tables, "Tables")];
        let omitted = counts.into_iter().filter(|(count, _)| *count > 0);
        omitted.map(|(count, things)| format!("{things} not shown: {count}. ")).collect::<String>()
    });
    view! { <p class="closeup-label" hidden=move || text.read().is_empty()>{move || text.get()}</p> }.into_any()
}
