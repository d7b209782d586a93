//! The band above the machines: clients, services, and the status of the controllers.
//!
//! All boxes share one row, so that no ribbon to a machine can pass behind one of them. Controllers
//! matter only when they fail, so they shrink to a dot each, beside one line of status. Where that
//! would take a row of its own, healthy controllers are left out.

use super::MARGIN;
use super::columns::PILL_HEIGHT;
use super::model::{ClusterModel, Node, Note, Service, Tone};
use super::route::Port;
use super::scene::NodeBox;
use super::shape::{Shape, first_fitting, inset, shortened};
use crate::point::{Point, Rect};
use crate::unit;

const MAX_BOX_WIDTH: f64 = 136.0;
/// The room above the boxes for ribbons between those that are not neighbors.
const ARCH_HEIGHT: f64 = 16.0;
/// The least size of a touch target.
const DOT_PITCH: f64 = 25.0;
const STATUS_WIDTH: f64 = 132.0;

/// The laid out band.
#[derive(Default)]
pub(super) struct Front {
    pub nodes: Vec<NodeBox>,
    pub controller_status: Option<Shape>,
    pub bottom: f64,
}

/// A front node and the service that it provides. Clients count as a service here.
struct Member<'m> {
    node: &'m Node,
    service: Service,
}

impl Front {
    pub(super) fn new(model: &ClusterModel, nodes: &[Node], width: f64, top: f64) -> Self {
        let (mut controllers, boxed): (Vec<_>, Vec<_>) = members(model, nodes)
            .into_iter()
            .partition(|member| member.service.role == "controller");
        let count = boxed.len().max(1) as f64;
        let corner_width = if controllers.is_empty() { 0.0 } else { STATUS_WIDTH };
        let shares_row = width - corner_width >= count.max(3.0) * 104.0 && controllers.len() <= 5;
        if !shares_row && controller_status(&controllers).tone == Tone::Neutral {
            controllers.clear();
        }
        let room = width - 2.0 * MARGIN - if shares_row { corner_width } else { 0.0 };
        let mut y = MARGIN + if boxed.len() > 2 { ARCH_HEIGHT } else { 0.0 };
        if !shares_row && !controllers.is_empty() {
            y = y.max(DOT_PITCH) + 10.0;
        }

        y += top;

        // A gap stays narrower than a box, by which routes recognize neighbors.
        let pitch = (room / count).min(1.55 * MAX_BOX_WIDTH);
        let box_width = (pitch * 0.88).min(MAX_BOX_WIDTH);
        let left = ((width - pitch * count) / 2.0).min(MARGIN + room - pitch * count);
        let mut front = Self { bottom: y + PILL_HEIGHT, ..Self::default() };
        for (index, member) in boxed.iter().enumerate() {
            let x = left + index as f64 * pitch + (pitch - box_width) / 2.0;
            let frame = Rect { x, y, width: box_width, height: PILL_HEIGHT };
            let peers = boxed.iter().filter(|other| other.service.role == member.service.role);
            let leads_peers = member.service.is_leader && peers.count() > 1;
            front.nodes.push(member.labelled_box(frame, &member.caption(model, leads_peers)));
        }
        front.add_controllers(&controllers, Point::new(width - MARGIN, top), shares_row);
        front
    }

    /// The status goes above the dots if they share the row of boxes, and otherwise beside them.
    fn add_controllers(&mut self, controllers: &[Member<'_>], corner: Point, shares_row: bool) {
        if controllers.is_empty() {
            return;
        }
        let right = corner.x;
        let left = right - controllers.len() as f64 * DOT_PITCH;
        let y = if shares_row { self.bottom - DOT_PITCH } else { corner.y };
        for (index, member) in controllers.iter().enumerate() {
            let x = left + index as f64 * DOT_PITCH;
            self.nodes.push(member.dot(Rect { x, y, width: DOT_PITCH, height: DOT_PITCH }));
        }
        let Note { tone, text } = controller_status(controllers);
        let (x, y) = if shares_row { (right, y - 8.0) } else { (left, y + DOT_PITCH / 2.0) };
        let class = format!("trailing faint {}", tone.class());
        self.controller_status =
            Some(Shape::text(class, x - 4.0, y, format!("controller: {text}")));
    }
}

/// The pill of a client, for a lab that draws its own mechanism. It needs 42 px of height. The
/// client's fault, or its recent retries and timeouts, replace `caption`.
#[must_use]
pub fn client_pill(node: &Node, frame: Rect, caption: &Note) -> NodeBox {
    let member = Member { node, service: Service { role: "client", ..Service::default() } };
    member.labelled_box(frame, node.fault().as_ref().unwrap_or(caption))
}

fn members<'m>(model: &ClusterModel, nodes: &'m [Node]) -> Vec<Member<'m>> {
    let client = |node| Member { node, service: Service { role: "client", ..Service::default() } };
    let services = model.services.iter().filter_map(|service| {
        let node = nodes.iter().find(|node| node.name == service.node)?;
        let is_drawn = service.role != Service::UNUSED || node.fault().is_some();
        is_drawn.then(|| Member { node, service: service.clone() })
    });
    nodes.iter().filter(|node| node.is_client).map(client).chain(services).collect()
}

/// Sums up the controller's replicas, as in `1 down`. The lack of a leader counts as a fault only
/// if a replica has one, because every run begins with an election.
/// Controllers that are numbered like machines are named, which explains why the machine that joins
/// n1 to n4 is called n8.
fn all_up(names: &[&str]) -> String {
    let is_numbered =
        |name: &str| name.strip_prefix('n').is_some_and(|number| number.parse::<u32>().is_ok());
    match names {
        [only] if is_numbered(only) => format!("{only} up"),
        [first, .., last] if is_numbered(first) => format!("{first}–{last} up"),
        _ => format!("{0} of {0} up", names.len()),
    }
}

fn controller_status(controllers: &[Member<'_>]) -> Note {
    let faults: Vec<Note> = controllers.iter().filter_map(|member| member.node.fault()).collect();
    let has_leader = controllers.iter().any(|member| member.service.is_leader);
    let loads = controllers.iter().filter_map(|member| member.node.load);
    let busiest = loads.max_by_key(|load| load.cpu_percent).unwrap_or_default();
    match faults.iter().max_by_key(|fault| fault.tone) {
        Some(_) if !has_leader => Note::new(Tone::Fault, "no leader".to_owned()),
        Some(worst) => {
            let count = faults.iter().filter(|fault| *fault == worst).count();
            Note::new(worst.tone, format!("{count} {}", worst.text))
        }
        None if !has_leader => Note::new(Tone::Neutral, "electing".to_owned()),
        None if busiest.tone() == Tone::Neutral => Note::new(
            Tone::Neutral,
            all_up(&Vec::from_iter(controllers.iter().map(|member| &*member.node.name))),
        ),
        None => Note::new(busiest.tone(), format!("CPU {} %", busiest.cpu_percent)),
    }
}

impl Member<'_> {
    /// The most important thing to say below the name.
    fn caption(&self, model: &ClusterModel, leads_peers: bool) -> Note {
        let Self { node, service } = self;
        let overload = node.load.filter(|load| load.tone() != Tone::Neutral);
        let overload =
            overload.map(|load| Note::new(load.tone(), format!("CPU {} %", load.cpu_percent)));
        // A client counts its recent trouble, which outlasts the outage that caused it.
        let is_served = !model.shards.iter().any(|shard| model.is_leaderless(shard));
        if node.lost_requests > 0 && is_served && !node.is_down && !node.is_cut_off {
            let count = crate::unit::count(node.lost_requests as f64);
            return Note::new(Tone::Waiting, format!("{count} failed lately"));
        }
        if let Some(note) = node.fault().or_else(|| service.status.clone()).or(overload) {
            return note;
        }
        let received = model.flows.iter().filter(|flow| flow.to == node.id);
        let rate: u64 = received.map(|flow| flow.requests_per_second).sum();
        let gateways = model.services.iter().filter(|other| other.role == "gateway").count();
        let text = if leads_peers {
            "★ leader".to_owned()
        } else if !node.folded_clients.is_empty() {
            let workload = node.label().trim_end_matches(char::is_numeric);
            if node.zone.is_empty() && workload != "c" {
                format!("{workload} traffic")
            } else {
                node.zone.title()
            }
        } else if service.role == "cache"
            && model.flows.iter().all(|flow| ![flow.from, flow.to].contains(&node.id))
        {
            "idle".to_owned()
        } else if !node.title().contains(service.role) {
            service.role.to_owned()
        } else if node.zone.is_empty() && service.role == "gateway" && gateways == 1 {
            // A request may have several queries, so their rate would seem to contradict the strip.
            "routes queries".to_owned()
        } else if node.zone.is_empty() && rate > 0 {
            let noun = if service.role == "gateway" { "queries" } else { "requests" };
            format!("{}/s", unit::format_value(rate as f64, noun))
        } else {
            node.zone.title()
        };
        Note::new(Tone::Neutral, text)
    }

    fn labelled_box(&self, frame: Rect, caption: &Note) -> NodeBox {
        let radius = if self.node.is_client { PILL_HEIGHT / 2.0 } else { 8.0 };
        let mut node_box =
            NodeBox::new(self.node, self.service.role, Port { frame, is_front: true }, radius);
        node_box.describe(&caption.text);
        let title = self.node.title();
        let (center, room, name) = (frame.center(), frame.width - 4.0, title.as_str());
        // The number tells a service from its peers, so it survives when the name is cut short.
        let stem = name.trim_end_matches(|character: char| character.is_ascii_digit());
        let number = &name[stem.len()..];
        let abbreviated = shortened(stem, room * 0.9 - 8.0 * number.len() as f64) + number;
        let name = first_fitting(&[name, &abbreviated, number], room * 0.93);
        let name_y = center.y - if caption.text.is_empty() { 0.0 } else { 8.0 };
        let name_class = if room > 100.0 { "centered heading" } else { "centered strong" };
        let class = format!("centered faint {}", caption.tone.class());
        // Of a client's retries and timeouts, the last is the most severe.
        let last_clause = caption.text.rsplit(", ").next().unwrap_or_default();
        // A fragment of a warning still draws attention, whereas any other would be noise.
        let is_warning = caption.tone != Tone::Neutral;
        let cut_short = if is_warning { shortened(last_clause, room) } else { String::new() };
        let caption = first_fitting(&[&caption.text, last_clause, &cut_short], room);
        node_box.shapes.extend([
            Shape::text(name_class, center.x, name_y, name),
            Shape::text(class, center.x, center.y + 9.0, caption),
        ]);
        node_box
    }

    fn dot(&self, target: Rect) -> NodeBox {
        let margin = if self.node.fault().is_some() { 4.0 } else { 5.0 };
        let port = Port { frame: inset(target, margin, margin), is_front: true };
        let mut node_box = NodeBox::new(self.node, self.service.role, port, 4.0);
        let (fault, center) = (self.node.fault(), target.center());
        let symbol = match &fault {
            Some(_) if self.node.is_down => "×",
            Some(_) => "!",
            None => "✓",
        };
        let fault = fault.unwrap_or_default();
        node_box.describe(if self.service.is_leader { "leader" } else { "" });
        node_box.describe(&fault.text);
        node_box.shapes.extend([
            Shape::text(
                format!("centered faint {}", fault.tone.class()),
                center.x,
                center.y,
                symbol,
            ),
            Shape::rect("picture-hit-area", target, 0.0),
        ]);
        node_box
    }
}

#[cfg(test)]
mod tests {
    use super::all_up;

    #[test]
    fn controllers_show_the_machine_numbers_that_they_take() {
        assert_eq!(all_up(&["n5", "n6", "n7"]), "n5–n7 up");
        assert_eq!(all_up(&["controller1", "controller2"]), "2 of 2 up");
    }
}
