//! Draws the diagram of a design as nested lists, which the style sheet connects with lines.
//!
//! The diagram must fit on a screen whether it has three tables or hundreds. A large group
//! therefore shows only a *preview* at first: the tables nearest to the roots of its largest trees.
//! In a large design, only the first two groups show any tables, and the remaining co-location
//! groups are only counted. Disclosure buttons reveal the rest.

use super::{described, disclosure, element, text_element};
use crate::report::diagram::{Group, GroupKind, Node};
use alloc::collections::{BTreeSet, VecDeque};
use alloc::string::String;
use alloc::vec::Vec;
use alloc::{format, vec};
use shardlab_advisor_model::Basis;
use shardlab_base::number::pluralize;

// A design is large if it exceeds either of these limits.
const MAX_SMALL_DESIGN_TABLES: usize = 24;
const MAX_SMALL_DESIGN_GROUPS: usize = 6;
/// The number of groups that show tables in a large design.
const MAIN_GROUPS: usize = 2;
/// The most tables that a group shows in full. A larger group gets a preview.
const MAX_WHOLE_TABLES: usize = 10;
const PREVIEW_TABLES: usize = 5;
/// The most childless tables that each get a line to their parent. Any more share one line.
const MAX_SEPARATE_LEAVES: usize = 2;
/// The width of the narrowest box in which trees grow to the right.
const MAX_SIDEWAYS_CHARS: usize = 72;
/// The width of a table's padding and of the line that leads to it.
const TABLE_MARGIN_CHARS: usize = 5;
/// Four shards, which the style sheet fills according to the kind of group.
const PICTOGRAM: &str =
    "<span class='advice-shards' aria-hidden='true'><i></i><i></i><i></i><i></i></span>";

pub(super) fn diagram(groups: &[Group]) -> String {
    const TAG: &str = "div class='advice-diagram'";
    let tables: usize = groups.iter().map(|group| group.size).sum();
    if tables <= MAX_SMALL_DESIGN_TABLES && groups.len() <= MAX_SMALL_DESIGN_GROUPS {
        return element(TAG, groups.iter().map(open_group));
    }
    let (main, others) = groups.split_at(MAIN_GROUPS.min(groups.len()));
    // The groups are sorted by kind, so those without a common key come last: the tables with their
    // own keys, the reference tables and the unsharded tables. These three stay visible as closed
    // boxes, because each shows another kind of placement.
    let (minor, keyless) =
        others.split_at(others.partition_point(|group| group.kind < GroupKind::OwnKeys));
    let visible = main.iter().map(open_group).chain(keyless.iter().map(closed_group));
    let mut html = element(TAG, visible);
    if !minor.is_empty() {
        let tables: usize = minor.iter().map(|group| group.size).sum();
        let label = format!("Show {} with {tables} tables", pluralize(minor.len(), "more group"));
        html += &disclosure(&label, element(TAG, minor.iter().map(open_group)));
    }
    html
}

/// A box that shows the group's tables, or a preview of them.
fn open_group(group: &Group) -> String {
    if group.size <= MAX_WHOLE_TABLES {
        return frame(group, visible_trees(&group.roots, &|_| true));
    }
    let previewed = preview(&group.roots);
    let is_previewed = |node: &Node| previewed.contains(&*node.table);
    frame(group, folded_tables(group) + &visible_trees(&group.roots, &is_previewed))
}

/// Trees grow to the right if their names leave room for that, and otherwise downward.
fn visible_trees(roots: &[Node], is_shown: &dyn Fn(&Node) -> bool) -> String {
    let fits = width_in_chars(roots, is_shown) <= MAX_SIDEWAYS_CHARS;
    let tag =
        if fits { "div class='advice-tree advice-sideways'" } else { "div class='advice-tree'" };
    element(tag, [forest(roots, is_shown, Level::Roots)])
}

/// The least width of trees that grow to the right. Only the notes and the keys can wrap.
fn width_in_chars(nodes: &[Node], is_shown: &dyn Fn(&Node) -> bool) -> usize {
    let width = |node: &Node| {
        let notes = node.notes.iter().flat_map(|note| note.label.split(' '));
        let words = notes.chain(node.key.split(' ')).chain([&*node.table]);
        let longest = words.map(str::len).max().unwrap_or(0);
        longest + TABLE_MARGIN_CHARS + width_in_chars(&node.children, is_shown)
    };
    nodes.iter().filter(|node| is_shown(node)).map(width).max().unwrap_or(0)
}

/// A box that shows only a button, which reveals the group's tables.
fn closed_group(group: &Group) -> String {
    frame(group, folded_tables(group))
}

fn frame(group: &Group, content: String) -> String {
    let keyword = match group.kind {
        GroupKind::Colocated => "colocated",
        GroupKind::SameKey => "same-key",
        GroupKind::OwnKeys => "own-keys",
        GroupKind::Reference => "reference",
        GroupKind::Unsharded => "unsharded",
    };
    let heading =
        [PICTOGRAM.into(), text_element("h3", &group.title), text_element("small", &group.caption)];
    element(&format!("div data-group='{keyword}'"), [element("header", heading), content])
}

/// All tables behind a disclosure button. Its label counts the guesses, which it hides too.
fn folded_tables(group: &Group) -> String {
    let mut label = format!("Show {}", pluralize(group.size, "table"));
    if group.guesses > 0 {
        label += &format!(" ({})", pluralize(group.guesses, "guess"));
    }
    disclosure(&label, forest(&group.roots, &|_| true, Level::Roots))
}

/// The names of the tables in a preview. It takes the largest tree breadth first, and goes on to
/// the next only if there is room left.
fn preview(roots: &[Node]) -> BTreeSet<&str> {
    let mut names = BTreeSet::new();
    for root in roots {
        let mut queue = VecDeque::from([root]);
        while let Some(node) = queue.pop_front().filter(|_| names.len() < PREVIEW_TABLES) {
            names.insert(node.table.as_str());
            queue.extend(&node.children);
        }
    }
    names
}

/// Whether the trees of a list have a parent, to which lines must lead.
#[derive(Clone, Copy, PartialEq)]
enum Level {
    Roots,
    Children,
}

/// A list of trees. To save room, the tables without children can share its last item, in which
/// they wrap like words.
fn forest(nodes: &[Node], is_shown: &dyn Fn(&Node) -> bool, level: Level) -> String {
    let shown = nodes.iter().filter(|node| is_shown(node));
    let (mut trees, mut leaves): (Vec<&Node>, Vec<&Node>) =
        shown.partition(|node| node.children.iter().any(is_shown));
    if level == Level::Children && leaves.len() <= MAX_SEPARATE_LEAVES {
        trees.append(&mut leaves);
    }
    let tree = |node: &Node| {
        element("li", [table(node), forest(&node.children, is_shown, Level::Children)])
    };
    let leaves = element("li class='advice-leaves'", leaves.into_iter().map(table));
    element("ul", trees.into_iter().map(tree).chain([leaves]))
}

fn table(node: &Node) -> String {
    let mark = match node.basis {
        Basis::Guess => "guess",
        Basis::Pinned => "pinned",
        Basis::Evidence => "",
    };
    let mut lines = vec![
        element("span", [text_element("b", &node.table), " ".into(), text_element("em", mark)]),
        text_element("code", &node.key),
    ];
    let mut description = node.reason.clone();
    for note in &node.notes {
        lines.push(text_element("small", &note.label));
        description.extend([" ", &note.explanation]);
    }
    let tag = format!("div class='advice-node' data-mark='{mark}'");
    element(&described(&tag, &description), [lines.join(" ")])
}
