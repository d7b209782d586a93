//! Draws the diagram of a design as nested lists, which the style sheet connects with lines.
//!
//! The diagram must fit on a screen whether it has three tables or hundreds. It therefore shows
//! only the largest co-location groups at first, and of a large group only a *preview*: the tables
//! nearest to the roots of its largest trees. Disclosure buttons reveal the rest.

use super::{described, disclosure, element, text_element};
use crate::report::diagram::{Group, GroupKind, Node};
use alloc::collections::{BTreeSet, VecDeque};
use alloc::string::String;
use alloc::vec::Vec;
use alloc::{format, vec};
use shardlab_advisor_model::Basis;
use shardlab_base::number::pluralize;

const VISIBLE_KEY_GROUPS: usize = 2;
/// A group with more tables gets a preview.
const MAX_WHOLE_TABLES: usize = 10;
const PREVIEW_TABLES: usize = 6;
/// Four shards, which the style sheet fills according to the kind of group.
const PICTOGRAM: &str =
    "<span class='advice-shards' aria-hidden='true'><i></i><i></i><i></i><i></i></span>";

pub(super) fn diagram(groups: &[Group]) -> String {
    let boxes =
        |groups: Vec<&Group>| element("div class='advice-diagram'", groups.into_iter().map(group));
    let key_groups = groups.partition_point(|group| group.kind < GroupKind::OwnKeys);
    if key_groups <= VISIBLE_KEY_GROUPS + 1 {
        return boxes(groups.iter().collect());
    }
    // The copied and the unsharded tables are always shown, since they are placed differently.
    let visible = groups[..VISIBLE_KEY_GROUPS].iter().chain(&groups[key_groups..]);
    let folded = &groups[VISIBLE_KEY_GROUPS..key_groups];
    let tables: usize = folded.iter().map(|group| group.size).sum();
    let label = format!("Show {} more groups with {tables} tables", folded.len());
    boxes(visible.collect()) + &disclosure(&label, boxes(folded.iter().collect()))
}

fn group(group: &Group) -> String {
    let keyword = match group.kind {
        GroupKind::Colocated => "colocated",
        GroupKind::SameKey => "same-key",
        GroupKind::OwnKeys => "own-keys",
        GroupKind::Reference => "reference",
        GroupKind::Unsharded => "unsharded",
    };
    let heading =
        [PICTOGRAM.into(), text_element("h3", &group.title), text_element("small", &group.caption)];
    let mut children = vec![element("header", heading)];
    let all_tables = forest(&group.roots, &|_| true);
    if group.size <= MAX_WHOLE_TABLES {
        children.push(element("div class='advice-tree'", [all_tables]));
    } else {
        let previewed = preview(&group.roots);
        let first_tables = forest(&group.roots, &|node| previewed.contains(&*node.table));
        children.push(disclosure(&show_all_label(group), all_tables));
        let rest = text_element("small", &format!("and {} more", group.size - previewed.len()));
        children.push(element("div class='advice-tree'", [first_tables, rest]));
    }
    element(&format!("div data-group='{keyword}'"), children)
}

/// The label counts the guesses, because the preview may show none of them.
fn show_all_label(group: &Group) -> String {
    let label = format!("Show all {} tables", group.size);
    match group.guesses {
        0 => label,
        guesses => format!("{label}, with {}", pluralize(guesses, "guess")),
    }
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

/// A list of trees. The tables without children share its last item, in which they wrap like words.
fn forest(nodes: &[Node], is_shown: &dyn Fn(&Node) -> bool) -> String {
    let shown = nodes.iter().filter(|node| is_shown(node));
    let (parents, leaves): (Vec<&Node>, Vec<&Node>) =
        shown.partition(|node| node.children.iter().any(is_shown));
    let trees = parents
        .into_iter()
        .map(|node| element("li", [table(node), forest(&node.children, is_shown)]));
    let leaves = element("li class='advice-leaves'", leaves.into_iter().map(table));
    element("ul", trees.chain([leaves]))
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
    lines.extend(node.notes.iter().map(|note| text_element("small", note)));
    let tag = format!("div class='advice-node' data-mark='{mark}'");
    element(&described(&tag, &node.reason), [lines.join(" ")])
}
