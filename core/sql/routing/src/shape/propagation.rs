//! Finds the values that a query planner sees for each column before it reads any row.
//!
//! `classes` finds every value that a statement implies, but a planner that skips partitions by
//! constants alone sees fewer. This module imitates PostgreSQL's constant propagation, which
//! decides the shards that postgres_fdw asks. Both queries below imply the key of `items`. Only the
//! first lets the planner see it, because the grouped subquery is planned by itself:
//!
//! ```text
//! SELECT * FROM (SELECT id FROM orders WHERE id = $1) o JOIN items ON order_id = o.id
//! SELECT * FROM (SELECT id FROM orders WHERE id = $1 GROUP BY id) o JOIN items ON order_id = o.id
//! ```
//!
//! Each query or subquery is a *unit*, and its `Planning` says how it relates to its parent. A term
//! within one unit is a node of a directed graph. A constant starts at the node where it is
//! written, and follows the edges that equalities and pushed-down filters add. A single value
//! follows every edge, whereas a list does not cross a join.
//!
//! The parent module defines *term*.

use super::classes::TermId;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;

/// Further constants of one node are ignored. One suffices for a route, and the limit keeps the
/// work linear in the number of edges.
const MAX_CONSTANTS: usize = 4;
/// The unit that encloses the statement. Every other unit has a higher number than its parent.
const ROOT: UnitId = 0;

pub(super) type UnitId = usize;

/// The way in which a subquery is planned within its parent, from the most open to the least.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Planning {
    /// The subquery is merged into its parent, so values pass in both directions.
    Flattened,
    /// The parent's filters on the output are pushed down, but no value comes out.
    Filtered,
    /// No value passes in either direction.
    Separate,
}

struct Unit {
    parent: UnitId,
    planning: Planning,
    /// The output columns on which a filter may be pushed down.
    outputs: Vec<TermId>,
}

/// A term as it is seen within one unit.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Node {
    unit: UnitId,
    term: TermId,
}

#[derive(Clone, Copy)]
struct Edge {
    from: Node,
    to: Node,
    /// Whether the edge copies a whole condition, so that it also carries a list.
    is_pushdown: bool,
}

/// The graph of one statement.
#[derive(Default)]
pub(super) struct Propagation {
    /// The units other than `ROOT`.
    units: BTreeMap<UnitId, Unit>,
    current: UnitId,
    /// The values that the planner can compute, each in the unit where it is written.
    constants: BTreeSet<Node>,
    /// The columns of the accesses, each in the unit whose FROM clause names the table.
    columns: Vec<Node>,
    edges: Vec<Edge>,
}

impl Propagation {
    /// The number that the next call of `enter` gives to its unit.
    pub(super) fn next_unit(&self) -> UnitId {
        self.units.len() + 1
    }

    /// Begins a unit within the current one.
    pub(super) fn enter(&mut self, planning: Planning) {
        let unit = Unit { parent: self.current, planning, outputs: Vec::new() };
        self.current = self.next_unit();
        self.units.insert(self.current, unit);
    }

    /// Ends the current unit, whose parent may push filters down to `outputs`.
    pub(super) fn leave(&mut self, outputs: Vec<TermId>) {
        if let Some(unit) = self.units.get_mut(&self.current) {
            unit.outputs = outputs;
            self.current = unit.parent;
        }
    }

    /// Makes a unit at most as open as `planning`.
    pub(super) fn restrict(&mut self, unit: UnitId, planning: Planning) {
        if let Some(unit) = self.units.get_mut(&unit) {
            unit.planning = unit.planning.max(planning);
        }
    }

    /// Keeps the current unit from being merged into its parent.
    pub(super) fn prevent_flattening(&mut self) {
        self.restrict(self.current, Planning::Filtered);
    }

    /// Separates the children of the current unit, starting with the unit `first`.
    pub(super) fn separate_children(&mut self, first: UnitId) {
        for (_, unit) in self.units.range_mut(first..) {
            if unit.parent == self.current {
                unit.planning = Planning::Separate;
            }
        }
    }

    pub(super) fn is_flattened(&self, unit: UnitId) -> bool {
        self.units.get(&unit).is_some_and(|unit| unit.planning == Planning::Flattened)
    }

    /// The node of a term in the current unit.
    pub(super) fn node(&self, term: TermId) -> Node {
        Node { unit: self.current, term }
    }

    pub(super) fn add_column(&mut self, term: TermId) {
        self.columns.push(self.node(term));
    }

    /// Declares `result` a constant if all of its `operands` are. A literal has no operands.
    pub(super) fn fold(&mut self, operands: &[TermId], result: TermId) {
        if operands.iter().all(|&operand| self.constants.contains(&self.node(operand))) {
            self.constants.insert(self.node(result));
        }
    }

    /// Lets a value of `from` pass to `to`, because a condition equates them.
    pub(super) fn add_equality(&mut self, from: Node, to: Node) {
        self.edges.push(Edge { from, to, is_pushdown: false });
    }

    /// Lets any condition on the `output` of a set operation pass to one of its operands.
    pub(super) fn add_operand(&mut self, output: TermId, operand: TermId) {
        self.edges.push(Edge {
            from: self.node(output),
            to: self.node(operand),
            is_pushdown: true,
        });
    }

    /// For each column that constants reach, their terms. Single values come before lists.
    pub(super) fn solve(&self, is_list: impl Fn(TermId) -> bool) -> BTreeMap<TermId, Vec<TermId>> {
        let planned_in = self.planning_units();
        let resolve = |node: Node| Node { unit: planned_in[node.unit], ..node };
        let mut edges_from: BTreeMap<Node, Vec<Edge>> = BTreeMap::new();
        for edge in self.edges.iter().copied().chain(self.pushdowns()) {
            let edge = Edge { from: resolve(edge.from), to: resolve(edge.to), ..edge };
            edges_from.entry(edge.from).or_default().push(edge);
        }

        let mut starts: Vec<Node> = self.constants.iter().copied().map(resolve).collect();
        starts.sort_by_key(|start| is_list(start.term));
        let mut reached: BTreeMap<Node, Vec<TermId>> = BTreeMap::new();
        for start in starts {
            let mut pending = Vec::from([start]);
            while let Some(node) = pending.pop() {
                let constants = reached.entry(node).or_default();
                if constants.len() == MAX_CONSTANTS || constants.contains(&start.term) {
                    continue;
                }
                constants.push(start.term);
                // The first edge of a list is the condition that states it, and not a join.
                let crosses_equalities = node == start || !is_list(start.term);
                let edges = edges_from.get(&node).into_iter().flatten();
                let followed = edges.filter(|edge| edge.is_pushdown || crosses_equalities);
                pending.extend(followed.map(|edge| edge.to));
            }
        }
        let of_column = |&column: &Node| Some((column.term, reached.remove(&resolve(column))?));
        self.columns.iter().filter_map(of_column).collect()
    }

    /// For each unit, the nearest enclosing one that is not flattened, which may be itself.
    fn planning_units(&self) -> Vec<UnitId> {
        let mut planned_in = Vec::from([ROOT]);
        for (&id, unit) in &self.units {
            let is_flattened = unit.planning == Planning::Flattened;
            planned_in.push(if is_flattened { planned_in[unit.parent] } else { id });
        }
        planned_in
    }

    /// The edges along which filters enter the units that accept them.
    fn pushdowns(&self) -> impl Iterator<Item = Edge> {
        let filtered = self.units.iter().filter(|(_, unit)| unit.planning == Planning::Filtered);
        filtered.flat_map(|(&id, unit)| {
            unit.outputs.iter().map(move |&term| Edge {
                from: Node { unit: unit.parent, term },
                to: Node { unit: id, term },
                is_pushdown: true,
            })
        })
    }
}
