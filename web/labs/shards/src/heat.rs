//! Heat maps of load per shard or key range over time, with migrations and region boundaries.

use leptos::prelude::*;
use shardlab_lab_shards::heat::{Area, Count, Map, Row};
use shardlab_lab_shards::view_model;
use shardlab_layout::unit;
use shardlab_ui::player::Player;
use shardlab_ui::player::fact::Time;
use shardlab_ui::views::chart::{Heat, HeatMap, Scale};
use shardlab_ui::widgets::button::Button;

use super::choice::{Choice, SelectionDetails, SelectionFrame};

const COLUMNS: usize = 48;
const ROWS: usize = 32;
/// Width and height in SVG units.
const CELL: (usize, usize) = (10, 12);
/// Includes shade 0, for empty cells.
const SHADES: u32 = 6;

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
    /// Latency is a mean; queue is the total waiting time.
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

#[component]
fn MetricButtons(what: RwSignal<What>) -> impl IntoView {
    let buttons = WHATS.map(|(one, label)| {
        view! {
            <Button label=label class="small" pressed=Memo::new(move |_| what.get() == one) on_press=move |()| what.set(one) />
        }
    });
    view! { <div class="button-row">{buttons.into_iter().collect_view()}</div> }
}

/// The heat maps in the results.
#[component]
pub(crate) fn Charts(player: Player) -> impl IntoView {
    let what = RwSignal::new(What::All);
    let clusters = player.watch_text(view_model::clusters);
    view! {
        <For each=move || clusters.get() key=|cluster| *cluster let:cluster>
            <StoreChart player cluster what />
        </For>
    }
}

#[component]
fn StoreChart(player: Player, cluster: usize, what: RwSignal<What>) -> impl IntoView {
    let name = player.watch_text(move |session| view_model::name(session, cluster));
    let map =
        player.watch(move |session| view_model::heat_map(session, cluster, (COLUMNS, ROWS), None));
    let heat = Memo::new(move |_| {
        map.read().as_ref().map(|map| charted(map, what.get())).unwrap_or_default()
    });
    view! {
        <Show when=move || map.read().is_some()>
            <div><b>{move || name.get()}</b><MetricButtons what /><HeatMap player heat /></div>
        </Show>
    }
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

/// The interactive heat maps beside the stage.
#[component]
pub(crate) fn HeatPanel(player: Player) -> impl IntoView {
    let what = RwSignal::new(What::All);
    let clusters = player.watch_text(view_model::clusters);
    view! {
        <MetricButtons what />
        <For each=move || clusters.get() key=|cluster| *cluster let:cluster>
            <StoreHeat player cluster what />
        </For>
    }
}

#[component]
fn StoreHeat(player: Player, cluster: usize, what: RwSignal<What>) -> impl IntoView {
    let name = player.watch_text(move |session| view_model::name(session, cluster));
    let zoom = RwSignal::new(None::<Area>);
    let map = player.watch(move |session| {
        view_model::heat_map(session, cluster, (COLUMNS, ROWS), zoom.read().as_ref())
            .filter(|map| map.columns() > 0)
    });
    let choice = Choice::new(player, cluster, map, zoom);
    let label = |row: &Row| view! { <li>{row.name.clone()}</li> };
    let fallback = || view! { <p class="quiet">"Nothing was read or written yet."</p> };
    view! {
        <Show when=move || map.read().is_some() fallback>
            <figure class="heat" data-role="heat">
                {move || name.get().map(|name| view! { <b>{name}</b> })}
                <div>
                    <ol aria-hidden="true">{move || map.read().iter().flat_map(|map| &map.rows).map(label).collect_view()}</ol>
                    <SelectionFrame choice>{move || map.read().as_ref().map(|map| picture(map, what.get()))}</SelectionFrame>
                </div>
                <figcaption>{move || map.read().as_ref().map(|map| said(map, what.get()))}</figcaption>
            </figure>
        </Show>
        <SelectionDetails choice />
    }
}

fn picture(map: &Map, what: What) -> impl IntoView + use<> {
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

fn across(map: &Map, at: Time) -> f64 {
    (at.0 as f64 - map.from.0 as f64) * CELL.0 as f64 / map.stretch.0 as f64
}

/// A logarithmic scale: each shade doubles the previous one.
fn shade(count: u64, most: u64) -> u32 {
    match count {
        0 => 0,
        _ => (SHADES - 1).saturating_sub((most / count).ilog2()).max(1),
    }
}

/// The SVG path of all cells with one shade.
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

/// A line at each region's start key, for the lifetime of that boundary.
fn edges(map: &Map, width: usize) -> String {
    let mut path = String::new();
    for edge in &map.edges {
        let y = f64::from(edge.place) * CELL.1 as f64 / 1_000.0;
        let end = edge.upto.map_or(width as f64, |upto| across(map, upto));
        path += &format!("M{:.1} {y:.1}H{end:.1}", across(map, edge.from));
    }
    path
}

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
