//! Placement diagrams: hash ring, slot map, range bars and node bars.

use leptos::either::{Either, EitherOf4};
use leptos::prelude::*;
use shardlab_layout::place::Place;
use shardlab_ui::cluster::pointer;
use web_sys::{PointerEvent, WheelEvent};

use super::plan::{Picture, Plan, hue, index_of};
use super::{Desk, words};
use shardlab_lab_placement::view_model::{self, SurveyFact};
use shardlab_layout::chord::Chord;
use shardlab_layout::point::{Frame, Point, angle, short};
use shardlab_layout::{ring, survey as sheet, unit};
use shardlab_ui::player::fact::NodeId;

/// Above this count, keys are drawn as a density plot.
const DOTS_MAX: usize = 500;
const LABELS_MAX: usize = 5;

/// Draws a placement's diagram without its nodes.
pub(super) fn draw(
    desk: Desk,
    cluster: usize,
    fact: &SurveyFact,
    plan: &Plan,
) -> impl IntoView + use<> {
    match &plan.picture {
        Picture::Ring(place) => EitherOf4::A(on_ring(desk, cluster, fact, place, plan)),
        Picture::Map(frame, columns, step) => {
            EitherOf4::B(map(desk, fact, *frame, *columns, *step, plan))
        }
        Picture::Ranges(bars) => EitherOf4::C(ranges(desk, fact, bars, plan)),
        Picture::Bars => EitherOf4::D(ground(plan.frame)),
    }
}

fn ground(frame: Frame) -> impl IntoView {
    view! {
        <rect class="survey-ground" data-role="survey-ground" x=short(frame.x + 8.0) y=short(frame.y + 4.0)
            width=short((frame.width - 16.0).max(0.0)) height=short((frame.height - 8.0).max(0.0))></rect>
    }
}

fn of_node(class: &'static str, node: NodeId, path: String, title: String) -> impl IntoView {
    view! {
        <path class=class d=path style=("--hue", hue(node))><title>{title}</title></path>
    }
}

fn on_ring(
    desk: Desk,
    cluster: usize,
    fact: &SurveyFact,
    place: &Place,
    plan: &Plan,
) -> impl IntoView + use<> {
    let (center, radius) = plan.ring;
    let band = place.band;
    let points: Vec<(u64, usize)> = fact
        .points
        .iter()
        .filter_map(|(position, node)| Some((*position, index_of(fact, *node)?)))
        .collect();
    // One path per node, or per hue if there are many nodes.
    let crowded = plan.marks.is_empty() || desk.is_crowded(fact);
    let slices = ring::slices(&points);
    let owners = if crowded { 8 } else { fact.nodes.len() };
    let mut arcs = vec![String::new(); owners];
    let mut start = slices.first().map_or(0.0, |slice| slice.start);
    for slice in &slices {
        // With many nodes, slices that share a pixel are merged into the last one.
        if crowded && (0.0..1.0).contains(&((slice.end - start) * radius)) {
            continue;
        }
        let start = std::mem::replace(&mut start, slice.end);
        ring::sector(
            &mut arcs[slice.owner % owners],
            center,
            radius - band / 2.0,
            radius + band / 2.0,
            if crowded { start.min(slice.start) } else { slice.start },
            slice.end,
        );
    }
    let dense = slices.len() > 300 && plan.zoom < 4.0;
    let crowd = fact.keys as usize > DOTS_MAX;
    let most = if crowd { (DOTS_MAX as f64 * plan.zoom) as usize } else { DOTS_MAX };
    let inside = radius - band / 2.0;
    let dots = if !desk.small && (!crowd || plan.zoom > 1.0) {
        desk.player.read(|session| view_model::sample_keys(session, cluster, most.min(200_000)))
    } else {
        Vec::new()
    };
    // One path per hue for unmoved keys, then one per hue for moved keys.
    let mut marks = vec![String::new(); 2 * ring::HUES];
    for dot in &dots {
        let at = plan.rim(dot.position, band / 2.0 + 9.0);
        if plan.shows(at) {
            let moved = if dot.node == dot.was { 0 } else { ring::HUES };
            marks[moved + dot.node.0 as usize % ring::HUES] +=
                &format!("M{} {}h0", short(at.x), short(at.y));
        }
    }
    let weights: Vec<f64> = fact.density.iter().map(|count| f64::from(*count)).collect();
    let fullest = weights.iter().copied().fold(0.0, f64::max);
    let positions: Vec<u64> = fact.points.iter().map(|point| point.0).collect();
    let clip = format!("lens-{cluster}");
    let clipped = format!("url(#{clip})");
    let frame = plan.frame;
    let closer = plan.zoom > 1.0;
    let (top, bottom) = if plan.worded { (42.0, 70.0) } else { (0.0, 0.0) };
    view! {
        {closer.then(|| view! {
            <clipPath id=clip><rect x=short(frame.x + 4.0) y=short(frame.y + top) width=short(frame.width - 8.0) height=short((frame.height - top - bottom).max(1.0))></rect></clipPath>
        })}
        <g clip-path=closer.then_some(clipped)
            on:pointermove=move |event: PointerEvent| if !desk.small {
                finger(desk, center, &event, true);
                super::key::point(desk, cluster, center, &event);
            }
            on:pointerdown=move |event: PointerEvent| finger(desk, center, &event, true)
            on:pointerup=move |event: PointerEvent| finger(desk, center, &event, false)
            on:pointercancel=move |event: PointerEvent| finger(desk, center, &event, false)
            on:pointerleave=move |event: PointerEvent| finger(desk, center, &event, false)
            on:wheel=move |event: WheelEvent| if !desk.small { wheel(desk, center, &event) }
        >
            // A zoomed ring fills its frame, so a pinch may start anywhere in it.
            {closer.then(|| ground(frame))}
            <circle class="survey-ground" data-role="survey-ground" cx=short(center.x) cy=short(center.y)
                r=short(radius + band + place.node_radius)></circle>
            // A backdrop for arcs that are too thin to see.
            {(slices.len() > 4_000).then(|| view! {
                <circle class="survey-thin" cx=short(center.x) cy=short(center.y) r=short(radius) stroke-width=short(band)></circle>
            })}
            {arcs
                .into_iter()
                .enumerate()
                .map(|(owner, path)| {
                    let node = fact.nodes.get(owner).filter(|_| !crowded);
                    let title = node.map(|node| format!("{}: {} of the circle", node.name, unit::percent(f64::from(node.share) / 1e6)));
                    of_node(
                        if dense { "arc dense" } else { "arc" },
                        node.map_or(NodeId(owner as u32), |node| node.node),
                        path,
                        title.unwrap_or_default(),
                    )
                })
                .collect_view()}
            {(positions.len() <= 400 || plan.zoom > 3.0).then(|| view! {
                <path class="arc-ticks" d=ring::ticks(&positions, center, inside - 2.0, radius + band / 2.0 + 2.0)></path>
            })}
            {(crowd && !closer).then(|| view! {
                <path class="survey-density" d=ring::density(&weights, center, inside - 2.0, radius * 0.22, fullest)></path>
            })}
            {marks
                .into_iter()
                .enumerate()
                .filter(|(_, path)| !path.is_empty())
                .map(|(place, path)| {
                    let class = match (place >= ring::HUES, radius < 80.0) {
                        (true, false) => "survey-dots moved",
                        (false, false) => "survey-dots",
                        (true, true) => "survey-dots moved fine",
                        (false, true) => "survey-dots fine",
                    };
                    of_node(class, NodeId(place as u32), path, String::new())
                })
                .collect_view()}
            {closer.then(|| names(fact, plan, radius + band / 2.0 + 14.0))}
        </g>
        {(!closer).then(|| streams(fact, plan, place.center))}
    }
}

fn wheel(desk: Desk, center: Point, event: &WheelEvent) {
    if let Some(at) = pointer(event) {
        event.prevent_default();
        let angle = sheet::turn_of(at, center) * std::f64::consts::TAU;
        let factor = if event.delta_y() < 0.0 { 1.25 } else { 0.8 };
        desk.lens.update(|lens| *lens = lens.closer(factor, angle));
    }
}

fn finger(desk: Desk, center: Point, event: &PointerEvent, down: bool) {
    let Some(at) = pointer(event).filter(|_| event.pointer_type() == "touch") else { return };
    let apart = |fingers: &[(i32, f64, f64)]| match fingers {
        [one, other] => Some(Point::new(one.1, one.2).distance(Point::new(other.1, other.2))),
        _ => None,
    };
    let mut fingers = desk.fingers.get_untracked();
    let before = apart(&fingers);
    let id = event.pointer_id();
    match fingers.iter().position(|finger| finger.0 == id) {
        Some(place) if down => fingers[place] = (id, at.x, at.y),
        Some(place) => drop(fingers.remove(place)),
        None if down && fingers.len() < 2 => fingers.push((id, at.x, at.y)),
        None => {}
    }
    if let (Some(before), Some(now), [one, other]) = (before, apart(&fingers), &fingers[..]) {
        let middle = Point::new((one.1 + other.1) / 2.0, (one.2 + other.2) / 2.0);
        let angle = sheet::turn_of(middle, center) * std::f64::consts::TAU;
        desk.lens.update(|lens| *lens = lens.closer(now / before.max(1.0), angle));
    }
    desk.fingers.set(fingers);
}

/// Labels the visible tokens with their node, unless there are too many.
fn names(fact: &SurveyFact, plan: &Plan, radius: f64) -> impl IntoView + use<> {
    let seen: Vec<_> = fact
        .points
        .iter()
        .map(|(position, node)| (plan.ring.0.polar(angle(*position), radius), *node))
        .filter(|(at, _)| plan.shows(*at))
        .take(61)
        .collect();
    if seen.len() > 60 {
        return Vec::new();
    }
    seen.into_iter()
        .filter_map(|(at, node)| {
            let holding = fact.nodes.get(index_of(fact, node)?)?;
            Some(words("inner-name", at.x, at.y + 4.0, holding.name.clone()))
        })
        .collect()
}

/// Draws the keys moved by the last change as chords between nodes.
fn streams(fact: &SurveyFact, plan: &Plan, center: Point) -> impl IntoView + use<> {
    let most = fact.pairs.iter().map(|pair| pair.2).max().unwrap_or(0).max(1);
    let spot = |name: &str| {
        let index = fact.nodes.iter().position(|node| node.name == name)?;
        plan.marks.get(index).map(|frame| frame.center())
    };
    let mut pairs: Vec<_> = fact.pairs.iter().collect();
    pairs.sort_by_key(|pair| std::cmp::Reverse(pair.2));
    pairs.truncate(60);
    let crowded = pairs.len() > LABELS_MAX * 3;
    pairs
        .into_iter()
        .enumerate()
        .filter_map(|(place, (from, to, count))| {
            // A removed node is placed at the center.
            let (a, b) = (spot(from).unwrap_or(center), spot(to).unwrap_or(center));
            if a == b {
                return None;
            }
            let chord = Chord::between(a, 12.0, b, 14.0, 3.0);
            let width = 1.0 + 7.0 * f64::from(*count) / f64::from(most);
            let middle = chord.at(0.5);
            // A label must not overlap a node.
            let is_free = || plan.marks.iter().all(|it| it.center().distance(middle) > 28.0);
            let title = format!("{} keys from {from} to {to}", unit::grouped(u64::from(*count)));
            Some(view! {
                <g class="survey-stream" data-role="survey-stream" data-count=*count>
                    <path class="stream-bed" d=chord.bow(center, 0.16) stroke-width=short(width)><title>{title}</title></path>
                    {(plan.worded && !crowded && place < LABELS_MAX && plan.ring.1 > 90.0 && is_free())
                        .then(|| words("survey-count", middle.x, middle.y + 4.0, unit::count(f64::from(*count))))}
                </g>
            })
        })
        .collect_view()
}

fn map(
    desk: Desk,
    fact: &SurveyFact,
    frame: Frame,
    columns: usize,
    step: usize,
    plan: &Plan,
) -> impl IntoView + use<> {
    let owners: Vec<usize> = fact
        .pieces
        .iter()
        .step_by(step.max(1))
        .map(|node| index_of(fact, *node).unwrap_or(usize::MAX))
        .collect();
    let told = if step > 1 {
        format!("every {step}th of {} pieces, row by row", unit::grouped(fact.pieces.len() as u64))
    } else {
        format!("{} pieces, row by row", unit::grouped(fact.pieces.len() as u64))
    };
    let names = plan.worded.then(|| runs(fact, &owners, columns, frame));
    view! {
        {ground(plan.frame)}
        {if desk.is_crowded(fact) {
            let known = |owner: &usize| if *owner < fact.nodes.len() { owner % ring::HUES } else { *owner };
            let hues: Vec<usize> = owners.iter().map(known).collect();
            Either::Left(by_hue("survey-cells", &|hue| sheet::cells(&hues, hue, columns, frame)))
        } else {
            let all = fact.nodes.iter().enumerate();
            Either::Right(all.map(|(owner, node)| of_node("survey-cells", node.node, sheet::cells(&owners, owner, columns, frame), node.name.clone()))
                .collect_view())
        }}
        {names}
        {plan.worded.then(|| words("survey-note", frame.center().x, frame.y + frame.height + 13.0, super::fit(told, frame.width)))}
    }
}

/// Labels each sufficiently large run of slots that have the same owner.
fn runs(
    fact: &SurveyFact,
    owners: &[usize],
    columns: usize,
    frame: Frame,
) -> impl IntoView + use<> {
    let columns = columns.max(1);
    let width = frame.width / columns as f64;
    let height = frame.height / owners.len().div_ceil(columns).max(1) as f64;
    let mut names = Vec::new();
    let mut at = 0;
    while at < owners.len() {
        let run = owners[at..].iter().take_while(|one| **one == owners[at]).count();
        let middle = at + run / 2;
        let (row, column) = (middle / columns, middle % columns);
        // Only the part of the run in its middle row can hold the label.
        let seen = (at + run).min((row + 1) * columns) - at.max(row * columns);
        let high = height * (run as f64 / columns as f64).max(1.0);
        if high >= 12.0
            && seen as f64 * width > 26.0
            && let Some(node) = fact.nodes.get(owners[at])
        {
            let x = frame.x + (column as f64 + 0.5) * width;
            let y = frame.y + (row as f64 + 0.5) * height + 4.0;
            names.push(words("survey-label", x, y, node.name.clone()));
        }
        at += run;
    }
    names
}

fn ranges(desk: Desk, fact: &SurveyFact, bars: &[Frame], plan: &Plan) -> impl IntoView + use<> {
    if desk.is_crowded(fact) {
        let owner = |at: usize| fact.ranges.get(at).map(|range| range.node.0 as usize % ring::HUES);
        let cells = by_hue("survey-cells", &|hue| boxes(bars, |at| owner(at) == Some(hue)));
        return Either::Left((ground(plan.frame), cells));
    }
    let one = |range: &view_model::RangeFact, bar: &Frame| {
        let owner = index_of(fact, range.node).and_then(|index| fact.nodes.get(index));
        let name = owner.map_or("", |node| &node.name);
        let (x, wide) = (bar.center().x, plan.worded && bar.width > 26.0);
        let start = if range.start.is_empty() { "–" } else { &range.start };
        let title =
            format!("from {start}: {} keys on {name}", unit::grouped(u64::from(range.keys)));
        let mut path = String::new();
        let _ = std::fmt::Write::write_fmt(
            &mut path,
            format_args!(
                "M{} {}h{}v{}h-{}z",
                short(bar.x),
                short(bar.y),
                short(bar.width),
                short(bar.height),
                short(bar.width)
            ),
        );
        let (count, room) = (start.chars().count(), (bar.width / 6.6) as usize);
        let tail: String =
            start.chars().skip(count.saturating_sub(room.saturating_sub(1))).collect();
        let short_start = if count > room { format!("…{tail}") } else { start.to_owned() };
        let foot = bar.y + bar.height + 12.0;
        view! {
            <g data-role="range" data-start=range.start.clone()>
                {of_node("survey-cells", range.node, path, title)}
                {wide.then(|| words("survey-note", x, foot, short_start))}
                {wide.then(|| words("survey-note strong", x, bar.y - 4.0, unit::count(f64::from(range.keys))))}
                {(wide && bar.height > 18.0).then(|| words("survey-label", x, bar.y + bar.height - 5.0, name.to_owned()))}
            </g>
        }
    };
    let ranges = fact.ranges.iter().zip(bars).map(|(range, bar)| one(range, bar));
    Either::Right((ground(plan.frame), ranges.collect_view()))
}

/// A disk on a ring, otherwise a bar.
pub(super) fn node(
    fact: &SurveyFact,
    plan: &Plan,
    index: usize,
    frame: Frame,
) -> impl IntoView + use<> {
    let holding = &fact.nodes[index];
    let keys = unit::count(f64::from(holding.keys));
    let at = frame.center();
    if let Picture::Ring(place) = &plan.picture {
        let spot = &place.nodes[index];
        let name = place.name_size(&holding.name).map(|size| view! {
            <text class="node-name" text-anchor="middle" x=short(at.x) y=short(at.y + size * 0.36) style:font-size=format!("{}px", short(size))>{holding.name.clone()}</text>
        });
        let share = unit::percent(f64::from(holding.share) / 1e6);
        let figures = plan.worded && place.roomy;
        return Either::Left(view! {
            <circle class="node-halo" cx=short(at.x) cy=short(at.y) r=short(place.node_radius + 6.0)></circle>
            <circle class="node-disk" cx=short(at.x) cy=short(at.y) r=short(place.node_radius)></circle>
            {name}
            {figures.then(|| view! {
                <text class="node-figure" text-anchor=spot.anchor x=short(spot.words.x) y=short(spot.words.y)>
                    <tspan>{format!("{keys} keys")}</tspan>
                    <tspan class="node-doing" x=short(spot.words.x) dy="1.25em">{share}</tspan>
                </text>
            })}
        });
    }
    let wide = plan.worded && frame.width > 15.0;
    let named = wide && frame.width * 1.2 > 7.4 * holding.name.chars().count() as f64;
    Either::Right(view! {
        <rect class="node-halo" x=short(frame.x - 3.0) y=short(frame.y - 3.0) width=short(frame.width + 6.0) height=short(frame.height + 6.0) rx="3"></rect>
        <rect class="survey-bar" x=short(frame.x) y=short(frame.y) width=short(frame.width) height=short(frame.height)></rect>
        {named.then(|| words("node-name survey-name", at.x, plan.floor + 13.0, holding.name.clone()))}
        {(wide && frame.width > 30.0).then(|| words("survey-note strong", at.x, frame.y - 4.0, keys))}
    })
}

pub(super) fn boxes(frames: &[Frame], wanted: impl Fn(usize) -> bool) -> String {
    let mut path = String::new();
    for (_, bar) in frames.iter().enumerate().filter(|(at, _)| wanted(*at)) {
        let (x, y, width, height) =
            (short(bar.x), short(bar.y), short(bar.width), short(bar.height));
        path += &format!("M{x} {y}h{width}v{height}h-{width}z");
    }
    path
}

pub(super) fn by_hue(class: &'static str, path: &dyn Fn(usize) -> String) -> impl IntoView + use<> {
    let one = |hue: usize| {
        view! { <path class=class d=path(hue) style=("--hue", format!("var(--node-{})", hue + 1))></path> }
    };
    (0..ring::HUES).map(one).collect_view()
}
