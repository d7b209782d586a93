//! Diagrams of single mechanisms: a failover, a resharding, an index build and a trip between regions.
//!
//! The close-up of rows shows how a gateway routes a statement. In some lessons that is beside the
//! point, and the subject is something that the close-up does not draw, such as a replication
//! stream. Their scenarios ask for a diagram instead, as in `# closeup: show failover`.
//!
//! A diagram makes assumptions, such as that every row is visible. If the run breaks one, the diagram
//! would mislead, so the close-up is drawn after all. For example, the index build marks a row
//! without an entry as a fault, which would be wrong if the entry had merely been left out.
//!
//! A diagram has two sources. The [`CloseupView`] holds the rows that are stored at the playhead.
//! The [`Journal`] lists the statements and shard calls of the whole run, including future ones, so
//! a diagram can reserve a row's place and interpolate a message's position. All times are in
//! microseconds.
//!
//! A diagram is a pure function of a [`Scene`], and nests no reactive closure.
//! `docs/course/diagrams.md` describes the diagrams for authors.

mod clients;
mod continents;
mod failover;
mod index_build;
mod regions;
mod resharding;

use std::collections::BTreeSet;

use leptos::prelude::*;
use shardlab_lab_sql::view::inspect::closeup::{
    CloseupView, Grid, RowState, closeup_view, person_color,
};
use shardlab_lab_sql::view::inspect::journal::Journal;
use shardlab_lab_sql::view::inspect::{RegionMapView, region_latency};
use shardlab_lab_sql::view::view_model::region_map;
use shardlab_ui::closeup::marks::highlights_part;
use shardlab_ui::closeup::{CloseupOptions, publish_message_labels, publish_name_colors};
use shardlab_ui::player::session::Session;
use shardlab_ui::player::{Player, Target};
use shardlab_ui::subscriptions::unsubscribe_on_cleanup;

use crate::closeup::grid::hue;

/// The subject of a diagram. Each has a module with a `fits` and a `draw` function.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Mechanism {
    Failover,
    Resharding,
    IndexBuild,
    Regions,
}

impl Mechanism {
    /// The diagram for which the scenario asks with a `show` option, if any.
    fn of(scenario: &str) -> Option<Self> {
        let options = CloseupOptions::parse(scenario);
        let mechanisms = [
            ("failover", Self::Failover),
            ("resharding", Self::Resharding),
            ("index-build", Self::IndexBuild),
            ("regions", Self::Regions),
        ];
        mechanisms
            .into_iter()
            .find_map(|(name, mechanism)| options.shows(name).then_some(mechanism))
    }

    /// Whether the diagram would tell the truth about the run at the moment `now`.
    fn fits(self, journal: &Journal, stored: &CloseupView, has_continents: bool, now: u64) -> bool {
        // Before the set-up, there is nothing to misrepresent.
        let set_up_at = journal.statements.first().and_then(|first| first.ended_at);
        if set_up_at.is_none_or(|moment| now < moment) {
            return true;
        }
        let fits = match self {
            Self::Failover => failover::fits(journal, stored, now),
            Self::Resharding => resharding::fits(journal, stored),
            Self::IndexBuild => index_build::fits(journal, stored),
            Self::Regions if has_continents => continents::fits(journal, stored),
            Self::Regions => regions::fits(journal, stored),
        };
        fits && stored.omitted_shards == 0
    }
}

/// The conclusions that a diagram draws from the whole journal, and need not repeat for each frame.
#[derive(Default, PartialEq)]
struct Facts {
    /// The values in written rows that name a person.
    people: BTreeSet<String>,
    pulse: failover::Pulse,
    routes: Vec<resharding::Route>,
}

impl Facts {
    fn of(journal: &Journal) -> Self {
        let rows = journal.exchanges.iter().flat_map(|exchange| &exchange.request_rows);
        Self {
            people: rows.flatten().filter(|cell| is_name(cell)).cloned().collect(),
            pulse: failover::Pulse::of(journal),
            routes: resharding::routes(journal),
        }
    }
}

/// Everything from which one frame is drawn.
#[derive(Clone, Copy)]
struct Scene<'s> {
    player: Player,
    options: &'s CloseupOptions<'s>,
    journal: &'s Journal,
    /// The rows at the playhead.
    stored: &'s CloseupView,
    facts: &'s Facts,
    now: u64,
}

impl<'s> Scene<'s> {
    /// Whether the playhead has reached `moment`. `None` stands for something that never happens.
    fn has_passed(self, moment: Option<u64>) -> bool {
        moment.is_some_and(|moment| moment <= self.now)
    }

    /// The share of a period that has passed; `None` unless the playhead is within the period.
    fn progress(self, start: u64, end: Option<u64>) -> Option<f64> {
        let end = end?;
        (start..end).contains(&self.now).then(|| (self.now - start) as f64 / (end - start) as f64)
    }

    fn highlights(self, part: &str) -> bool {
        highlights_part(self.player, part)
    }

    fn hides(self, part: &str) -> bool {
        self.options.hides(part)
    }

    /// The tables and indexes of a shard. Empty while its machine is down.
    fn grids(self, shard: usize) -> &'s [Grid] {
        grids(self.stored, shard)
    }

    /// A row in its owner's color. The style sheet draws each `look`, and `note` explains it.
    fn row(self, cells: &[String], look: &'static str, note: &str) -> AnyView {
        let is_highlighted =
            cells.iter().any(|cell| self.player.is_highlighted(&Target::Row(cell.clone())));
        let values: Vec<_> =
            cells.iter().map(|cell| view! { <span>{cell.clone()}</span> }).collect();
        view! {
            <div class="diagram-row" data-look=look data-evidence=is_highlighted
                style=("--hue", row_color(cells))>
                {values}<small>{note.to_owned()}</small>
            </div>
        }
        .into_any()
    }
}

fn grids(stored: &CloseupView, shard: usize) -> &[Grid] {
    stored.shards.get(shard).and_then(|card| card.tables.as_deref()).unwrap_or_default()
}

/// Whether every shard is running, and its grids hold all its rows.
fn shows_every_row(stored: &CloseupView) -> bool {
    let is_complete = |grids: &Vec<Grid>| grids.iter().all(|grid| grid.omitted_rows == 0);
    stored.shards.iter().all(|card| card.tables.as_ref().is_some_and(is_complete))
}

/// The scenario's diagram, or else the close-up of rows.
pub(crate) fn picture(player: Player, cluster: usize) -> AnyView {
    let mechanism = Memo::new(move |_| Mechanism::of(&player.text.read()));
    let choose = move || match mechanism.get() {
        Some(mechanism) => untrack(|| diagram_if_it_fits(player, cluster, mechanism)),
        None => untrack(|| crate::closeup::picture(player, cluster)),
    };
    choose.into_any()
}

/// Switches between the diagram and the close-up, since a run may outgrow its diagram halfway.
fn diagram_if_it_fits(player: Player, cluster: usize, mechanism: Mechanism) -> AnyView {
    let journal = player.watch_whole_run(move |session| Journal::of(session, cluster));
    let stored = player.watch_sampled(move |session| stored_rows(session, cluster));
    let sampled_at = player.watch_sampled(|session| session.now().0);
    let continent_map = Memo::new(move |_| {
        sampled_at.track();
        stored.track();
        let map = player.read(|session| region_map(session, cluster))?;
        (map.regions.len() == continents::REGIONS).then_some(map)
    });
    let fits = Memo::new(move |_| {
        let has_continents = continent_map.read().is_some();
        let (journal, stored, now) = (journal.read(), stored.read(), sampled_at.get());
        journal
            .as_ref()
            .is_some_and(|journal| mechanism.fits(journal, &stored, has_continents, now))
    });
    let choose = move || {
        if fits.get() {
            return untrack(|| diagram(player, cluster, mechanism, journal, stored, continent_map));
        }
        let rows = untrack(|| crate::closeup::picture(player, cluster));
        view! { {rows}<p class="diagram-unfit">"The diagram does not fit this run, so its rows are shown."</p> }
            .into_any()
    };
    choose.into_any()
}

/// The rows at the playhead. The close-up also lists the entries that an asynchronous index still
/// lacks. They are removed, because a diagram takes every row of a grid to be stored.
fn stored_rows(session: &Session, cluster: usize) -> CloseupView {
    let mut stored = closeup_view(session, cluster, None).unwrap_or_default();
    for grid in stored.shards.iter_mut().flat_map(|card| card.tables.iter_mut().flatten()) {
        grid.rows.retain(|row| row.state != RowState::Pending);
    }
    stored
}

/// Redraws the mechanism in every frame, so that its messages move smoothly.
fn diagram(
    player: Player,
    cluster: usize,
    mechanism: Mechanism,
    journal: Memo<Option<Journal>>,
    stored: Memo<CloseupView>,
    continent_map: Memo<Option<RegionMapView>>,
) -> AnyView {
    let facts = Memo::new(move |_| journal.read().as_ref().map_or_default(Facts::of));
    let latency =
        player.watch_sampled(move |session| region_latency(session, cluster).map(|time| time.0));
    publish_name_colors(move || {
        facts.read().people.iter().map(|name| (name.clone(), name_color(name))).collect()
    });
    publish_message_labels(cluster, move || {
        journal.read().as_ref().map_or_default(index_build::message_labels)
    });
    let draw = move || {
        unsubscribe_on_cleanup();
        let now = player.render_time();
        let (scenario, journal) = (player.text.read(), journal.read());
        let (stored, facts) = (stored.read(), facts.read());
        let options = &CloseupOptions::parse(&scenario);
        let scene = Scene {
            player,
            options,
            journal: journal.as_ref()?,
            stored: &stored,
            facts: &facts,
            now,
        };
        Some(match mechanism {
            Mechanism::Failover => failover::draw(scene),
            Mechanism::Resharding => resharding::draw(scene),
            Mechanism::IndexBuild => index_build::draw(scene),
            Mechanism::Regions => match &*continent_map.read() {
                Some(map) => continents::draw(scene, map),
                None => regions::draw(scene, latency.get()),
            },
        })
    };
    draw.into_any()
}

/// Whether a value names a person, as `Ann` and `ann@eu` do.
fn is_name(value: &str) -> bool {
    value.starts_with(char::is_uppercase) || value.contains('@')
}

/// The people of the course have their colors from the close-up. Any other name goes by its initial.
fn name_color(name: &str) -> String {
    let initial = name.bytes().next().unwrap_or_default().to_ascii_lowercase();
    hue(person_color(name).or(Some(usize::from(initial.saturating_sub(b'a')))))
}

/// The color of the first person whom a row names, so that a row and its copies look alike.
fn row_color(cells: &[String]) -> String {
    let name = cells.iter().find(|cell| is_name(cell));
    name.map_or_else(|| hue(None), |name| name_color(name))
}

/// The style of a row, with the words that explain it. See [`Scene::row`].
struct RowStyle {
    look: &'static str,
    note: &'static str,
}

/// The style of a stored row about which a diagram has nothing else to say.
fn describe_state(state: &RowState) -> RowStyle {
    match state {
        RowState::UncommittedWrite | RowState::UncommittedDelete => {
            RowStyle { look: "pending", note: "uncommitted" }
        }
        RowState::LockedBy(_) => RowStyle { look: "plain", note: "locked" },
        _ => RowStyle { look: "plain", note: "" },
    }
}

fn column_names(grid: Option<&Grid>) -> AnyView {
    let columns = grid.into_iter().flat_map(|grid| &grid.columns);
    let names: Vec<_> =
        columns.map(|column| view! { <span>{column.name.clone()}</span> }).collect();
    view! { <div class="diagram-columns">{names}</div> }.into_any()
}

/// The position of `moment` between `start` and `end`, as a CSS percentage.
fn percent(moment: u64, start: u64, end: u64) -> String {
    let share = moment.saturating_sub(start) as f64 / end.saturating_sub(start).max(1) as f64;
    format!("{:.2}%", 100.0 * share.min(1.0))
}

fn millis(micros: u64) -> String {
    format!("{} ms", (micros + 500) / 1000)
}

#[cfg(test)]
mod tests {
    use super::Mechanism;
    use wasm_bindgen_test::wasm_bindgen_test;

    #[wasm_bindgen_test]
    fn a_diagram_is_drawn_only_on_request() {
        let scenario = "at 1s admin: run \"alter table orders shard by hash (customer)\"";
        assert_eq!(Mechanism::of(scenario), None);
        let requested = format!("# closeup: show resharding\n{scenario}");
        assert_eq!(Mechanism::of(&requested), Some(Mechanism::Resharding));
    }
}
