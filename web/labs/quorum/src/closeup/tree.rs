//! Draws the comparison of two nodes' Merkle trees as one tree, with a few keys below its leaves.
//!
//! A hash differs if any leaf below it does, and a comparison descends only below differing hashes.
//! The differing leaves therefore determine the whole drawing. Hashes are numbered as in a binary
//! heap: the root is 1, and the children of `i` are `2i` and `2i + 1`.
//!
//! For example, if one of 64 leaves differs, the comparison looks at the root and at two children
//! on each of the six levels below it. That makes 13 hashes instead of 64.

use shardlab_layout::palette::hue_color;
use std::collections::{BTreeMap, BTreeSet};
use std::iter::successors;

use leptos::prelude::*;
use shardlab_lab_quorum::system::replication::MerkleTree;
use shardlab_lab_quorum::view::closeup::{self as model, TreeComparisons, tree_comparisons};
use shardlab_lab_quorum::view::view_model::{MERKLE_LEAVES, MerkleDiffView, key_replicas};
use shardlab_layout::point::Point;
use shardlab_ui::player::session::Session;
use shardlab_ui::player::{Player, Target};
use shardlab_ui::views::display::short_name;

const ROOT: u32 = 1;
/// The room below the leaves holds the lines that lead to the keys.
const LEAF_LEVEL_PERCENT: f64 = 88.0;

/// The hash itself, followed by its ancestors.
fn path_to_root(hash: u32) -> impl Iterator<Item = u32> {
    successors(Some(hash), |hash| (*hash > ROOT).then_some(hash / 2))
}

/// The hashes that a comparison visits.
#[derive(Clone, Default, PartialEq)]
struct Comparison {
    differing: BTreeSet<u32>,
    /// The hashes at which the descent stops. Their descendants are never compared.
    equal: BTreeSet<u32>,
    /// The two nodes' values of the hashes near the root, where there is room to write them.
    values: BTreeMap<u32, [HashValue; 2]>,
    caption: String,
}

/// One node's value of a hash in its tree.
#[derive(Clone, PartialEq)]
struct HashValue {
    node: String,
    digest: u64,
}

fn top_values(pair: &MerkleDiffView) -> BTreeMap<u32, [HashValue; 2]> {
    let value = |node: &str, digest: u64| HashValue { node: short_name(node).to_owned(), digest };
    let values = pair
        .top_hashes
        .iter()
        .map(|[own, other]| [value(&pair.node, *own), value(&pair.peer, *other)]);
    (ROOT..).zip(values).collect()
}

/// The leading 16 bits of a hash, which are almost always enough to tell copies apart.
fn abbreviate(digest: u64) -> String {
    format!("{:04x}", digest >> 48)
}

impl Comparison {
    fn of_difference(difference: &MerkleDiffView) -> Self {
        let leaves = difference.differing_leaves.iter().map(|leaf| MERKLE_LEAVES + leaf);
        let differing: BTreeSet<u32> = leaves.flat_map(path_to_root).collect();
        let children = differing.range(..MERKLE_LEAVES).flat_map(|hash| [2 * hash, 2 * hash + 1]);
        let equal: BTreeSet<u32> = children.filter(|hash| !differing.contains(hash)).collect();
        let caption = format!(
            "{} and {} differ in {} of {MERKLE_LEAVES} key ranges, found by comparing {} hashes.",
            short_name(&difference.node),
            short_name(&difference.peer),
            difference.differing_leaves.len(),
            differing.len() + equal.len(),
        );
        Self { differing, equal, values: top_values(difference), caption }
    }

    /// Forgets the results below the top `levels`, to show a search that is still descending.
    fn stop_after(&mut self, levels: u32) {
        self.differing.retain(|hash| hash.ilog2() < levels);
        self.equal.retain(|hash| hash.ilog2() < levels);
        let open = (MERKLE_LEAVES..2 * MERKLE_LEAVES)
            .filter(|leaf| matches!(self.verdict(*leaf), "unknown" | "differing"));
        self.caption = match levels {
            0 => format!("Two trees of the same shape, each with {MERKLE_LEAVES} leaves"),
            _ => format!("{} of {MERKLE_LEAVES} key ranges may still differ", open.count()),
        };
    }

    /// The word that the style sheet matches in the attribute `data-hashes`.
    fn verdict(&self, hash: u32) -> &'static str {
        if self.differing.contains(&hash) {
            "differing"
        } else if self.equal.contains(&hash) {
            "equal"
        } else if path_to_root(hash).any(|ancestor| self.equal.contains(&ancestor)) {
            "skipped"
        } else {
            "unknown"
        }
    }

    /// A tree in which nothing is marked, with the reason why no comparison is shown.
    fn unavailable(reason: String) -> Self {
        Self { caption: reason, ..Self::default() }
    }

    /// Compares the first differing pair that includes all the `names`. The lack of such a pair
    /// means equal hashes only if the names belong to nodes that have something to compare.
    fn between(names: &[&str], trees: Option<&TreeComparisons>) -> Self {
        let Some(TreeComparisons { nodes, pairs }) = trees else {
            return Self::unavailable("There are too many keys to compare here.".to_owned());
        };
        let is_node = |name: &str| nodes.iter().any(|node| short_name(node) == name);
        if let Some(unknown) = names.iter().find(|name| !is_node(name)) {
            return Self::unavailable(format!("There is no storage node called {unknown}."));
        }
        let subject = match names {
            [] => "The replicas".to_owned(),
            [node] => format!("{node} and its peers"),
            [node, peer] if node != peer => format!("{node} and {peer}"),
            _ => return Self::unavailable("A comparison takes two different nodes.".to_owned()),
        };
        let is_named = |pair: &&MerkleDiffView| {
            names.iter().all(|name| [short_name(&pair.node), short_name(&pair.peer)].contains(name))
        };
        let named_pairs = Vec::from_iter(pairs.iter().filter(is_named));
        if named_pairs.is_empty() {
            return Self::unavailable(format!("{subject} share no keys to compare."));
        }
        let values = top_values(named_pairs[0]);
        if let Some(pair) = named_pairs.into_iter().find(|pair| !pair.differing_leaves.is_empty()) {
            return Self::of_difference(pair);
        }
        let caption = format!("{subject} have equal root hashes, so one comparison is enough.");
        Self { differing: BTreeSet::new(), equal: BTreeSet::from([ROOT]), values, caption }
    }
}

/// A key below its leaf, with the copies of the compared nodes.
#[derive(Clone, PartialEq)]
struct LeafKey {
    /// The leaf's number in the heap, not its position among the leaves.
    leaf: u32,
    key: String,
    copies: Vec<HashedCopy>,
}

/// One node's value of a key, with the hash of its record.
#[derive(Clone, PartialEq)]
struct HashedCopy {
    node: String,
    value: String,
    hue: Option<String>,
    digest: u64,
}

/// The few keys that the board would show, in the order of their leaves. A replica without a
/// record of a key has no copy here.
fn leaf_keys(session: &Session, cluster: usize, names: &[&str]) -> Option<Vec<LeafKey>> {
    let closeup = model::cluster(session, cluster, &[], model::ClearedBy::SameClient)?;
    let empty_tree = MerkleTree::new(MERKLE_LEAVES.ilog2());
    let keys = closeup.keys.iter().filter_map(|shown| {
        let replicas = key_replicas(session, cluster, &shown.key)?;
        let compared = replicas
            .copies
            .iter()
            .filter(|copy| names.is_empty() || names.contains(&short_name(&copy.name)));
        let copies = compared.filter_map(|copy| {
            let stored = shown.copies.get(&copy.node)?;
            let value =
                Vec::from_iter(stored.siblings.iter().map(|sibling| sibling.value.as_str()))
                    .join(" | ");
            let hue = closeup.written_values.iter().position(|written| *written == value);
            Some(HashedCopy {
                node: short_name(&copy.name).to_owned(),
                value,
                hue: hue.map(hue_color),
                digest: stored.digest?,
            })
        });
        let mut copies = Vec::from_iter(copies);
        copies.sort_by(|left, right| left.node.cmp(&right.node));
        let leaf = MERKLE_LEAVES + empty_tree.leaf(replicas.position);
        Some(LeafKey { leaf, key: shown.key.clone(), copies })
    });
    let mut keys = Vec::from_iter(keys);
    keys.sort_by_key(|key| key.leaf);
    Some(keys)
}

/// A comparison, as far as a lesson has explained it.
#[derive(Clone, PartialEq)]
struct Drawing {
    comparison: Comparison,
    keys: Vec<LeafKey>,
    /// False while a lesson shows only the hashes of the keys, before it introduces the tree.
    has_tree: bool,
}

/// The coordinates of a hash, as percentages of the drawing.
fn position(hash: u32) -> Point {
    let level_size = 1_u32 << hash.ilog2();
    let x = 100.0 * (f64::from(hash - level_size) + 0.5) / f64::from(level_size);
    Point::new(x, LEAF_LEVEL_PERCENT * f64::from(hash.ilog2()) / f64::from(MERKLE_LEAVES.ilog2()))
}

fn line(from: Point, to: Point) -> String {
    format!("M{:.2} {:.2}L{:.2} {:.2}", from.x, from.y, to.x, to.y)
}

/// The tree, while a part such as `merkle` or `merkle n1 n3` is highlighted.
pub(super) fn merkle_inset(player: Player, cluster: usize) -> AnyView {
    let argument_of = move |part: &str| {
        player.find_highlight(|target| match target {
            Target::Part(name) => name.strip_prefix(part).map(|rest| rest.trim().to_owned()),
            _ => None,
        })
    };
    let drawing = Memo::new(move |_| {
        let names = argument_of("merkle")?;
        player.revision.track();
        let names = Vec::from_iter(names.split_whitespace().map(short_name));
        let trees = player.read(|session| tree_comparisons(session, cluster));
        let mut comparison = Comparison::between(&names, trees.as_ref());
        if let Some(levels) = argument_of("levels").and_then(|count| count.parse().ok()) {
            comparison.stop_after(levels);
        }
        // The limit on the records of a comparison also bounds the search for these keys.
        let keys = trees.and_then(|_| player.read(|session| leaf_keys(session, cluster, &names)));
        let has_tree = argument_of("hashes").is_none();
        Some(Drawing { comparison, keys: keys.unwrap_or_default(), has_tree })
    });
    (move || drawing.get().map(figure)).into_any()
}

fn figure(Drawing { comparison, keys, has_tree }: Drawing) -> AnyView {
    let cards = Vec::from_iter(keys.iter().map(|key| key_card(key, comparison.verdict(key.leaf))));
    let caption = has_tree.then(|| view! { <figcaption>{comparison.caption.clone()}</figcaption> });
    let tree = has_tree.then(|| tree(&comparison, &keys));
    view! {
        <figure class="board-merkle">
            {caption}
            {tree}
            <div class="board-merkle-keys">{cards}</div>
        </figure>
    }
    .into_any()
}

fn tree(comparison: &Comparison, keys: &[LeafKey]) -> AnyView {
    let edges = ["unknown", "skipped", "equal", "differing"].map(|verdict| {
        let children =
            (ROOT + 1..2 * MERKLE_LEAVES).filter(|hash| comparison.verdict(*hash) == verdict);
        let path: String = children.map(|hash| line(position(hash / 2), position(hash))).collect();
        view! { <path data-hashes=verdict d=path></path> }
    });
    let key_lines = keys.iter().enumerate().map(|(column, key)| {
        let card = Point::new(100.0 * (column as f64 + 0.5) / keys.len() as f64, 100.0);
        line(position(key.leaf), card)
    });
    let key_lines: String = key_lines.collect();
    let marks =
        Vec::from_iter((ROOT..2 * MERKLE_LEAVES).map(|hash| mark(hash, comparison.verdict(hash))));
    view! {
        <div class="board-merkle-tree" aria-hidden="true">
            <svg viewBox="0 0 100 100" preserveAspectRatio="none">
                {Vec::from(edges)}
                <path data-hashes="keys" d=key_lines></path>
            </svg>
            {marks}
            {value_labels(comparison)}
        </div>
    }
    .into_any()
}

/// Writes both nodes' values beside each compared hash near the root. Before the comparison begins,
/// the root and its children have them instead, as an example of a parent.
fn value_labels(comparison: &Comparison) -> Vec<AnyView> {
    let has_begun = comparison.verdict(ROOT) != "unknown";
    let is_labelled = |hash: u32| {
        if has_begun {
            matches!(comparison.verdict(hash), "differing" | "equal")
        } else {
            hash.ilog2() <= 1
        }
    };
    let labelled = comparison.values.iter().filter(|(hash, _)| is_labelled(**hash));
    labelled.map(|(hash, values)| value_label(*hash, comparison.verdict(*hash), values)).collect()
}

fn value_label(hash: u32, verdict: &'static str, values: &[HashValue; 2]) -> AnyView {
    let Point { x, y } = position(hash);
    let lines = Vec::from_iter(values.iter().map(|value| {
        view! { <span>{value.node.clone()}" "<code>{abbreviate(value.digest)}</code></span> }
    }));
    view! {
        <p class="board-merkle-values" class:left-child=hash.is_multiple_of(2) data-hashes=verdict data-level=hash.ilog2().to_string()
            style:left=format!("{x:.2}%") style:top=format!("{y:.2}%")>{lines}</p>
    }
    .into_any()
}

fn mark(hash: u32, verdict: &'static str) -> AnyView {
    let Point { x, y } = position(hash);
    let level_size = (1_u32 << hash.ilog2()).to_string();
    view! {
        <i data-hashes=verdict style:left=format!("{x:.2}%") style:top=format!("{y:.2}%")
            style=("--level-size", level_size)></i>
    }
    .into_any()
}

fn key_card(key: &LeafKey, verdict: &'static str) -> AnyView {
    let copies = Vec::from_iter(key.copies.iter().map(|copy| {
        let hue = copy.hue.clone().unwrap_or_else(|| "var(--text-secondary)".to_owned());
        view! {
            <p style=("--hue", hue)>
                <span>{copy.node.clone()}</span>
                <b>{copy.value.clone()}</b>
                <code>{abbreviate(copy.digest)}</code>
            </p>
        }
        .into_any()
    }));
    view! { <div data-hashes=verdict><strong>{key.key.clone()}</strong>{copies}</div> }.into_any()
}

#[cfg(test)]
mod tests {
    use super::*;
    use wasm_bindgen_test::wasm_bindgen_test;

    /// n1 agrees with n2 and differs from n3, while n2 and n3 share no key.
    fn compare(names: &[&str]) -> Comparison {
        let pair = |peer: &str, differing_leaves| MerkleDiffView {
            node: "n1".into(),
            peer: peer.into(),
            differing_leaves,
            top_hashes: Vec::new(),
        };
        let trees = TreeComparisons {
            nodes: ["n1", "n2", "n3"].map(String::from).into(),
            pairs: vec![pair("n2", vec![]), pair("n3", vec![9])],
        };
        Comparison::between(names, Some(&trees))
    }

    #[wasm_bindgen_test]
    fn one_differing_leaf_costs_the_root_and_two_hashes_per_level() {
        let comparison = compare(&["n3", "n1"]);
        assert_eq!((comparison.differing.len(), comparison.equal.len()), (7, 6));
    }

    #[wasm_bindgen_test]
    fn each_level_halves_the_ranges_that_may_differ() {
        let mut comparison = compare(&["n1", "n3"]);
        comparison.stop_after(3);
        assert!(comparison.caption.starts_with("16 of 64"), "{}", comparison.caption);
    }

    #[wasm_bindgen_test]
    fn only_nodes_that_share_keys_have_equal_hashes() {
        assert_eq!(compare(&["n1", "n2"]).equal, BTreeSet::from([ROOT]));
        for (names, reason) in [(["n2", "n3"], "share no keys"), (["n1", "n9"], "called n9")] {
            let Comparison { equal, caption, .. } = compare(&names);
            assert!(equal.is_empty() && caption.contains(reason), "{caption}");
        }
    }
}
