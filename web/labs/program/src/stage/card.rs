//! The box of one member: its name and faults, its role in Raft, its badge, and as many of its
//! variables as fit.

use shardlab_lab_program::view::view_model::MemberView;
use shardlab_layout::picture::model::{Node, Note, Tone};
use shardlab_layout::picture::scene::NodeBox;
use shardlab_layout::picture::shape::{Shape, inset};
use shardlab_layout::picture::{client_pill, machine_card};
use shardlab_layout::point::Rect;
use shardlab_ui::player::session::Field;

/// The height that `machine_card` needs for a name and a caption.
pub(super) const HEADER_HEIGHT: f64 = 48.0;
pub(super) const LINE_HEIGHT: f64 = 17.0;
/// A narrower card has no room for a variable beside its name, and centers its text.
pub(super) const MIN_LISTING_WIDTH: f64 = 96.0;
/// The advance of the font in which the style sheet sets a program's own words.
const CODE_CHAR_WIDTH: f64 = 6.7;

pub(super) fn client_box(node: &Node, member: &MemberView, frame: Rect) -> NodeBox {
    with_state(client_pill(node, frame, &Note::default()), member)
}

pub(super) fn service_box(node: &Node, member: &MemberView, frame: Rect) -> NodeBox {
    let caption = fitted(member.badge.as_deref().unwrap_or("service"), frame.width - 16.0);
    let mut card = machine_card(&without_load(node), frame, &caption_of(member, caption));
    // Messages leave a box of the top row downward.
    card.port.is_front = true;
    with_state(card, member)
}

pub(super) fn node_box(node: &Node, member: &MemberView, frame: Rect) -> NodeBox {
    let role = match member.raft_role {
        Some("leader") if frame.width < 64.0 => "★",
        Some("leader") => "★ leader",
        role => role.unwrap_or_default(),
    };
    let caption = caption_of(member, role.to_owned());
    let mut card = machine_card(&without_load(node), frame, &caption);
    // The lines begin in the caption's place if there is none.
    let has_caption = !caption.text.is_empty() || frame.width < MIN_LISTING_WIDTH;
    let top = if has_caption { HEADER_HEIGHT } else { HEADER_HEIGHT - LINE_HEIGHT };
    let body = Rect { y: frame.y + top, height: frame.height - top - 2.0, ..frame };
    card.shapes.extend(state_lines(member, body));
    with_state(card, member)
}

/// The lines of a wide card below its header.
pub(super) fn line_count(member: &MemberView) -> usize {
    usize::from(member.badge.is_some()) + member.fields.len()
}

/// A CPU bar would take the place of the variables. The inspector shows the load.
fn without_load(node: &Node) -> Node {
    Node { load: None, ..node.clone() }
}

fn caption_of(member: &MemberView, usual: String) -> Note {
    match member.halt {
        Some(_) => Note::new(Tone::Fault, "halted".to_owned()),
        None => Note::new(Tone::Neutral, usual),
    }
}

/// Adds what the style sheet and the tooltip need.
fn with_state(mut card: NodeBox, member: &MemberView) -> NodeBox {
    card.state = member.halt.as_ref().map(|_| "halted").or(member.raft_role);
    if let Some(text) = member.halt.as_ref().or(member.badge.as_ref()) {
        card.description.extend([": ", text]);
    }
    card
}

/// The badge, and below it the variables if the card is wide.
fn state_lines(member: &MemberView, body: Rect) -> Vec<Shape> {
    let is_wide = body.width >= MIN_LISTING_WIDTH;
    let area = inset(body, if is_wide { (body.width * 0.07).min(11.0) } else { 2.0 }, 0.0);
    let (x, badge_class) =
        if is_wide { (area.x, "code strong") } else { (area.center().x, "code strong centered") };
    let badge = member.badge.iter().map(|badge| (badge_class, badge.clone()));
    let fields = member.fields.iter().filter(|_| is_wide);
    let fields = fields.map(|field| ("code", variable_line(field)));
    let lines = badge.chain(fields).take((area.height / LINE_HEIGHT) as usize).enumerate();
    let shapes = lines.map(|(row, (class, text))| {
        let y = area.y + (row as f64 + 0.5) * LINE_HEIGHT;
        Shape::text(class, x, y, fitted(&text, area.width))
    });
    shapes.collect()
}

/// A card has room for few characters, so it omits the name of a collection's class.
fn variable_line(Field { label, value }: &Field) -> String {
    let contents = ["Map ", "Set "].into_iter().find_map(|class| value.strip_prefix(class));
    format!("{label}: {}", contents.unwrap_or(value))
}

/// Cuts a program's text to `width`. Characters beyond the arrows and ellipses that formatted values
/// contain may come from a wider font, so they count twice.
fn fitted(text: &str, width: f64) -> String {
    let columns_of = |character: char| match character {
        '\0'..='\u{52f}' | '…' | '→' => 1,
        _ => 2,
    };
    let columns = (width / CODE_CHAR_WIDTH) as usize;
    if text.chars().map(columns_of).sum::<usize>() <= columns {
        return text.to_owned();
    }
    let mut used = 0;
    let kept = text.chars().take_while(|character| {
        used += columns_of(*character);
        used < columns
    });
    kept.chain(['…']).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use wasm_bindgen_test::wasm_bindgen_test;

    #[wasm_bindgen_test]
    fn text_is_cut_to_its_columns() {
        let five_columns = 5.5 * CODE_CHAR_WIDTH;
        let fit = |text| fitted(text, five_columns);
        assert_eq!([fit("count"), fit("counter"), fit("計数器")], ["count", "coun…", "計数…"]);
    }
}
