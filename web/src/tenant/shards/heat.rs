//! A map of the shards, or of the keys of regions, over time: how much was read and written, when a shard went to another
//! group, and where regions begin.

use shardlab_view::prelude::*;

use super::choice::Choice;
use crate::layout::unit;
use crate::player::Player;
use crate::player::fact::Time;
use crate::views::chart::{Heat, HeatMap, Scale};
use crate::widgets::button::Button;
use shardlab::labs::shards;
use shardlab::labs::shards::heat::{Area, Count, Map, Row};

/// The map has so many columns and rows at most.
const COLUMNS: usize = 48;
const ROWS: usize = 32;
/// The size of a cell, in the drawing's own measure.
const CELL: (usize, usize) = (10, 12);
/// So many shades; the first is for nothing.
const SHADES: u32 = 6;

/// What is shown.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum What {
    All,
    Reads,
    Writes,
    Bytes,
    Cpu,
    Latency,
    Queue,
    Failed,
}

const WHATS: [(What, &str); 8] = [
    (What::All, "All"),
    (What::Reads, "Reads"),
    (What::Writes, "Writes"),
    (What::Bytes, "Bytes"),
    (What::Cpu, "CPU"),
    (What::Latency, "Latency"),
    (What::Queue, "Queue"),
    (What::Failed, "Failed"),
];

impl What {
    /// How much that is. Of latencies it is the mean, of a queue the time that all spent in it.
    fn of(self, it: Count) -> u64 {
        match self {
            Self::All => u64::from(it.reads) + u64::from(it.writes),
            Self::Reads => u64::from(it.reads),
            Self::Writes => u64::from(it.writes),
            Self::Bytes => it.bytes,
            Self::Cpu => it.worked.0,
            Self::Queue => it.waited.0,
            Self::Failed => u64::from(it.failed),
            Self::Latency => it.took.0.checked_div(u64::from(it.answered)).unwrap_or(0),
        }
    }

    /// Its unit.
    fn unit(self) -> &'static str {
        match self {
            Self::All => "operations",
            Self::Reads => "reads",
            Self::Writes => "writes",
            Self::Bytes => "bytes",
            Self::Failed => "failures",
            Self::Cpu | Self::Latency | Self::Queue => "us",
        }
    }
}

/// The maps of all stores of a run.
fn maps(player: Player) -> Signal<Vec<(String, Map)>> {
    player.watch(|session| {
        let views = session.views::<shards::Process>();
        views
            .filter_map(|it| {
                Some((it.site.name().to_owned(), Map::now(it, (COLUMNS, ROWS), None)?))
            })
            .collect::<Vec<_>>()
    })
}

fn buttons(what: RwSignal<What>) -> View {
    let buttons = WHATS.map(|(one, label)| {
        view! {
            <Button label=label class="small" pressed=Signal::memo(move || what.get() == one) on_press=move |()| what.set(one) />
        }
    });
    view! { <div class="button-row">{buttons.into_iter().collect_view()}</div> }
}

/// The maps among the results, on an axis of time.
pub fn charts(player: Player) -> View {
    let (maps, what) = (maps(player), RwSignal::new(What::All));
    let count = Signal::memo(move || maps.with(Vec::len));
    let chart = move |at: usize| {
        let heat = Signal::memo(move || {
            maps.with(|maps| maps.get(at).map(|it| charted(&it.1, what.get())).unwrap_or_default())
        });
        let name = move || maps.with(|maps| maps.get(at).map(|it| it.0.clone()));
        view! { <div><b>{name}</b>{buttons(what)}<HeatMap player=player heat=heat /></div> }
    };
    view! { {move || (0..count.get()).map(chart).collect_view()} }
}

fn charted(map: &Map, what: What) -> Heat {
    let (unit, each) =
        if what == What::Queue { ("waiting", map.stretch.0) } else { (what.unit(), 1) };
    let row = |row: &Row| row.counts.iter().map(|it| what.of(*it).div_ceil(each)).collect();
    let stretch = map.stretch.0 as f64;
    Heat {
        title: "Shards, up to the moment shown",
        names: map.rows.iter().map(|row| row.name.clone()).collect(),
        rows: map.rows.iter().map(row).collect(),
        stretch,
        end: stretch * map.rows.first().map_or(0, |row| row.counts.len()) as f64,
        scale: Scale { unit, rate: false, wide: true },
    }
}

/// The maps beside the stage, with moves and the edges of regions.
pub fn heat(player: Player) -> View {
    let what = RwSignal::new(What::All);
    let count = player.watch_text(|session| session.of::<shards::Process>().len());
    view! {
        {buttons(what)}
        {move || (0..count.get()).map(|store| one(player, store, what)).collect_view()}
    }
}

fn one(player: Player, store: usize, what: RwSignal<What>) -> View {
    let zoom = RwSignal::new(None::<Area>);
    let map = player.watch(move |session| {
        let view = session.views::<shards::Process>().nth(store)?;
        zoom.with(|zoom| Map::now(view, (COLUMNS, ROWS), zoom.as_ref()))
            .filter(|it| it.columns() > 0)
    });
    let name = player.watch_text(move |session| {
        session
            .sites::<shards::Process>()
            .nth(store)
            .map(|it| it.name().to_owned())
            .filter(|it| !it.is_empty())
    });
    let choice = Choice::new(player, store, map, zoom);
    let is_there = Signal::memo(move || map.with(Option::is_some));
    let of = move |draw: fn(&Map, What) -> View| {
        move || map.with(|map| map.as_ref().map(|map| draw(map, what.get())))
    };
    let figure = move || {
        if !is_there.get() {
            return view! { <p class="quiet">"Nothing was read or written yet."</p> };
        }
        let labels = of(|map, _| {
            map.rows.iter().map(|row| view! { <li>{row.name.clone()}</li> }).collect_view()
        });
        view! {
            <figure class="heat" data-role="heat">
                {move || name.get().map(|name| view! { <b>{name}</b> })}
                <div>
                    <ol aria-hidden="true">{labels}</ol>
                    {choice.frame(view! { {of(picture)} })}
                </div>
                <figcaption>{of(|map, what| said(map, what).into_view())}</figcaption>
            </figure>
        }
    };
    view! { {figure}{choice.chosen()} }
}

fn picture(map: &Map, what: What) -> View {
    let most = map.rows.iter().flat_map(|row| &row.counts).map(|it| what.of(*it)).max();
    let most = most.unwrap_or(0);
    let (width, height) = (map.columns() * CELL.0, map.rows.len() * CELL.1);
    let shades = (1..SHADES).map(|shade| {
        view! { <path class=format!("heat-{shade}") d=cells(map, what, most, shade)></path> }
    });
    view! {
        <svg viewBox=format!("0 0 {width} {height}") preserveAspectRatio="none" aria-hidden="true">
            {shades.collect_view()}
            <path class="heat-moves" d=moves(map)></path>
            <path class="heat-edges" d=edges(map, width)></path>
        </svg>
    }
}

/// Where a moment lies, from the left.
fn across(map: &Map, at: Time) -> f64 {
    (at.0 as f64 - map.from.0 as f64) * CELL.0 as f64 / map.stretch.0 as f64
}

/// The shade of a number: each is for twice as much as the one before.
fn shade(count: u64, most: u64) -> u32 {
    match count {
        0 => 0,
        _ => (SHADES - 1).saturating_sub((most / count).ilog2()).max(1),
    }
}

/// The cells of a shade.
fn cells(map: &Map, what: What, most: u64, wanted: u32) -> String {
    let mut path = String::new();
    for (y, row) in map.rows.iter().enumerate() {
        for (x, count) in row.counts.iter().enumerate() {
            if shade(what.of(*count), most) == wanted {
                let (left, top) = (x * CELL.0, y * CELL.1);
                path += &format!("M{left} {top}h{}v{}h-{}z", CELL.0, CELL.1 - 1, CELL.0);
            }
        }
    }
    path
}

/// A line for each move, where the new owner began to serve.
fn moves(map: &Map) -> String {
    let mut path = String::new();
    for (y, row) in map.rows.iter().enumerate() {
        for at in &row.moves {
            let x = across(map, *at);
            path += &format!("M{x:.1} {}v{}", y * CELL.1, CELL.1 - 1);
        }
    }
    path
}

/// A line for the first key of each region, as long as it is that.
fn edges(map: &Map, width: usize) -> String {
    let mut path = String::new();
    for edge in &map.edges {
        let y = f64::from(edge.place) * CELL.1 as f64 / 1_000.0;
        let end = edge.upto.map_or(width as f64, |upto| across(map, upto));
        path += &format!("M{:.1} {y:.1}H{end:.1}", across(map, edge.from));
    }
    path
}

/// The map in a few sentences: who has most, and what shades, columns and lines are.
fn said(map: &Map, what: What) -> String {
    let sum = |row: &Row| what.of(row.counts.iter().copied().fold(Count::default(), Count::and));
    let all: u64 = map.rows.iter().map(sum).sum();
    let most = map.rows.iter().flat_map(|row| &row.counts).map(|it| what.of(*it)).max();
    let (most, column) = (most.unwrap_or(0) as f64, unit::time(map.stretch.0 as f64));
    let Some(busiest) = map.rows.iter().max_by_key(|row| sum(row)) else { return String::new() };
    if most == 0.0 && what == What::Cpu && map.overhead.0 == 0 {
        return "Work takes no time here. A line such as \"node message 100us\" gives it a cost."
            .to_owned();
    }
    if most == 0.0 {
        return format!("Every cell is empty. A column is {column}.");
    }
    let (name, own) = (&busiest.name, sum(busiest));
    let who = match (map.edges.is_empty(), what) {
        (true, What::Latency) => format!("{name} answers slowest, in"),
        (false, What::Latency) => format!("The keys from {name} on are answered slowest, in"),
        (true, _) => format!("{name} has"),
        (false, _) => format!("The keys from {name} on have"),
    };
    let queue = |waited: f64| format!("{:.2} operations waiting", waited / map.stretch.0 as f64);
    let much = match what {
        What::Queue => format!(
            "the longest queue: {} on average",
            queue(own as f64 / busiest.counts.len() as f64)
        ),
        What::Latency => format!("{} on average", unit::amount(own as f64, what.unit())),
        _ => {
            let share = unit::percent(own as f64 / all.max(1) as f64);
            format!("{share} of {}", unit::amount(all as f64, what.unit()))
        }
    };
    let lines = match map.edges.len() {
        0 => "a line marks each move",
        _ => "a region begins at each line from left to right",
    };
    let strongest = if what == What::Queue { queue(most) } else { unit::amount(most, what.unit()) };
    let rest = match what {
        What::Cpu => format!(
            " Heartbeats, acknowledgements and all else without a key took {} so far.",
            unit::time(map.overhead.0 as f64)
        ),
        _ => String::new(),
    };
    format!(
        "{who} {much}.{rest} The strongest color stands for {strongest}, each fainter shade for half as much. A column is {column}; {lines}."
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_shade_is_for_twice_as_much() {
        let shades = [0, 1, 5, 10, 20, 40, 80].map(|count| shade(count, 80));
        assert_eq!(shades, [0, 1, 1, 2, 3, 4, 5]);
    }
}
