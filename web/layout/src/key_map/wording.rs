//! The sentences around the picture: the strategy's rule above it, and the latest events below.
//!
//! A reader should not have to count chips to learn the outcome of a change, so a summary states it,
//! as in "Moved in the last change: 3 of 12 keys". There is room for one sentence about the data, so
//! lost keys take precedence over unavailable ones, and those over moved ones.

use shardlab_placement_view::{KeyMap, KeyRequest, Scheme};

use super::{Mark, Scene, Subject, client};
use crate::point::Rect;
use crate::unit::{quantity, with_commas};

/// This many requests are traffic, of which the distribution says more than the latest one.
const MIN_REQUESTS_FOR_SUMMARY: usize = 20;

pub(super) fn draw_rule(scene: &mut Scene, map: &KeyMap, body: Rect) {
    scene.label("caption", Rect { y: 2.0, height: 21.0, ..body }, &rule(map));
}

/// Draws the sentences below `body`, unless a client is drawn in their place.
pub(super) fn draw_summaries(scene: &mut Scene, subject: Subject<'_>, body: Rect) {
    if !client::shown_requests(subject).is_empty() {
        return;
    }
    let line = |y: f64| Rect { y, height: 21.0, ..body };
    let bottom = body.y + body.height;
    let sentences = [data_summary(subject), request_summary(subject.map)];
    let is_shown = |mark: &Mark| !subject.hides(&mark.id) || subject.is_highlighted(&mark.id);
    let sentences = sentences.into_iter().flatten().filter(is_shown);
    for (mark, y) in sentences.zip([bottom + 7.0, bottom + 27.0]) {
        scene.marks.push(Mark {
            frame: line(y),
            is_highlighted: subject.is_highlighted(&mark.id),
            ..mark
        });
    }
}

/// One sentence that says how the strategy finds a key's node.
#[must_use]
pub fn rule(map: &KeyMap) -> String {
    match &map.scheme {
        Scheme::Ring(_) if map.replicas > 1 => {
            format!("A key is stored on the next {} nodes clockwise.", map.replicas)
        }
        Scheme::Ring(_) => "A key belongs to the next node clockwise.".to_owned(),
        Scheme::Modulo => "The remainder of a key's hash picks its node.".to_owned(),
        Scheme::Ranges(ranges) if ranges.len() == 1 => "One range holds all keys.".to_owned(),
        Scheme::Ranges(_) => "Split points cut the sorted keys into ranges.".to_owned(),
        Scheme::Shards(owners) => {
            format!(
                "Keys hash to {}, and nodes own those.",
                quantity(owners.len() as u64, "shards")
            )
        }
        Scheme::Directory(_) => "The directory names the node for each entry.".to_owned(),
        Scheme::Buckets if map.strategy == "rendezvous" => {
            "The node with the highest hash(key, node) wins.".to_owned()
        }
        Scheme::Buckets => format!("The {} strategy picks each key's node.", map.strategy),
    }
}

/// The most serious thing that has happened to the data.
fn data_summary(subject: Subject<'_>) -> Option<Mark> {
    let map = subject.map;
    let of_keys =
        |count: u64| format!("{} of {}", with_commas(count), quantity(map.key_count, "keys"));
    let moved: u64 = map.nodes.iter().map(|node| node.received).sum();
    let (class, text) = if map.lost_count > 0 {
        ("sentence fault", format!("Lost: {}", of_keys(map.lost_count)))
    } else if map.unavailable_count > 0 {
        ("sentence waiting", format!("On no running node: {}", of_keys(map.unavailable_count)))
    } else if moved == 0 {
        return None;
    } else if map.replicas > 1 {
        ("sentence moved", format!("New copies made in the last change: {}", with_commas(moved)))
    } else if !subject.inputs.is_empty() && subject.total_moved > moved {
        // A task's goal counts the moves of all changes, and the picture must agree with it.
        let [earlier, latest, total] =
            [subject.total_moved - moved, moved, subject.total_moved].map(with_commas);
        ("sentence moved", format!("Moved: {earlier} earlier + {latest} now = {total} keys"))
    } else {
        ("sentence moved", format!("Moved in the last change: {}", of_keys(moved)))
    };
    Some(Mark::new("summary", class, Rect::default(), &text))
}

/// The latest request with its answer or, under sustained traffic, the node with the most requests.
fn request_summary(map: &KeyMap) -> Option<Mark> {
    let sentence = |class, text: String| Some(Mark::new("request", class, Rect::default(), &text));
    let (latest, total) = (map.requests.first()?, map.requests.len());
    if total >= MIN_REQUESTS_FOR_SUMMARY {
        let count_for =
            |id| map.requests.iter().filter(|request| request.owner == Some(id)).count();
        let busiest = map.nodes.iter().max_by_key(|node| count_for(node.id))?;
        let (count, name) = (count_for(busiest.id), &busiest.name);
        return sentence(
            "sentence",
            format!("{count} of the last {total} requests were for keys of {name}."),
        );
    }
    let class = if latest.has_failed { "sentence fault" } else { "sentence" };
    sentence(class, format!("{}: {}", latest.client, request_with_answer(latest)))
}

pub(super) fn request_with_answer(request: &KeyRequest) -> String {
    let answer = request.answer.as_deref().unwrap_or("waiting…");
    format!("{} → {answer}", request.text)
}
