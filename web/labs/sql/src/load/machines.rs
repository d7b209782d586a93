//! The machines of the load picture, and the requests that flow to them and queue in front of them.
//!
//! Overload is easier to see as a pile than as a number. The clients stand at the top, and a stream
//! runs down to each machine, as wide and as densely dotted as its rate. Requests that the machine
//! has yet to serve pile up at the end of its stream, one dot each. A ring around the machine's
//! pictogram shows its utilization. For example, a machine that is sent 60 requests per second and
//! serves 50 has a full ring, and its pile grows by ten dots each second.
//!
//! The machines of a tier have columns of equal width, so a stream's curve follows from the
//! column's position and nothing has to be measured in the browser.

use super::contents;
use leptos::prelude::*;
use shardlab_lab_sql::view::inspect::load::{Bar, Contents, LoadView, Machine, MachineKind, Queue};
use shardlab_ui::closeup::marks::highlights_part;
use shardlab_ui::player::{Player, Target};
use std::collections::BTreeMap;

const MAX_QUEUE_DOTS: u64 = 200;
/// The possible distances between the dots of a stream, in pixels. Each divides the distance that the
/// dots travel in one cycle of the `load-flow` animation, so that the cycle repeats without a jump.
const DOT_SPACINGS: [u64; 6] = [12, 16, 24, 32, 48, 96];
/// Leaves a gateway's card beside the incoming stream, and curves away to the left.
const REFUSAL_PATH: &str = "M47 100Q43 20 24 30";

/// The course and the scale of the stream that reaches one machine.
struct Inflow {
    path: String,
    /// The part of the machine's rate that is drawn as retries.
    retries: u64,
    full_rate: u64,
}

pub(super) fn draw(
    player: Player,
    load: &LoadView,
    unanswered: Option<u64>,
    key_ranges: &BTreeMap<String, String>,
) -> AnyView {
    let full_rate = load.full_rate;
    let tier = |(depth, machines): (usize, &Vec<Machine>)| {
        // Retries are counted at the clients, so only an undivided stream from them can show them.
        let retries = if depth == 0 && machines.len() == 1 { load.retries_per_second } else { 0 };
        let draw_column = |(position, machine): (usize, &Machine)| {
            let inflow = Inflow { path: stream_path(position, machines.len()), retries, full_rate };
            column(player, machine, &inflow, key_ranges.get(&machine.name))
        };
        let columns = Vec::from_iter(machines.iter().enumerate().map(draw_column));
        view! { <div class="load-tier" style=("--count", machines.len().to_string())>{columns}</div> }
    };
    let tiers = Vec::from_iter(load.tiers.iter().enumerate().map(tier));
    // A request that waits for a connection is in no machine's queue, so the clients count it.
    let has_pool =
        |machine: &Machine| matches!(machine.contents, Some(Contents::Connections { .. }));
    let unanswered = unanswered.filter(|_| load.tiers.iter().flatten().any(has_pool));
    view! { {clients(player, load, unanswered)} {tiers} }.into_any()
}

/// The clients, with their new requests and retries apart if there are retries or a budget.
fn clients(player: Player, load: &LoadView, unanswered: Option<u64>) -> AnyView {
    let retries = load.retries_per_second;
    let attempts = (retries > 0 || load.retry_budget.is_some()).then(|| {
        let new = load.requests_per_second.saturating_sub(retries);
        let parts = [("New", new), ("Retries", retries)]
            .map(|(label, per_second)| Bar { label: label.into(), per_second });
        bars(player, &parts, load.full_rate)
    });
    view! {
        <div class="load-clients" data-evidence=highlights_part(player, "clients")>
            <b data-pictogram="people">"Clients"</b>
            {load.retry_budget.as_ref().map(|budget| contents::bucket(player, budget))}
            {attempts}
            {unanswered.map(|count| view! { <p class="load-backlog"><b>{count}</b>" unanswered"</p> })}
        </div>
    }
    .into_any()
}

/// The parts of a rate. All bars share one scale, so that those of different machines can be
/// compared.
fn bars(player: Player, bars: &[Bar], full_rate: u64) -> AnyView {
    let bar = |bar: &Bar| {
        let is_highlighted = player.is_highlighted(&Target::Row(bar.label.clone()));
        let share = contents::share(bar.per_second, full_rate);
        view! {
            <li class="hued" data-label=bar.label.clone() style=("--share", share)
                data-evidence=is_highlighted>
                <span>{bar.label.clone()}</span><b>{format!("{}/s", bar.per_second)}</b>
            </li>
        }
    };
    let items = Vec::from_iter(bars.iter().map(bar));
    view! { <ul class="load-bars">{items}</ul> }.into_any()
}

/// The SVG path from the middle of a tier to one of its columns, in percent of that column.
fn stream_path(position: usize, column_count: usize) -> String {
    let source = 50.0 * column_count as f64 - 100.0 * position as f64;
    format!("M{source} 0C{source} 26 50 6 50 36V100")
}

/// The distance between the dots of a stream, which doubles when the rate halves.
fn dot_spacing(rate: u64, full_rate: u64) -> u64 {
    let exact = DOT_SPACINGS[0] * full_rate / rate.max(1);
    DOT_SPACINGS.into_iter().min_by_key(|spacing| spacing.abs_diff(exact)).unwrap_or(exact)
}

/// A band of moving dots. The style sheet colors and places it by its `kind`.
fn stream(kind: &'static str, path: &str, rate: u64, full_rate: u64) -> AnyView {
    view! {
        <svg viewBox="0 0 100 100" preserveAspectRatio="none" aria-hidden="true"
            data-stream=kind style=("--share", contents::share(rate, full_rate))>
            <path d=path.to_owned()></path>
            <path d=path.to_owned() stroke-dasharray=format!("0 {}", dot_spacing(rate, full_rate))></path>
        </svg>
    }
    .into_any()
}

/// The streams in front of a machine. Retries run beside the new requests, and refusals bounce off.
fn streams(machine: &Machine, inflow: &Inflow) -> Vec<AnyView> {
    let Inflow { ref path, retries, full_rate } = *inflow;
    let rate = machine.requests_per_second;
    let mut drawn = Vec::new();
    if retries > 0 && rate > retries {
        drawn.push(stream("new", path, rate - retries, full_rate));
        drawn.push(stream("retries", path, retries, full_rate));
    } else {
        drawn.push(stream("all", path, rate, full_rate));
    }
    let refused = machine.bars.iter().find(|bar| bar.label == "Refused" && bar.per_second > 0);
    drawn.extend(refused.map(|bar| stream("refused", REFUSAL_PATH, bar.per_second, full_rate)));
    drawn
}

/// A machine's card, below its stream and its queue.
fn column(
    player: Player,
    machine: &Machine,
    inflow: &Inflow,
    key_range: Option<&String>,
) -> AnyView {
    let full_rate = inflow.full_rate;
    let rate = machine.requests_per_second;
    let batch = machine.writes_per_request.filter(|_| rate > 0);
    let is_highlighted = player.is_highlighted(&Target::Node(machine.name.clone()));
    let pile = machine.queue.as_ref().map(|waiting| queue(player, waiting));
    // A write buffer has already accepted its writes, so they are inside it and share its fate.
    let (in_front, inside) =
        if machine.kind == MachineKind::WriteBuffer { (None, pile) } else { (pile, None) };
    view! {
        <div class="load-machine">
            <div class="load-pipe" class:idle={rate == 0} style=("--share", contents::share(rate, full_rate))>
                {streams(machine, inflow)}
                <b>
                    {format!("{rate}/s")}
                    {batch.map(|writes| view! { <small>{format!(" of +{writes} each")}</small> })}
                </b>
                {in_front}
            </div>
            <div class="load-card" class:faulty=machine.fault.is_some() data-evidence=is_highlighted>
                {heading(player, machine)}
                {key_range.cloned().map(|range| view! { <p class="load-range">{range}</p> })}
                {machine.contents.as_ref().map(|held| contents::draw(player, held))}
                {bars(player, &machine.bars, full_rate)}
                {inside}
            </div>
        </div>
    }
    .into_any()
}

/// A machine's pictogram within its gauge, beside its name, its utilization and any fault.
fn heading(player: Player, machine: &Machine) -> AnyView {
    let pictogram = match machine.kind {
        MachineKind::Gateway => "router",
        MachineKind::WriteBuffer => "server",
        MachineKind::Cache => "memory",
        MachineKind::Storage => "database",
    };
    // Queueing delay grows steeply with utilization, so the warning comes well before 100 %.
    let tone = machine.busy_percent.map(|percent| match percent {
        90.. => "fault",
        75.. => "waiting",
        _ => "good",
    });
    let shows_headroom = highlights_part(player, "headroom");
    let busy = |percent: u32| view! { <span class="load-busy"><b>{format!("{percent}%")}</b>" busy"</span> };
    view! {
        <div class="load-heading" data-load=tone>
            <div class="load-emblem" data-pictogram=pictogram>
                {machine.busy_percent.map(|percent| gauge(percent, shows_headroom))}
            </div>
            <p class="load-name">
                <span><b>{machine.name.clone()}</b>" "<span>{machine.role.clone()}</span></span>
                {machine.busy_percent.map(busy)}
                {machine.fault.clone().map(|fault| view! { <em data-pictogram="bolt">{fault}</em> })}
            </p>
        </div>
    }
    .into_any()
}

/// A ring with a `pathLength` of 100, so that a dash of length n fills n percent of it.
fn gauge(percent: u32, shows_headroom: bool) -> AnyView {
    view! {
        <svg class="load-gauge" viewBox="-50 -50 100 100" aria-hidden="true">
            <circle r="44"></circle>
            <circle r="44" pathLength="100" stroke-dasharray=format!("{percent} 200")></circle>
            {shows_headroom.then(|| view! { <circle class="headroom" r="44" pathLength="100"></circle> })}
        </svg>
    }
    .into_any()
}

/// A dot for each request that waits, a ring if its client has given up, and a cross for each lost
/// write. The style sheet widens the pile by `--length` when it has no room to grow taller.
fn queue(player: Player, queue: &Queue) -> AnyView {
    let dots = |count: u64, class: &'static str| {
        Vec::from_iter((0..count.min(MAX_QUEUE_DOTS)).map(|_| view! { <i class=class></i> }))
    };
    // A queue that is too long to draw loses its oldest dots, so that both kinds remain visible.
    let awaited = queue.length.saturating_sub(queue.abandoned);
    let rings = queue.abandoned.min(MAX_QUEUE_DOTS.saturating_sub(awaited));
    let abandoned = (queue.abandoned > 0).then(|| {
        view! { <span>", "<i class="abandoned"></i><b>{queue.abandoned}</b>" abandoned"</span> }
    });
    let lost = (queue.lost > 0).then(|| view! { <em>", "<b>{queue.lost}</b>" lost"</em> });
    view! {
        <div class="load-queue hued" class:empty={queue.length + queue.lost == 0}
            style=("--length", queue.length.min(MAX_QUEUE_DOTS).to_string())
            data-evidence=highlights_part(player, "queue")>
            <p><b>{queue.length}</b>" "{queue.label}{lost}{abandoned}</p>
            <div aria-hidden="true">{dots(queue.lost, "lost")}{dots(rings, "abandoned")}{dots(awaited, "")}</div>
        </div>
    }
    .into_any()
}

#[cfg(test)]
mod tests {
    use super::*;
    use wasm_bindgen_test::wasm_bindgen_test;

    #[wasm_bindgen_test]
    fn streams_start_in_the_middle_of_their_tier() {
        assert!(stream_path(0, 1).starts_with("M50 0"));
        assert!(stream_path(0, 3).starts_with("M150 0"));
        assert!(stream_path(2, 3).starts_with("M-50 0"));
    }

    #[wasm_bindgen_test]
    fn a_lower_rate_has_sparser_dots() {
        assert_eq!([60, 30, 15, 0].map(|rate| dot_spacing(rate, 60)), [12, 24, 48, 96]);
    }
}
