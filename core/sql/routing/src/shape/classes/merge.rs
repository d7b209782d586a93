//! Merges the recorded equalities into classes, and lists those in the statement's shape.
//!
//! Each equality merges the classes of its two terms. The root with the more specific binding stays
//! the root, so the root tells what the whole class equals.
//!
//! Not every equality filters every table. In `a LEFT JOIN b ON a.x = $1`, all rows of `a` are
//! still read, so binding `a.x` to `$1` would wrongly route the statement to one shard. To prevent
//! this, the accesses are numbered in the order in which they are found. Each equality remembers
//! the first access that it may filter, here `b`. The columns of earlier accesses are *protected*,
//! and a merge is skipped if it would give one of them another binding.

use super::{Assignment, Classes, EqualTerms, PendingEquality, SetOutput, Term, TermId};
use crate::shape::{AccessColumn, Binding, Equality, EquiJoin, JoinFilter, Operation, Shape};
use alloc::{collections::BTreeMap, vec::Vec};
use core::mem::take;

/// Ranks bindings by how specific they are. A merged class keeps the higher one.
fn specificity(binding: &Binding) -> u8 {
    match binding {
        Binding::Free => 0,
        Binding::Array(_) | Binding::Computed(_) => 1,
        Binding::List(_) => 2,
        Binding::Constant => 3,
        Binding::Parameter(_) => 4,
    }
}

impl Classes {
    /// Merges the recorded equalities and returns the finished shape.
    pub(in crate::shape) fn finish(mut self) -> Shape {
        for PendingEquality { terms, fenced, first_filtered } in self.take_equalities() {
            self.merge(terms, &fenced, first_filtered);
        }
        // An enclosing set operation was recorded after those inside it, and must go before them.
        while let Some(SetOutput { output, operands, first_filtered }) = self.set_outputs.pop() {
            self.push_into_operands(output, &operands, first_filtered);
        }
        // An assignment changes nothing if the column already equals the value, as in
        // `SET a = $1 WHERE a = $1`.
        for Assignment { column, value } in take(&mut self.assignments) {
            if self.root(column) != self.root(value) {
                self.mark(column, |access| &mut access.updated);
            }
        }
        let constants = self.propagation.solve(|term| {
            self.terms[term].is_only_element || !self.terms[term].binding.is_one_value()
        });
        self.number_classes(&constants);
        self.shape
    }

    /// Removes the recorded equalities, and returns them in the order in which they must be merged.
    /// The order matters because a class cannot get a value once it has a protected column.
    fn take_equalities(&mut self) -> Vec<PendingEquality> {
        let mut equalities = take(&mut self.equalities);
        equalities.sort_by_key(|equality| {
            let PendingEquality { terms, first_filtered, .. } = *equality;
            // A fenced term waits until its subquery's own conditions have given it their values.
            // It could otherwise also join a class that gets a value afterwards.
            let is_fenced = !equality.fenced.is_empty();
            // In `a LEFT JOIN b ON a.x = b.y AND b.y = $1`, the value must go before the join,
            // since `b.y` could no longer be bound once it shared a class with `a.x`.
            let is_free = |term: TermId| self.terms[term].binding == Binding::Free;
            let is_nested_join = first_filtered > 0 && is_free(terms.left) && is_free(terms.right);
            // Outer conditions go first, so that their values pass into outer joins and subqueries.
            (is_fenced, first_filtered, is_nested_join)
        });
        equalities
    }

    fn is_inserted(&self, column: AccessColumn) -> bool {
        self.shape.accesses[column.access].operation == Operation::Insert
    }

    /// Finds the root of a term's class, and shortens the path to it on the way.
    fn root(&mut self, mut term: TermId) -> TermId {
        while let Some(parent) = self.terms[term].parent {
            let grandparent = self.terms[parent].parent.unwrap_or(parent);
            self.terms[term].parent = Some(grandparent);
            term = parent;
        }
        term
    }

    /// Unites the classes of two terms, unless that would filter an access before `first_filtered`.
    /// A merge is also skipped if it would give a value to one of the `fenced` terms.
    fn merge(
        &mut self,
        EqualTerms { left, right, .. }: EqualTerms,
        fenced: &[TermId],
        first_filtered: usize,
    ) {
        // The join is recorded even if the merge is skipped, since it still suggests a relation.
        if let (Some(left), Some(right)) = (self.terms[left].column, self.terms[right].column) {
            self.shape.joins.push(EquiJoin { left, right });
        }
        for (source, target) in [(left, right), (right, left)] {
            if !fenced.contains(&target) {
                self.record_filter(source, target, first_filtered);
            }
        }
        let mut roots = [self.root(left), self.root(right)];
        // A class is protected if it has a column of an access that this condition cannot filter.
        let is_protected =
            |term: &Term| term.first_access.is_some_and(|access| access < first_filtered);
        // Of two equally specific classes, a protected one keeps its binding.
        roots.sort_by_key(|&root| {
            (specificity(&self.terms[root].binding), is_protected(&self.terms[root]))
        });
        let [weak_root, strong_root] = roots;
        let gives_value = self.terms[weak_root].binding == Binding::Free
            && self.terms[strong_root].binding != Binding::Free;
        let crosses_fence = gives_value && fenced.iter().any(|&term| self.root(term) == weak_root);
        if weak_root == strong_root || crosses_fence {
            return;
        }
        // After the merge, the weak class has the strong one's binding, which must not change a
        // protected class. Two free classes may always merge, which is how `a LEFT JOIN b ON
        // a.x = b.y` joins its columns. If two parameters merge, the application is assumed to pass
        // one value for both, as it does when it repeats a tenant's ID for each table.
        let (weak, strong) = (&self.terms[weak_root], &self.terms[strong_root]);
        if is_protected(weak) && weak.binding != strong.binding {
            return;
        }
        let first_access = weak.first_access.into_iter().chain(strong.first_access).min();
        self.terms[strong_root].first_access = first_access;
        self.terms[weak_root].parent = Some(strong_root);
        self.terms[left].is_equated = true;
        self.terms[right].is_equated = true;
    }

    /// Records that `source` restricts `target` by a join, if the condition may filter `target`.
    fn record_filter(&mut self, source: TermId, target: TermId, first_filtered: usize) {
        let (Some(source), Some(target)) = (self.terms[source].column, self.terms[target].column)
        else {
            return;
        };
        // In `INSERT INTO a (x) SELECT y FROM b`, the new rows come from `b` and cannot restrict
        // it. The result of an INSERT in an earlier CTE can.
        let is_being_inserted = source.access >= first_filtered && self.is_inserted(source);
        if target.access >= first_filtered && !is_being_inserted {
            self.shape.join_filters.push(JoinFilter { source, target });
        }
    }

    /// Applies a condition on the output of a set operation to each operand.
    ///
    /// An operand with a value of its own stays apart, or else that value would filter the others.
    /// In `SELECT k FROM a WHERE k = $1 UNION SELECT k FROM b`, nothing restricts `b.k`.
    fn push_into_operands(&mut self, output: TermId, operands: &[TermId], first_filtered: usize) {
        if !self.terms[output].is_equated {
            return;
        }
        let roots: Vec<TermId> = operands.iter().map(|&operand| self.root(operand)).collect();
        // Operands that are already equal to each other have no separate values to mix up.
        let is_one_class = roots.iter().all(|&root| root == roots[0]);
        for (&operand, root) in operands.iter().zip(roots) {
            if is_one_class || self.terms[root].binding == Binding::Free {
                let fenced = self.terms[operand].is_fenced.then_some(operand);
                self.merge(EqualTerms::new(output, operand), fenced.as_slice(), first_filtered);
            }
        }
    }

    /// Numbers the classes that contain a column or reach one as a constant, and lists each such
    /// column under its access.
    fn number_classes(&mut self, constants: &BTreeMap<TermId, Vec<TermId>>) {
        let mut numbers = BTreeMap::new();
        for term in 0..self.terms.len() {
            if let Some(AccessColumn { access, column }) = self.terms[term].column
                && self.terms[term].is_equated
            {
                let root = self.root(term);
                let class = *numbers.entry(root).or_insert_with(|| self.add_class(root));
                self.shape.accesses[access].equalities.push(Equality { column, class });
            }
        }
        for (&term, values) in constants {
            let Some(AccessColumn { access, column }) = self.terms[term].column else { continue };
            for &value in values {
                let class = *numbers.entry(value).or_insert_with(|| self.add_class(value));
                self.shape.accesses[access].constants.push(Equality { column, class });
            }
        }
    }

    /// Adds a class with the binding of `term` to the shape, and returns its number.
    fn add_class(&mut self, term: TermId) -> usize {
        let (term, class) = (&self.terms[term], self.shape.classes.len());
        self.shape.classes.push(term.binding.clone());
        self.shape.predicates.push(term.predicate);
        if term.is_inexact {
            self.shape.inexact_lists.push(class);
        }
        class
    }
}
