//! Arranges a design as trees of tables, for the diagram in the report.
//!
//! Tables are divided by co-location group, and the reference and the unsharded tables each form a
//! further group. Relations form a graph, so each table is drawn under just one parent: the source
//! of its backfilled key, or else the parent in its group that has the most parents itself. For
//! example, if `order_items` refers to `orders` and to `customers`, and `orders` refers to
//! `customers`, the items appear under `orders`.

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::cmp::Reverse;
use shardlab_advisor_model::{Design, Placement, Relation, TableDesign};

/// Deeper tables start a new tree, which keeps the diagram narrow.
const MAX_DEPTH: usize = 4;

/// One box of the diagram: a co-location group, the reference tables or the unsharded tables.
pub(super) struct Group {
    pub title: String,
    /// `Sharded` also covers backfilled tables.
    pub placement: Placement,
    /// The number of tables in the group, at all depths.
    pub size: usize,
    pub roots: Vec<Node>,
}

/// A table in the diagram, with the tables that are drawn under it.
pub(super) struct Node {
    pub table: String,
    pub key: String,
    /// Remarks on its backfill, its global indexes and its references across shards.
    pub notes: Vec<String>,
    /// The tables of the group that refer to this one.
    pub children: Vec<Self>,
}

type Tables<'a> = BTreeMap<&'a str, &'a TableDesign>;

struct Layout<'a> {
    tables: Tables<'a>,
    parents: BTreeMap<&'a str, Vec<&'a str>>,
}

/// The groups of a design: the sharded ones first, and larger ones before smaller ones.
pub(super) fn groups(design: &Design, relations: &[Relation]) -> Vec<Group> {
    let tables: Tables<'_> = design.tables.iter().map(|it| (&*it.table, it)).collect();
    let mut layout = Layout { tables, parents: BTreeMap::new() };
    for relation in relations.iter().filter(|it| it.table != it.parent) {
        let parents = layout.parents.entry(&relation.table).or_default();
        if !parents.contains(&&*relation.parent) {
            parents.push(&relation.parent);
        }
    }
    let mut members = BTreeMap::<_, Vec<_>>::new();
    design.tables.iter().for_each(|it| members.entry(group_of(it)).or_default().push(it));
    let mut groups: Vec<_> =
        members.into_iter().map(|(group, it)| layout.group(group, &it)).collect();
    groups.sort_by_key(|it| (!it.placement.has_key(), Reverse(it.size)));
    groups
}

fn group_of(table: &TableDesign) -> (Placement, &str) {
    if table.placement.has_key() {
        (Placement::Sharded, &table.group)
    } else {
        (table.placement, "")
    }
}

impl<'a> Layout<'a> {
    fn parents_of(&self, table: &TableDesign) -> impl Iterator<Item = &'a TableDesign> {
        let names = self.parents.get(&*table.table).into_iter().flatten();
        names.filter_map(|name| self.tables.get(name).copied())
    }

    /// The source of the table's key, or else its most specific parent in the same group.
    fn tree_parent(&self, table: &'a TableDesign) -> Option<&'a str> {
        let parents = self.parents_of(table).filter(|it| group_of(it) == group_of(table));
        let closest = parents.max_by_key(|it| self.parents_of(it).count());
        table.backfill.as_ref().map(|it| &*it.parent).or(closest.map(|it| &*it.table))
    }

    fn group(&self, (placement, name): (Placement, &str), members: &[&'a TableDesign]) -> Group {
        let mut children = BTreeMap::<_, Vec<_>>::new();
        members.iter().for_each(|it| children.entry(self.tree_parent(it)).or_default().push(*it));
        // The tables without a parent sort first. Any that remain are in a cycle, or too deep.
        let mut roots = Vec::new();
        while let Some((_, tables)) = children.pop_first() {
            roots.extend(tables.into_iter().map(|it| self.node(it, &mut children, 0)));
        }
        let title = match placement {
            Placement::Reference => "Copied to every shard".into(),
            Placement::Unsharded => "Unsharded, on the first shard".into(),
            Placement::Sharded | Placement::Backfill => format!("Sharded by {name}"),
        };
        Group { title, placement, size: members.len(), roots }
    }

    /// Builds the tree under `table`. `unplaced` holds the remaining tables by their tree parent,
    /// and removing them from it ensures that each is drawn once, even in a cycle.
    fn node(
        &self,
        table: &'a TableDesign,
        unplaced: &mut BTreeMap<Option<&'a str>, Vec<&'a TableDesign>>,
        depth: usize,
    ) -> Node {
        let children = if depth < MAX_DEPTH { unplaced.remove(&Some(&*table.table)) } else { None };
        let backfill = table.backfill.iter().map(|it| format!("backfill from {}", it.parent));
        let indexes = table.global_indexes.iter().map(|it| format!("global index on {it}"));
        let remote = self
            .parents_of(table)
            .filter(|it| it.placement != Placement::Reference && group_of(it) != group_of(table))
            .map(|it| format!("refers to {} across shards", it.table));
        Node {
            table: table.table.clone(),
            key: table.key.join(", "),
            notes: backfill.chain(indexes).chain(remote).collect(),
            children: children
                .into_iter()
                .flatten()
                .map(|it| self.node(it, unplaced, depth + 1))
                .collect(),
        }
    }
}
