//! Arranges a design as trees of tables, for the diagram in the report.
//!
//! Each co-location group of several tables gets a box. So do the reference tables, the unsharded
//! tables, and all the sharded tables that share their key with no other. Relations form a graph,
//! so each table is drawn under just one parent: the source of its backfilled key, or else the
//! parent in its group that has the most parents itself. For example, if `order_items` refers to
//! `orders` and to `customers`, and `orders` refers to `customers`, the items appear under
//! `orders`.
//!
//! Invariant: a box claims that rows share a shard only if the target co-locates tables.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::cmp::Reverse;
use shardlab_advisor_model::{
    Basis, Design, Placement, Reason, Relation, Report, TableDesign, Target,
};

/// Deeper tables start a new tree, which keeps the diagram narrow.
const MAX_DEPTH: usize = 4;

/// The way in which the tables of a box are placed. Boxes are drawn in this order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum GroupKind {
    /// The tables have the same key, and rows with equal keys share a shard.
    Colocated,
    /// The tables have the same key, but the target places each of them on its own.
    SameKey,
    /// Each table has a key that no other shares.
    OwnKeys,
    Reference,
    Unsharded,
}

/// One box of the diagram.
pub(super) struct Group {
    pub kind: GroupKind,
    pub title: String,
    /// A sentence that says where the rows are.
    pub caption: String,
    /// The number of tables in the group, at all depths.
    pub size: usize,
    /// The number of those whose placement is a guess.
    pub guesses: usize,
    /// The largest tree comes first.
    pub roots: Vec<Node>,
}

/// A table in the diagram, with the tables that are drawn under it.
pub(super) struct Node {
    pub table: String,
    /// The columns of the shard key, separated by commas.
    pub key: String,
    pub basis: Basis,
    /// The reason for the table's placement.
    pub reason: String,
    pub notes: Vec<Note>,
    /// The number of tables in this tree, including its root.
    pub size: usize,
    /// The tables of the group that refer to this one, with the largest tree first.
    pub children: Vec<Self>,
}

/// A remark on a table's backfill, its global indexes or its references to other groups.
pub(super) struct Note {
    pub label: String,
    /// A sentence that explains the label.
    pub explanation: String,
}

/// Identifies a `Group`.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct GroupId<'a> {
    kind: GroupKind,
    /// The name of the co-location group; empty if the tables share no key.
    name: &'a str,
}

/// The tables of a group that have not been drawn yet.
struct Unplaced<'a> {
    names: BTreeSet<&'a str>,
    /// All tables of the group, by the name of the table to draw them under.
    children: BTreeMap<&'a str, Vec<&'a TableDesign>>,
}

/// The graph of the tables and their relations.
struct Layout<'a> {
    target: Target,
    tables: BTreeMap<&'a str, &'a TableDesign>,
    /// For each table, the other tables to which it refers.
    parents: BTreeMap<&'a str, Vec<&'a str>>,
    reasons: BTreeMap<&'a str, &'a Reason>,
    /// The number of tables in each co-location group.
    group_sizes: BTreeMap<&'a str, usize>,
}

/// The groups of a design, by kind and then with larger ones before smaller ones.
pub(super) fn groups(report: &Report, design: &Design) -> Vec<Group> {
    let layout = Layout::new(report, design);
    let mut members = BTreeMap::<_, Vec<_>>::new();
    for table in &design.tables {
        members.entry(layout.group_of(table)).or_default().push(table);
    }
    let mut groups: Vec<_> =
        members.into_iter().map(|(id, tables)| layout.group(id, &tables)).collect();
    groups.sort_by_key(|group| (group.kind, Reverse(group.size)));
    groups
}

impl<'a> Layout<'a> {
    fn new(report: &'a Report, design: &'a Design) -> Self {
        let mut parents = BTreeMap::<&str, Vec<&str>>::new();
        for relation in report.relations.iter().filter(|relation| relation.table != relation.parent)
        {
            let known = parents.entry(&relation.table).or_default();
            if !known.contains(&relation.parent.as_str()) {
                known.push(&relation.parent);
            }
        }
        let mut group_sizes = BTreeMap::new();
        for table in design.tables.iter().filter(|table| table.placement.has_key()) {
            *group_sizes.entry(table.group.as_str()).or_default() += 1;
        }
        Self {
            target: report.options.target,
            tables: design.tables.iter().map(|table| (table.table.as_str(), table)).collect(),
            parents,
            reasons: report.reasons.iter().map(|reason| (reason.table.as_str(), reason)).collect(),
            group_sizes,
        }
    }

    fn group_of(&self, table: &'a TableDesign) -> GroupId<'a> {
        let unnamed = |kind| GroupId { kind, name: "" };
        let named = |kind| GroupId { kind, name: &table.group };
        match table.placement {
            Placement::Reference => unnamed(GroupKind::Reference),
            Placement::Unsharded => unnamed(GroupKind::Unsharded),
            _ if self.group_sizes[table.group.as_str()] == 1 => unnamed(GroupKind::OwnKeys),
            _ if self.target.abilities().colocates_tables => named(GroupKind::Colocated),
            _ => named(GroupKind::SameKey),
        }
    }

    fn parents_of(&self, table: &TableDesign) -> impl Iterator<Item = &'a TableDesign> {
        let names = self.parents.get(&*table.table).into_iter().flatten();
        names.filter_map(|name| self.tables.get(name).copied())
    }

    /// The source of the table's key, or else its most specific parent in the same group. The table
    /// after which a group is named is always a root.
    fn tree_parent(&self, table: &'a TableDesign) -> Option<&'a str> {
        if let Some(backfill) = &table.backfill {
            return Some(&backfill.parent);
        }
        if table.table == table.group {
            return None;
        }
        let parents = self.parents_of(table).filter(|parent| are_grouped(table, parent));
        let most_specific = parents.max_by_key(|parent| self.parents_of(parent).count())?;
        Some(&most_specific.table)
    }

    fn group(&self, id: GroupId<'_>, members: &[&'a TableDesign]) -> Group {
        let names = members.iter().map(|table| table.table.as_str()).collect();
        let mut unplaced = Unplaced { names, children: BTreeMap::new() };
        for &table in members {
            if let Some(parent) = self.tree_parent(table) {
                unplaced.children.entry(parent).or_default().push(table);
            }
        }
        let mut roots = Vec::new();
        while let Some(&name) = unplaced.names.first() {
            let root = self.highest_unplaced(self.tables[name], &unplaced);
            unplaced.names.remove(&*root.table);
            roots.push(self.node(root, &mut unplaced, /* depth */ 0));
        }
        roots.sort_by_key(|root| Reverse(root.size));
        Group {
            kind: id.kind,
            title: title(id, members),
            caption: self.caption(id.kind),
            size: members.len(),
            guesses: members.iter().filter(|table| self.basis(table) == Basis::Guess).count(),
            roots,
        }
    }

    /// Follows the parents of `table` as long as they are not drawn yet, or once around a cycle.
    fn highest_unplaced(
        &self,
        mut table: &'a TableDesign,
        unplaced: &Unplaced<'a>,
    ) -> &'a TableDesign {
        let mut visited = BTreeSet::new();
        while visited.insert(&table.table)
            && let Some(parent) = self.tree_parent(table)
            && unplaced.names.contains(parent)
        {
            table = self.tables[parent];
        }
        table
    }

    fn caption(&self, kind: GroupKind) -> String {
        match kind {
            GroupKind::Colocated => "Rows with the same key share a shard.".into(),
            GroupKind::SameKey => {
                format!("{} does not keep related rows together.", self.target.name())
            }
            GroupKind::OwnKeys => "No key is shared.".into(),
            GroupKind::Reference => "Any shard can read all rows.".into(),
            GroupKind::Unsharded => "A table stays on one shard.".into(),
        }
    }

    fn basis(&self, table: &TableDesign) -> Basis {
        self.reasons.get(&*table.table).map_or(Basis::Guess, |reason| reason.basis)
    }

    /// Builds the tree under `table`. Removing its children from `unplaced` ensures that each table
    /// is drawn once, even in a cycle.
    fn node(&self, table: &'a TableDesign, unplaced: &mut Unplaced<'a>, depth: usize) -> Node {
        let mut children = Vec::new();
        if depth < MAX_DEPTH {
            for child in unplaced.children.remove(&*table.table).unwrap_or_default() {
                if unplaced.names.remove(&*child.table) {
                    children.push(self.node(child, unplaced, depth + 1));
                }
            }
        }
        children.sort_by_key(|child| Reverse(child.size));
        let reason = self.reasons.get(&*table.table).map(|reason| reason.explanation.clone());
        Node {
            table: table.table.clone(),
            key: table.key.join(", "),
            basis: self.basis(table),
            reason: reason.unwrap_or_default(),
            notes: self.notes(table),
            size: 1 + children.iter().map(|child| child.size).sum::<usize>(),
            children,
        }
    }

    fn notes(&self, table: &TableDesign) -> Vec<Note> {
        let backfill = table.backfill.as_ref().map(|Relation { parent, .. }| Note {
            label: format!("backfill from {parent}"),
            explanation: format!("The key is a new column, which must be filled from {parent}."),
        });
        let columns = table.global_indexes.join(", ");
        let indexes = (!columns.is_empty()).then(|| Note {
            label: format!("global index on {columns}"),
            explanation: "A global index finds a row's shard from a column other than the key."
                .into(),
        });
        [backfill, indexes, self.remote_parents(table)].into_iter().flatten().collect()
    }

    /// A note on the relations that leave the table's group, since no line shows them.
    fn remote_parents(&self, table: &TableDesign) -> Option<Note> {
        let is_remote = |parent: &&TableDesign| {
            parent.placement != Placement::Reference && !are_grouped(table, parent)
        };
        let remote: Vec<&str> =
            self.parents_of(table).filter(is_remote).map(|parent| &*parent.table).collect();
        let label = match remote[..] {
            [] => return None,
            [parent] => format!("refers to {parent}"),
            _ => format!("refers to {} tables", remote.len()),
        };
        let explanation = format!("Its references to {} cross shards.", remote.join(", "));
        Some(Note { label, explanation })
    }
}

/// Whether two tables have the same key, or else the same placement without a key.
fn are_grouped(table: &TableDesign, other: &TableDesign) -> bool {
    if table.placement.has_key() {
        other.placement.has_key() && table.group == other.group
    } else {
        table.placement == other.placement
    }
}

fn title(GroupId { kind, name }: GroupId<'_>, members: &[&TableDesign]) -> String {
    match kind {
        GroupKind::Colocated => format!("Sharded together by {name}"),
        GroupKind::SameKey => format!("Sharded separately by {name}"),
        GroupKind::OwnKeys => match members {
            [table] => format!("Sharded by {}", table.group),
            _ => "Sharded by their own keys".into(),
        },
        GroupKind::Reference => "Copied to every shard".into(),
        GroupKind::Unsharded => "Unsharded".into(),
    }
}
