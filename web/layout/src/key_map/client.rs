//! A client, with an arrow to each node that its latest requests really went to.
//!
//! A client is a person with a speech bubble, which quotes the request and its answer. The arrows
//! show what a strategy costs: a scan under hashing has one to every node, but under ranges often
//! just one.

use shardlab_base::NodeId;
use shardlab_placement_view::KeyRequest;

use super::{Mark, Scene, Subject, wording};
use crate::figure::centered;
use crate::point::Point;

pub(super) const HEIGHT: f64 = 56.0;

/// The latest request for the highlights `client` and `cached`, or the last three writes for
/// `writes 3`.
pub(super) fn shown_requests(subject: Subject<'_>) -> Vec<&KeyRequest> {
    let requests = subject.map.requests.iter();
    let has_client = subject.is_highlighted("client") || subject.is_highlighted("cached");
    match subject.number_after("writes ") {
        Some(count) => requests.filter(|request| request.is_write).take(count).collect(),
        None => requests.take(usize::from(has_client)).collect(),
    }
}

/// For the highlight `cached`, the entry of the client's own directory that it used last. A client
/// asks the node that its copy names, so its latest contact reveals that entry.
fn cached_entry(subject: Subject<'_>, request: &KeyRequest) -> Option<String> {
    let contact = request.contacts.last().filter(|_| subject.is_highlighted("cached"))?;
    let tenant = request.key.split(':').next()?;
    Some(format!("its copy of the directory: {tenant} → {}", subject.map.node_name(contact.node)))
}

/// Draws the client around `center`. `target` says where the arrow of a request to a node ends.
pub(super) fn draw(
    scene: &mut Scene,
    subject: Subject<'_>,
    center: Point,
    target: impl Fn(&KeyRequest, NodeId) -> Option<Point>,
) {
    let requests = shown_requests(subject);
    let Some(latest) = requests.first() else { return };
    let note = if subject.number_after("writes ").is_some() {
        let keys = Vec::from_iter(requests.iter().rev().map(|request| request.key.as_str()));
        format!("writes {}", keys.join(", "))
    } else if let Some(entry) = cached_entry(subject, latest) {
        entry
    } else {
        wording::request_with_answer(latest)
    };
    let frame = centered(center.x, center.y, 416.0, HEIGHT);
    let client = Mark::new("client", "client", frame, &latest.client);
    scene.marks.push(Mark { note, pictogram: Some("person"), ..client });
    if subject.is_highlighted("cached") && !subject.is_highlighted("client") {
        return;
    }
    for (index, request) in requests.iter().enumerate() {
        for (attempt, contact) in request.contacts.iter().enumerate() {
            let Some(end) = target(request, contact.node) else { continue };
            let start = Point::new(
                center.x + (end.x - center.x) * 0.15,
                center.y + (HEIGHT / 2.0).copysign(end.y - center.y),
            );
            let id = format!("request {index} {attempt}");
            let class = if contact.has_refused { "arrow fault" } else { "arrow" };
            scene.curved_arrow(&id, class, subject.map.node_index(contact.node), start, end);
            if contact.has_refused {
                let middle = start.lerp(end, 0.5);
                let frame = centered(middle.x, middle.y, 140.0, 26.0);
                scene.marks.push(Mark::new(id, "tag fault", frame, "turned away"));
            }
        }
    }
}
