//! Lays out everything in the picture except the ring: the texts, the clients, a column with a bar
//! of data for each machine, the ribbons of requests above the columns, and the moved data below.

use shardlab_layout::palette::hue_class;
use shardlab_layout::picture::columns::{
    arrowhead, client_row, columns, fan, plain_caption, underpass,
};
use shardlab_layout::picture::model::{Flow, Node, Note, Tone};
use shardlab_layout::picture::route::Route;
use shardlab_layout::picture::scene::{NodeBox, Scene, Stream};
use shardlab_layout::picture::shape::{Shape, first_fitting, inset};
use shardlab_layout::picture::{client_pill, machine_card};
use shardlab_layout::point::Rect;
use shardlab_layout::unit;

use crate::areas::{Areas, EXPLAINED_HEADING_HEIGHT};
use crate::model::{Machine, RingModel, Summary};

const LINE_HEIGHT: f64 = 18.0;
const MAX_TRANSFERS: usize = 40;

pub(crate) fn lay_out(model: &RingModel, nodes: &[Node], flows: &[Flow], areas: &Areas) -> Scene {
    let machines = if areas.has_columns() { machines(model, nodes, areas) } else { Vec::new() };
    let mut scene = Scene { backdrop: formula(model, areas), ..Scene::default() };
    if areas.heading.width > 0.0 {
        scene.width = areas.heading.x + areas.heading.width;
        scene.backdrop.extend(heading(model, areas.heading));
        scene.backdrop.extend(summary(model.summary(), areas.summary));
        scene.nodes = front(model, nodes, flows, areas.front);
        for client in scene.nodes.iter().filter(|front| front.node.is_client) {
            scene.ribbons.extend(ribbons(client, &machines, flows));
        }
        add_transfers(&mut scene, model, &machines, areas.transfer_depth);
    }
    scene.nodes.extend(machines);
    scene
}

fn heading(model: &RingModel, area: Rect) -> Vec<Shape> {
    let titles: Vec<&str> = model.titles.iter().map(String::as_str).collect();
    if area.height < EXPLAINED_HEADING_HEIGHT {
        // Side by side, a picture's only line must tell it from the others.
        let event = model.join_headline().filter(|_| !model.is_compared);
        let wordings: Vec<&str> =
            event.as_deref().into_iter().chain(titles.iter().copied()).collect();
        let title = first_fitting(&wordings, area.width / 1.42);
        return vec![Shape::text("heading medium", area.x, area.y + 10.0, title)];
    }
    let title = first_fitting(&titles, area.width / 1.7);
    let (headline, detail) = match model.join_headline() {
        Some(headline) => {
            let full = format!("{title}. {}", model.explanation);
            (headline, first_fitting(&[full.as_str(), title.as_str()], area.width))
        }
        None => (title, model.explanation.clone()),
    };
    vec![
        Shape::text("heading large", area.x, area.y + 16.0, headline),
        Shape::text("", area.x, area.y + 37.0, detail),
    ]
}

/// The rule of modulo hashing, in the place of the ring.
fn formula(model: &RingModel, areas: &Areas) -> Vec<Shape> {
    let Some(modulus) = model.modulus.filter(|_| areas.has_columns()) else { return Vec::new() };
    let center = areas.ring.center();
    let holds_summary = areas.summary.center().distance(center) < 1.0;
    let y = if holds_summary { center.y - 100.0 } else { center.y };
    vec![
        Shape::text("centered", center.x, y - 14.0, "hash(key) "),
        Shape::text("centered ring-figure compact", center.x, y + 12.0, format!("mod {modulus}")),
    ]
}

/// The large figure, and as many of its lines as fit.
fn summary(Summary { figure, mut lines }: Summary, area: Rect) -> Vec<Shape> {
    let is_large = area.height >= 120.0;
    let figure_height = if is_large { 42.0 } else { 26.0 };
    lines.truncate((((area.height - figure_height) / LINE_HEIGHT) as usize).max(1));
    let x = area.center().x;
    let divide = area.center().y + (figure_height - lines.len() as f64 * LINE_HEIGHT) / 2.0;
    let size = if is_large { "" } else { "compact" };
    let class = format!("centered ring-figure {size} {}", figure.tone.class());
    let mut shapes = vec![Shape::text(class, x, divide - figure_height * 0.4, figure.text)];
    for (index, line) in lines.into_iter().enumerate() {
        let class = if index == 0 { "centered strong" } else { "centered faint" };
        shapes.push(Shape::text(class, x, divide + 6.0 + index as f64 * LINE_HEIGHT, line));
    }
    shapes
}

/// The clients, and in the right corner the controller, which serves no requests.
fn front(model: &RingModel, nodes: &[Node], flows: &[Flow], area: Rect) -> Vec<NodeBox> {
    let is_machine =
        |node: &Node| model.machines.binary_search_by_key(&node.id, |machine| machine.id).is_ok();
    // A narrow picture shows the controller only when it has a fault.
    let controller = nodes
        .iter()
        .find(|node| !node.is_client && !is_machine(node))
        .filter(|node| area.width >= 220.0 || node.fault().is_some());
    let width = if controller.is_some() { (area.width * 0.4).min(88.0) } else { 0.0 };
    let clients_area = if area.width > 4.0 * width {
        inset(area, width + 4.0, 0.0)
    } else {
        Rect { width: area.width - width, ..area }
    };
    let mut boxes = client_row(nodes, clients_area, |client| {
        let is_busy = flows_from(client, flows).next().is_some();
        Note::new(Tone::Neutral, if is_busy { "route by key" } else { "idle" }.to_owned())
    });
    if let Some(node) = controller {
        let frame = Rect { x: area.x + area.width - width, width, ..area };
        let state = node.fault().unwrap_or_else(|| Note::new(Tone::Neutral, "healthy".to_owned()));
        let description = format!("{}, {}", node.label(), state.text);
        boxes.push(NodeBox { role: "controller", description, ..client_pill(node, frame, &state) });
    }
    boxes
}

fn flows_from<'f>(client: &'f Node, flows: &'f [Flow]) -> impl Iterator<Item = &'f Flow> {
    flows.iter().filter(move |flow| client.ids().any(|id| id == flow.from))
}

/// A ribbon from the client to each machine that it uses, with a width proportional to the rate.
/// The other running machines get a hairline, so that they do not look disconnected.
fn ribbons(client: &NodeBox, machines: &[NodeBox], flows: &[Flow]) -> Vec<Shape> {
    let rate_to = |machine: &NodeBox| {
        let arriving = flows_from(&client.node, flows).filter(|flow| flow.to == machine.node.id);
        arriving.map(|flow| flow.requests_per_second as f64).sum::<f64>()
    };
    let rates: Vec<f64> = machines.iter().map(rate_to).collect();
    let peak = rates.iter().copied().fold(1.0, f64::max);
    let frames: Vec<Rect> = machines.iter().map(|machine| machine.port.frame).collect();
    let slot_width = client.port.frame.width * 0.45 / machines.len() as f64;
    let peak_width = (peak.sqrt() * 2.0).min(slot_width / 2.0).min(5.0);
    let routes = fan(client.port.frame, &frames).into_iter().enumerate();
    let link = |(index, route): (usize, Route)| {
        let data = route.path();
        if rates[index] > 0.0 {
            let class = format!("picture-ribbon {}", hue_class(index));
            let width = (rates[index] / peak * peak_width).round().max(1.0);
            return Some(Shape::Line { class, data, width });
        }
        // A slow machine or a client that retries is still connected.
        let ends = [&client.node, &machines[index].node];
        let is_reachable = ends.iter().all(|node| !node.is_down && !node.is_cut_off);
        is_reachable.then(|| Shape::Path { class: "ring-idle-link".to_owned(), data })
    };
    routes.filter_map(link).collect()
}

/// Draws each transfer as an arrow below the columns, with a width proportional to its copies. With
/// consistent hashing, all arrows of a join end at the new machine. With modulo hashing, the old
/// machines also exchange keys.
fn add_transfers(scene: &mut Scene, model: &RingModel, machines: &[NodeBox], depth: f64) {
    let frame_of = |id: u32| Some(machines.iter().find(|card| card.node.id == id)?.port.frame);
    let most = model.transfers.iter().map(|transfer| transfer.moved_copies).fold(1, u64::max);
    // When all machines exchange data, wide lines would merge into one shape.
    let max_width = if model.transfers.len() > machines.len() { 1.0 } else { 5.0 };
    for transfer in model.transfers.iter().take(MAX_TRANSFERS) {
        let [Some(from), Some(to)] = transfer.ends.map(frame_of) else { continue };
        let route = underpass(from, to, depth);
        let width = (depth / 8.0).min(max_width) * transfer.moved_copies as f64 / most as f64;
        scene.ribbons.push(Shape::Line {
            class: "ring-volume".to_owned(),
            data: route.path(),
            width,
        });
        let arrow = arrowhead("ring-arrow", route.at(1.0), -8.0);
        if !scene.ribbons.contains(&arrow) {
            scene.ribbons.push(arrow);
        }
        let (ends, is_flowing) = (transfer.ends, transfer.is_flowing);
        scene.streams.push(Stream { ends, route, label: String::new(), is_flowing });
    }
}

fn machines(model: &RingModel, nodes: &[Node], areas: &Areas) -> Vec<NodeBox> {
    let is_thumbnail = areas.heading.width == 0.0;
    let frames = columns(areas.machines, model.machines.len());
    // A low column gives up its CPU bar, so that the bar of data remains.
    let shows_load = !is_thumbnail
        && areas.machines.height >= 130.0
        && nodes.iter().any(|node| node.load.is_some());
    let header_height = if shows_load { 62.0 } else { 44.0 };
    let column = |(index, machine): (usize, &Machine)| {
        let node = nodes.iter().find(|node| node.id == machine.id)?;
        let caption = machine.status.clone().unwrap_or_else(|| plain_caption(node));
        let caption = if is_thumbnail { Note::default() } else { caption };
        let node = Node { load: node.load.filter(|_| shows_load), ..node.clone() };
        let frame = frames[index];
        let mut card = machine_card(&node, frame, &caption);
        let top = if is_thumbnail { 26.0 } else { header_height };
        let mut area = Rect { y: frame.y + top, height: frame.height - top - 6.0, ..frame };
        if !is_thumbnail {
            let figures = figures(model, machine, area);
            area.height -= figures.len() as f64 * LINE_HEIGHT + 2.0;
            card.shapes.extend(figures);
        }
        card.shapes.extend(bar(model, index, area));
        card.description += &format!(", {}", unit::quantity(machine.copies, model.noun()));
        Some(card)
    };
    model.machines.iter().enumerate().filter_map(column).collect()
}

/// The machine's count of copies and, given room, its part in the latest change or else its share
/// of all copies, at the bottom of `area`.
pub(crate) fn figures(model: &RingModel, machine: &Machine, area: Rect) -> Vec<Shape> {
    let total: u64 = model.machines.iter().map(|machine| machine.copies).sum();
    let (x, bottom) = (area.center().x, area.y + area.height - 8.0);
    let count = if area.width >= 80.0 {
        unit::format_value(machine.copies as f64, model.noun())
    } else {
        unit::count(machine.copies as f64)
    };
    let count = first_fitting(&[&count, &unit::count(machine.copies as f64)], area.width / 1.15);
    if area.height < 68.0 || area.width < 44.0 || total == 0 {
        return vec![Shape::text("centered strong", x, bottom, count)];
    }
    let share = unit::percent(machine.copies as f64 / total as f64);
    let (class, detail) = match (model.sent_copies(machine), model.received_copies(machine)) {
        // The count had no room for its unit.
        _ if area.width < 80.0 => ("centered faint", model.noun().to_owned()),
        (0, 0) => ("centered faint", share),
        // Writes during the move also reach a new machine, so the two counts can differ slightly.
        (0, _) if machine.is_new => ("centered moved", "all new".to_owned()),
        (0, received) => ("centered moved", format!("got {}", unit::count(received as f64))),
        (sent, _) => ("centered moved", format!("sent {}", unit::count(sent as f64))),
    };
    vec![
        Shape::text("centered strong", x, bottom - LINE_HEIGHT, count),
        Shape::text(class, x, bottom, first_fitting(&[&detail], area.width)),
    ]
}

/// A bar of the machine's copies, scaled to the fullest machine. After a change, the copies that
/// stayed are pale, and those that arrived are on top of them in full color.
fn bar(model: &RingModel, index: usize, area: Rect) -> Vec<Shape> {
    let machine = &model.machines[index];
    let most = model.max_copies.max(1);
    let area = inset(area, area.width * 0.16, 2.0);
    let height_of = |copies: u64| (area.height * copies as f64 / most as f64).round();
    let height = height_of(machine.copies);
    let whole = Rect { y: area.y + area.height - height, height, ..area };
    let shade = if model.moved_copies() > 0 { "faint" } else { "" };
    let hue = hue_class(index);
    let mut shapes = vec![Shape::rect(format!("ring-bar {hue} {shade}"), whole, 5.0)];
    let received = model.received_copies(machine).min(machine.copies);
    if received > 0 {
        let top = Rect { height: height_of(received), ..whole };
        shapes.push(Shape::rect(format!("ring-bar ring-received {hue}"), top, 5.0));
        // All copies of a new machine have just arrived, so its count says enough.
        if top.height >= 16.0 && !machine.is_new {
            let label = format!("+{}", unit::count(received as f64));
            let label = first_fitting(&[&label], top.width / 1.3);
            shapes.push(Shape::text("centered inverse", top.center().x, top.center().y, label));
        }
    }
    shapes
}
