//! The machine cards of a lone placement, each with a bar of its keys before and after a change.
//!
//! All bars share one scale. The solid part is what the machine holds now, and an outline
//! marks the difference from before. For example, when n5 joins, every old machine ends in an empty
//! outline, and those outlines add up to the bar of n5. Unnamed offsets are purely visual.

use leptos::prelude::*;
use shardlab_lab_placement::view::view_model::{AnalysisView, NodeLoadView};
use shardlab_layout::picture::machine_card;
use shardlab_layout::picture::model::{Node, Note};
use shardlab_layout::picture::scene::NodeBox;
use shardlab_layout::picture::shape::{Shape, first_fitting, inset, shortened, text_width};
use shardlab_layout::point::{Rect, format_px};
use shardlab_layout::unit;
use shardlab_ui::picture::node_boxes;
use shardlab_ui::player::Player;
use web_sys::MouseEvent;

use crate::geometry::{Geometry, SLIM_CARD_PITCH, node_hue};
use crate::{PlacementLayout, derive_from_layout, qualified_node_name};

/// A lower card has the change beside the name, instead of on a line below the bar.
const MIN_HEIGHT_FOR_THREE_LINES: f64 = 66.0;
/// The view model stores weights in hundredths.
const NORMAL_WEIGHT: u32 = 100;

pub(crate) fn layer(player: Player, layout: Memo<Option<PlacementLayout>>) -> impl IntoView {
    let boxes = derive_from_layout(layout, cards);
    // A click that reached the stage would clear the selection again.
    view! {
        <g class="picture placement-cards" on:click=|event: MouseEvent| event.stop_propagation()>
            {node_boxes(player, move || boxes.get())}
        </g>
    }
}

fn cards(placement: &AnalysisView, geometry: &Geometry) -> Vec<NodeBox> {
    if !geometry.has_cards() {
        return Vec::new();
    }
    let names = placement.nodes.iter().map(|node| &node.name).chain(&placement.removed);
    let machines = Vec::from_iter(names.map(|name| Machine::new(placement, name)));
    let shares = machines
        .iter()
        .flat_map(|machine| [machine.share(), machine.earlier_share(), machine.fair_share()]);
    let full_scale = shares.fold(f64::EPSILON, f64::max);
    let mut boxes = Vec::new();
    for (machine, frame) in machines.iter().zip(&geometry.cards) {
        let mut card = machine.card(*frame, full_scale);
        if geometry.cards.iter().all(|other| other.y <= frame.y) {
            card.shapes.push(machine.fair_share_label(*frame, full_scale));
        }
        boxes.push(card);
    }
    boxes
}

/// The fraction of the keys that a node's weight entitles it to.
pub(crate) fn fair_share(placement: &AnalysisView, node: &NodeLoadView) -> f64 {
    let total: f64 = placement.nodes.iter().map(|member| f64::from(member.weight)).sum();
    f64::from(node.weight) / total.max(1.0)
}

/// The room for a card's bar: between the texts of a slim card, and otherwise below the name.
fn bar_track(frame: Rect) -> Rect {
    if frame.height <= SLIM_CARD_PITCH {
        return Rect {
            x: frame.x + 42.0,
            y: frame.y + 7.0,
            width: frame.width - 166.0,
            height: 10.0,
        };
    }
    let height = ((frame.height - 28.0) * 0.35).clamp(4.0, 16.0);
    Rect { y: frame.y + 27.0 + height * 0.3, height, ..inset(frame, 11.0, 0.0) }
}

/// A machine's part in the last change.
struct Machine<'p> {
    placement: &'p AnalysisView,
    name: &'p str,
    /// `None` if the machine has just left.
    load: Option<&'p NodeLoadView>,
    received: u32,
    given: u32,
}

impl<'p> Machine<'p> {
    fn new(placement: &'p AnalysisView, name: &'p str) -> Self {
        let moves = || placement.moves.iter();
        Self {
            placement,
            name,
            load: placement.nodes.iter().find(|node| node.name == name),
            received: moves().filter(|flow| flow.to == name).map(|flow| flow.keys).sum(),
            given: moves().filter(|flow| flow.from == name).map(|flow| flow.keys).sum(),
        }
    }

    /// The share of the keys or, if there are none to count, of the key space.
    fn share(&self) -> f64 {
        self.load.map_or(0.0, |load| match self.placement.keys {
            0 => f64::from(load.key_space_ppm) / 1e6,
            total => f64::from(load.keys) / f64::from(total),
        })
    }

    fn earlier_share(&self) -> f64 {
        let net_loss = f64::from(self.given) - f64::from(self.received);
        self.share() + net_loss / f64::from(self.placement.keys.max(1))
    }

    fn fair_share(&self) -> f64 {
        self.load.map_or(0.0, |load| fair_share(self.placement, load))
    }

    fn fair_share_label(&self, frame: Rect, full_scale: f64) -> Shape {
        let (track, share) = (bar_track(frame), self.fair_share());
        let text = match self.load {
            Some(_) => format!("fair share {}", unit::percent(share)),
            None => "lines: fair share".to_owned(),
        };
        let room = inset(frame, text_width(&text) / 2.0, 0.0);
        let x = (track.x + track.width * share / full_scale).min(room.x + room.width).max(room.x);
        Shape::text("centered faint", x, frame.y + frame.height + 9.0, text)
    }

    /// A line across the bar, which is empty for a machine that has left.
    fn fair_share_line(&self, track: Rect, full_scale: f64) -> Shape {
        let x = track.x + track.width * self.fair_share() / full_scale;
        let [x, y, height] = [x, track.y - 3.0, track.height + 6.0].map(format_px);
        let data = self.load.map_or_default(|_| format!("M{x} {y}v{height}"));
        Shape::Path { class: "placement-expected".to_owned(), data }
    }

    fn badge(&self) -> Option<String> {
        match self.load {
            None => Some("left".to_owned()),
            Some(_) if self.placement.joined.iter().any(|name| name == self.name) => {
                Some("joined".to_owned())
            }
            Some(load) => (load.weight != NORMAL_WEIGHT).then(|| {
                format!(
                    "weight {}",
                    unit::significant(f64::from(load.weight) / f64::from(NORMAL_WEIGHT))
                )
            }),
        }
    }

    /// The machine's gain or loss in words, and then as a signed number.
    fn change_wordings(&self) -> [String; 2] {
        let [received, given] = [self.received, self.given].map(|keys| unit::count(keys.into()));
        let partners = Vec::from_iter(self.placement.moves.iter().filter_map(|flow| {
            if flow.from == self.name {
                Some(&flow.to)
            } else {
                (flow.to == self.name).then_some(&flow.from)
            }
        }));
        let partner = match partners[..] {
            [only] => only.clone(),
            _ => format!("{} machines", partners.len()),
        };
        match (self.received, self.given) {
            (0, 0) => [String::new(), String::new()],
            (_, 0) => [format!("took {received} from {partner}"), format!("+{received}")],
            (0, _) => [format!("gave {given} to {partner}"), format!("−{given}")],
            _ => [format!("took {received} and gave {given}"), format!("+{received} −{given}")],
        }
    }

    fn card(&self, frame: Rect, full_scale: f64) -> NodeBox {
        let node = Node { name: qualified_node_name(self.placement, self.name), ..Node::default() };
        let mut card = machine_card(&node, frame, &Note::default());
        if frame.height <= SLIM_CARD_PITCH {
            self.write_one_line(&mut card, frame);
        } else {
            self.write_lines(&mut card, frame, full_scale);
        }
        let [change, _] = self.change_wordings();
        card.description = format!("{}, {} {change}", node.name, self.amount());
        card.shapes.extend(self.bar(bar_track(frame), full_scale));
        card.shapes.push(self.fair_share_line(bar_track(frame), full_scale));
        card
    }

    fn amount(&self) -> String {
        let share = unit::percent(self.share());
        let keys = unit::format_value(self.load.map_or(0, |load| load.keys).into(), "keys");
        match self.placement.keys {
            0 => format!("{share} of the key space"),
            _ => format!("{keys} · {share}"),
        }
    }

    fn write_one_line(&self, card: &mut NodeBox, frame: Rect) {
        let (right, y) = (frame.x + frame.width - 8.0, frame.center().y);
        let [_, signed] = self.change_wordings();
        let note = self.badge().unwrap_or_else(|| first_fitting(&[signed.as_str()], 62.0));
        // Of the usual card, only the outline remains.
        card.shapes.truncate(1);
        card.shapes.extend([
            Shape::text("strong placement-slim", frame.x + 8.0, y, shortened(self.name, 32.0)),
            Shape::text(self.change_class(), right - 54.0, y, note),
            Shape::text("trailing", right, y, unit::percent(self.share())),
        ]);
    }

    fn write_lines(&self, card: &mut NodeBox, frame: Rect, full_scale: f64) {
        let inner = inset(frame, 11.0, 0.0);
        let (mut x, y) = (inner.x + text_width(self.name) * 1.3 + 10.0, frame.y + 18.0);
        if let Some(badge) = self.badge() {
            let pill = Rect { x, y: y - 9.0, width: text_width(&badge) + 12.0, height: 17.0 };
            card.shapes.push(Shape::rect("placement-badge", pill, 8.5));
            card.shapes.push(Shape::text(
                "centered placement-badge-text",
                pill.center().x,
                y,
                badge,
            ));
            x += pill.width + 8.0;
        }
        let share = unit::percent(self.share());
        let amount = self.amount();
        let [change, signed] = self.change_wordings();
        let right = inner.x + inner.width;
        let amount = first_fitting(&[&amount, &share], (inner.width * 0.55).min(right - x));
        let is_tall = frame.height >= MIN_HEIGHT_FOR_THREE_LINES;
        card.shapes.push(if is_tall {
            // The text ends where the segment that it describes does.
            let text = first_fitting(&[&change, &signed], inner.width);
            let length = inner.width * self.share().max(self.earlier_share()) / full_scale;
            let end = inner.x + length.max(text_width(&text));
            Shape::text(self.change_class(), end, frame.y + frame.height - 14.0, text)
        } else {
            let room = right - x - text_width(&amount) - 10.0;
            let text = first_fitting(&[&change, &signed], room);
            Shape::text(self.change_class(), x + text_width(&text), y, text)
        });
        card.shapes.push(Shape::text("trailing", right, y, amount));
    }

    /// As on the ring, a lone newcomer stands out, and the keys that it took have its color.
    fn newcomer(&self) -> Option<&'p NodeLoadView> {
        self.placement.nodes.iter().find(|node| {
            self.placement.joined.contains(&node.name)
                && self.placement.moves.iter().all(|flow| flow.to == node.name)
        })
    }

    fn change_class(&self) -> String {
        let hue = self.newcomer().or(self.load).map_or(0, |load| node_hue(load.node) + 1);
        format!("trailing placement-change hue-{hue}")
    }

    fn bar(&self, track: Rect, full_scale: f64) -> [Shape; 2] {
        let [now, before] =
            [self.share(), self.earlier_share()].map(|share| track.width * share / full_scale);
        let hue = self.load.map_or(0, |load| node_hue(load.node) + 1);
        let difference =
            Rect { x: track.x + now.min(before), width: (now - before).abs(), ..track };
        let newcomer = self.newcomer();
        let moved_hue = newcomer.map_or(hue, |node| node_hue(node.node) + 1);
        let is_donor = newcomer.is_some_and(|node| node.name != self.name);
        let emphasis = if is_donor { " placement-dimmed" } else { "" };
        let direction = if now > before { "gained" } else { "lost" };
        [
            Shape::rect(
                format!("placement-bar hue-{hue}{emphasis}"),
                Rect { width: now, ..track },
                3.0,
            ),
            Shape::rect(format!("placement-{direction} hue-{moved_hue}"), difference, 3.0),
        ]
    }
}
