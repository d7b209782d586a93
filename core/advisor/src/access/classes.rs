//! Groups the terms of a statement into equivalence classes, by union-find.
//!
//! A statement can fix a column without comparing it with a value directly. In
//! `a.x = b.y AND b.y = $1`, both columns equal `$1`, so both tables can be routed by it. Each
//! equality therefore merges the classes of its two terms. The root with the more specific binding
//! stays the root, so it tells what the whole class is equal to.
//!
//! Not every equality holds for all rows. In `a LEFT JOIN b ON a.x = $1`, every row of `a` is still
//! read. Each equality thus remembers the first access that it may filter, and a merge is skipped
//! if it would narrow the binding of an earlier one.

use super::{Access, Binding, Shape};
use alloc::{collections::BTreeMap, vec, vec::Vec};

/// Index into `Classes::terms`. The parameters come first, in order.
pub(super) type TermId = usize;

/// A column of an access, a value or a computed expression.
#[derive(Default)]
pub(super) struct Term {
    pub binding: Binding,
    /// The access and the column.
    pub column: Option<(usize, usize)>,
    /// The parameters that supply the term's value.
    pub parameters: Vec<usize>,
    /// The next term on the path to the root of the class; `None` for a root.
    parent: Option<TermId>,
    /// Of a root: the earliest access with a column in the class.
    first_access: Option<usize>,
    /// Whether the term took part in a merge. Only such columns appear in `Access::equalities`.
    is_equated: bool,
}

/// The terms and equalities found so far in one statement, and the shape that is built from them.
#[derive(Default)]
pub(super) struct Classes {
    pub shape: Shape,
    pub terms: Vec<Term>,
    /// The first access that the current condition may filter. Earlier accesses are outside the
    /// current outer join or subquery.
    pub first_filtered: usize,
    /// Columns with their new values.
    pub assignments: Vec<(TermId, TermId)>,
    /// The equalities that `finish` will merge, each after the `first_filtered` of its condition.
    equalities: Vec<(usize, TermId, TermId)>,
    /// The output columns of set operations, with those of their operands.
    set_outputs: Vec<(TermId, Vec<TermId>)>,
}

impl Binding {
    /// Whether the binding fixes a single value, as opposed to several or none.
    #[must_use]
    pub fn is_one_value(&self) -> bool {
        matches!(self, Self::Parameter(_) | Self::Constant)
    }

    /// Ranks bindings by how specific they are. A merged class keeps the higher one.
    fn precedence(&self) -> u8 {
        match self {
            Self::Free => 0,
            Self::Array(_) => 1,
            Self::List(_) => 2,
            Self::Constant => 3,
            Self::Parameter(_) => 4,
        }
    }
}

impl Classes {
    pub(super) fn new(parameters: usize) -> Self {
        let mut classes = Self::default();
        classes.shape.parameters = vec![None; parameters];
        for position in 0..parameters {
            classes.add(Binding::Parameter(position));
        }
        classes
    }

    pub(super) fn add(&mut self, binding: Binding) -> TermId {
        let parameters = match &binding {
            Binding::Parameter(position) | Binding::Array(position) => vec![*position],
            Binding::List(positions) => positions.clone(),
            Binding::Free | Binding::Constant => Vec::new(),
        };
        self.terms.push(Term { binding, parameters, ..Term::default() });
        self.terms.len() - 1
    }

    pub(super) fn add_column(&mut self, access: usize, column: usize) -> TermId {
        let (column, first_access) = (Some((access, column)), Some(access));
        self.terms.push(Term { column, first_access, ..Term::default() });
        self.terms.len() - 1
    }

    /// A term that equals one of `values`.
    pub(super) fn add_alternatives(&mut self, values: &[TermId]) -> TermId {
        if let [first, rest @ ..] = values
            && rest.iter().all(|it| it == first)
        {
            return *first;
        }
        let terms = || values.iter().map(|it| &self.terms[*it]);
        if terms().any(|it| matches!(it.binding, Binding::Free | Binding::Array(_))) {
            return self.add(Binding::Free);
        }
        let mut parameters: Vec<usize> = terms().flat_map(|it| &it.parameters).copied().collect();
        parameters.truncate(self.shape.parameters.len());
        self.add(if parameters.is_empty() { Binding::Constant } else { Binding::List(parameters) })
    }

    /// A term for an output column of a set operation, such as UNION, given that column's term in
    /// each operand.
    pub(super) fn add_set_output(&mut self, operands: Vec<TermId>) -> TermId {
        let output = self.add_alternatives(&operands);
        self.set_outputs.push((output, operands));
        output
    }

    /// The table and column that a term stands for.
    pub(super) fn origin(&self, term: TermId) -> Option<(usize, usize)> {
        self.terms[term].column.map(|(access, column)| (self.shape.accesses[access].table, column))
    }

    /// Records that the parameters of each term are values of the other term's column.
    pub(super) fn associate(&mut self, left: TermId, right: TermId) {
        for (column, value) in [(left, right), (right, left)] {
            let Some(origin) = self.origin(column) else { continue };
            for position in &self.terms[value].parameters {
                self.shape.parameters[*position].get_or_insert(origin);
            }
        }
    }

    /// Records an equality. The classes are not merged until `finish`.
    pub(super) fn equate(&mut self, left: TermId, right: TermId) {
        self.associate(left, right);
        self.equalities.push((self.first_filtered, left, right));
    }

    /// Adds the term's column, if any, to a list of its access.
    pub(super) fn mark(&mut self, term: TermId, list: fn(&mut Access) -> &mut Vec<usize>) {
        let Some((access, column)) = self.terms[term].column else { return };
        let list = list(&mut self.shape.accesses[access]);
        if !list.contains(&column) {
            list.push(column);
        }
    }

    /// Finds the root of a term's class, and shortens the path to it on the way.
    fn root(&mut self, mut term: TermId) -> TermId {
        while let Some(parent) = self.terms[term].parent {
            self.terms[term].parent = self.terms[parent].parent.or(Some(parent));
            term = parent;
        }
        term
    }

    /// Unites the classes of two terms, unless that would filter an access before `first_filtered`.
    fn merge(&mut self, first_filtered: usize, left: TermId, right: TermId) {
        if let (Some(left), Some(right)) = (self.terms[left].column, self.terms[right].column) {
            self.shape.joins.push([left, right]);
        }
        let mut roots = [self.root(left), self.root(right)];
        roots.sort_by_key(|it| self.terms[*it].binding.precedence());
        let [weak, strong] = roots.map(|it| &self.terms[it]);
        let narrows = weak.binding.precedence() < strong.binding.precedence();
        if roots[0] == roots[1]
            || narrows && weak.first_access.is_some_and(|it| it < first_filtered)
        {
            return;
        }
        let first_access = weak.first_access.into_iter().chain(strong.first_access).min();
        self.terms[roots[1]].first_access = first_access;
        self.terms[roots[0]].parent = Some(roots[1]);
        self.terms[left].is_equated = true;
        self.terms[right].is_equated = true;
    }

    /// A condition on a set operation applies to each operand, but no operand filters another.
    fn push_into_operands(&mut self, output: TermId, operands: &[TermId]) {
        let roots: Vec<TermId> = operands.iter().map(|it| self.root(*it)).collect();
        let is_one_class = roots.iter().all(|it| *it == roots[0]);
        for (operand, root) in operands.iter().zip(roots) {
            if self.terms[output].is_equated
                && (is_one_class || self.terms[root].binding == Binding::Free)
            {
                self.merge(0, output, *operand);
            }
        }
    }

    /// Merges the recorded equalities and returns the finished shape.
    pub(super) fn finish(mut self) -> Shape {
        // Outer conditions go first, so that the values they fix can pass into the outer joins and
        // subqueries.
        self.equalities.sort_by_key(|it| it.0);
        for (first_filtered, left, right) in core::mem::take(&mut self.equalities) {
            self.merge(first_filtered, left, right);
        }
        while let Some((output, operands)) = self.set_outputs.pop() {
            self.push_into_operands(output, &operands);
        }
        // An assignment changes nothing if the column already equals the value, as in
        // `SET a = $1 WHERE a = $1`.
        for (column, value) in core::mem::take(&mut self.assignments) {
            if self.root(column) != self.root(value) {
                self.mark(column, |it| &mut it.updated);
            }
        }
        // Number the classes that contain a column, and list each column under its access.
        let mut classes = BTreeMap::new();
        for term in 0..self.terms.len() {
            let Term { column: Some((access, column)), is_equated: true, .. } = self.terms[term]
            else {
                continue;
            };
            let root = self.root(term);
            let class = *classes.entry(root).or_insert_with(|| {
                self.shape.classes.push(self.terms[root].binding.clone());
                self.shape.classes.len() - 1
            });
            self.shape.accesses[access].equalities.push((column, class));
        }
        self.shape
    }
}
