//! Finds out which value a statement gives to each column, by union-find.
//!
//! A statement can be sent to one shard if it fixes the shard key, and it may do so indirectly. In
//! `a.x = b.y AND b.y = $1`, both columns equal `$1`, so both tables can be routed by that
//! parameter.
//!
//! Each equality merges the classes of its two terms. A term's *binding* says what is known about
//! its value: nothing, that it is one of several values, or that it is a single value. The root
//! with the more specific binding stays the root, so the root tells what the whole class equals.
//! The result is the statement's `Shape`.
//!
//! Not every equality filters every table. In `a LEFT JOIN b ON a.x = $1`, all rows of `a` are
//! still read, so binding `a.x` to `$1` would wrongly route the statement to one shard. To prevent
//! this, the accesses are numbered in the order in which they are found. Each equality remembers
//! the first access that it may filter, here `b`. A merge is skipped if it would give a column of
//! an earlier access another binding.
//!
//! The crate root defines *access* and *class*, and the parent module defines *term*.

mod outer_joins;

use super::propagation::Propagation;
use super::{Access, AccessColumn, Binding, ColumnId, Equality, EquiJoin, JoinFilter, Shape};
use alloc::{collections::BTreeMap, vec, vec::Vec};
use core::mem::take;
use outer_joins::OuterJoinKey;

/// A position in `Classes::terms`. The parameters come first, so the term of `$1` is 0.
pub(super) type TermId = usize;

/// A column of an access, a value or a computed expression.
#[derive(Default)]
#[expect(clippy::struct_excessive_bools, reason = "the properties are independent of each other")]
pub(super) struct Term {
    /// The term's own value. The binding of a root also holds for its whole class.
    pub binding: Binding,
    /// The column that the term stands for; `None` for a value or an expression.
    pub column: Option<AccessColumn>,
    /// The column that a cast has converted into this term. Parameters are still its values.
    converted_column: Option<ColumnId>,
    /// The parameters that supply the term's value.
    pub parameters: Vec<usize>,
    /// The next term on the path to the root of the class; `None` for a root.
    parent: Option<TermId>,
    /// For a root, the earliest access that has a column in the class. The output of a set
    /// operation counts as the columns of its operands.
    first_access: Option<usize>,
    /// Whether the term took part in a merge. Only such columns appear in `Access::equalities`.
    is_equated: bool,
    /// See `Shape::inexact_lists`.
    is_inexact: bool,
    /// Whether the term is the only element of an array, which a planner still treats as a list.
    is_only_element: bool,
    /// Whether the term has left a subquery that no filter can enter, such as one with a LIMIT.
    pub is_fenced: bool,
    /// Whether the term is certain to be NULL.
    pub is_null: bool,
    /// Whether the term is a constant that is computed from parameters, such as `$1 + 1`.
    pub uses_parameters: bool,
    /// See `Shape::predicates`.
    predicate: Option<usize>,
}

/// Two terms that a condition requires to be equal.
#[derive(Clone, Copy)]
pub(super) struct EqualTerms {
    pub left: TermId,
    pub right: TermId,
    /// Whether the condition has a form that a planner does not use to skip partitions, such as IS
    /// NOT DISTINCT FROM.
    pub is_opaque: bool,
}

impl EqualTerms {
    pub(super) fn new(left: TermId, right: TermId) -> Self {
        Self { left, right, is_opaque: false }
    }
}

/// An equality that has been recorded but not yet merged.
struct PendingEquality {
    terms: EqualTerms,
    /// Those of the terms that were already fenced, and so cannot get a value from this equality.
    fenced: Vec<TermId>,
    /// The value of `Classes::first_filtered` at the equality's condition.
    first_filtered: usize,
}

/// One `column = value` in the SET clause of an UPDATE.
struct Assignment {
    column: TermId,
    value: TermId,
}

/// An output column of a set operation, such as UNION.
struct SetOutput {
    output: TermId,
    /// The corresponding column of each operand.
    operands: Vec<TermId>,
    /// The value of `Classes::first_filtered` at the operation. An operand may expose the columns
    /// of an earlier access, such as that of a data-modifying CTE, which must not be filtered.
    first_filtered: usize,
}

/// The terms and equalities found so far in one statement, and the shape that is built from them.
#[derive(Default)]
pub(super) struct Classes {
    pub shape: Shape,
    pub terms: Vec<Term>,
    /// The first access that the current condition may filter. Earlier accesses are outside the
    /// current outer join or subquery.
    pub first_filtered: usize,
    pub propagation: Propagation,
    equalities: Vec<PendingEquality>,
    /// By column, the equalities of outer joins through which no value has passed yet.
    outer_join_keys: BTreeMap<TermId, Vec<OuterJoinKey>>,
    assignments: Vec<Assignment>,
    set_outputs: Vec<SetOutput>,
}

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
    /// Starts with one term for each of the statement's parameters.
    pub(super) fn new(parameter_count: usize) -> Self {
        let mut classes = Self::default();
        classes.shape.parameters = vec![None; parameter_count];
        for position in 0..parameter_count {
            classes.add(Binding::Parameter(position));
        }
        classes
    }

    /// Adds a term for a value or an expression.
    pub(super) fn add(&mut self, binding: Binding) -> TermId {
        let parameters = match &binding {
            Binding::Parameter(position) | Binding::Array(position) => vec![*position],
            Binding::List(positions) => positions.clone(),
            Binding::Free | Binding::Constant | Binding::Computed(_) => Vec::new(),
        };
        self.push(Term { binding, parameters, ..Term::default() })
    }

    pub(super) fn add_null(&mut self) -> TermId {
        self.push(Term { binding: Binding::Constant, is_null: true, ..Term::default() })
    }

    pub(super) fn add_column(&mut self, column: AccessColumn) -> TermId {
        let first_access = Some(column.access);
        let term = self.push(Term { column: Some(column), first_access, ..Term::default() });
        self.propagation.add_column(term);
        term
    }

    /// Adds a term for a cast that changes the values of `column`, and so does not stand for it.
    pub(super) fn add_conversion(&mut self, column: TermId) -> TermId {
        self.push(Term { converted_column: self.origin(column), ..Term::default() })
    }

    fn push(&mut self, term: Term) -> TermId {
        self.terms.push(term);
        self.terms.len() - 1
    }

    /// Returns a term that equals one of `values`, as the left side of an IN list does.
    ///
    /// A list records only parameters, because only they have values by which a call can be routed.
    /// A template has parameters in place of its literals, so the remaining constants are
    /// expressions such as `now()`. A list of nothing but such constants is approximated as one
    /// constant, unless they are computed from parameters.
    pub(super) fn add_alternatives(&mut self, values: &[TermId]) -> TermId {
        if let [first, rest @ ..] = values
            && rest.iter().all(|other| other == first)
        {
            return *first;
        }
        let terms = || values.iter().map(|&value| &self.terms[value]);
        if !values.is_empty() && terms().all(|term| term.is_null) {
            return self.add_null();
        }
        // One alternative with unknown values makes the whole list unknown.
        if terms().any(|term| matches!(term.binding, Binding::Free | Binding::Array(_))) {
            return self.add(Binding::Free);
        }
        let mut parameters: Vec<usize> =
            terms().flat_map(|term| &term.parameters).copied().collect();
        // Nested alternatives can repeat parameters, and would otherwise grow exponentially. A
        // short list keeps its repetitions, so that the columns of a multi-row INSERT stay aligned.
        if parameters.len() > self.shape.parameters.len() {
            parameters.sort_unstable();
            parameters.dedup();
        }
        if parameters.is_empty() {
            let is_computed = terms().any(|term| term.uses_parameters);
            let count = self.count_alternatives(values);
            return self.add(if is_computed {
                Binding::Computed(count)
            } else {
                Binding::Constant
            });
        }
        let is_inexact = terms().any(|term| {
            term.is_inexact || matches!(term.binding, Binding::Constant | Binding::Computed(_))
        });
        let list = self.add(Binding::List(parameters));
        self.terms[list].is_inexact = is_inexact;
        list
    }

    /// Like `add_alternatives`, but counts the constants. The rows of an INSERT often repeat one
    /// expression, whereas a filter has a reason to list values only if they differ.
    pub(super) fn add_filter_values(&mut self, values: &[TermId]) -> TermId {
        let term = self.add_alternatives(values);
        if self.terms[term].binding == Binding::Constant && !values.contains(&term) {
            self.terms[term].binding = Binding::Computed(self.count_alternatives(values));
        }
        self.fold(values, term);
        term
    }

    /// Like `add_filter_values`, for the elements of an array constructor.
    pub(super) fn add_elements(&mut self, elements: &[TermId]) -> TermId {
        let term = self.add_filter_values(elements);
        if !elements.contains(&term) || !self.terms[term].binding.is_one_value() {
            return term;
        }
        let only_element = self.add(self.terms[term].binding.clone());
        self.terms[only_element].is_only_element = true;
        self.fold(elements, only_element);
        only_element
    }

    /// Lets the planner compute `result` if it can compute all `operands`, and if it has a value.
    pub(super) fn fold(&mut self, operands: &[TermId], result: TermId) {
        if self.terms[result].binding != Binding::Free {
            self.propagation.fold(operands, result);
        }
    }

    fn count_alternatives(&self, values: &[TermId]) -> usize {
        let counts = values.iter().map(|&value| match self.terms[value].binding {
            Binding::Computed(count) => count,
            _ => 1,
        });
        counts.fold(0, usize::saturating_add)
    }

    /// Returns a term for an output column of a set operation, given that column's term in each
    /// operand.
    pub(super) fn add_set_output(&mut self, operands: Vec<TermId>) -> TermId {
        let output = self.add_alternatives(&operands);
        // The output's binding will pass to the operands, so it needs the same protection from
        // later outer joins. Operands before `first_filtered` never receive that binding.
        let accesses = operands.iter().filter_map(|&operand| self.terms[operand].first_access);
        let first_access = accesses.filter(|&access| access >= self.first_filtered).min();
        self.terms[output].first_access = self.terms[output].first_access.or(first_access);
        self.set_outputs.push(SetOutput { output, operands, first_filtered: self.first_filtered });
        output
    }

    /// Attributes the terms from `first` on to one predicate, unless an inner one has claimed them.
    pub(super) fn end_predicate(&mut self, first: TermId) {
        for term in &mut self.terms[first..] {
            term.predicate.get_or_insert(first);
        }
    }

    /// The column of the schema that a term stands for, if any.
    pub(super) fn origin(&self, term: TermId) -> Option<ColumnId> {
        let AccessColumn { access, column } = self.terms[term].column?;
        Some(ColumnId { table: self.shape.accesses[access].table, column })
    }

    /// Records in `Shape::parameters` that the parameters of each term are values of the other
    /// term's column. The terms need not be equal, as in `price < $1`.
    pub(super) fn associate(&mut self, left: TermId, right: TermId) {
        for (column, value) in [(left, right), (right, left)] {
            let origin = self.origin(column).or(self.terms[column].converted_column);
            let Some(origin) = origin else { continue };
            for position in &self.terms[value].parameters {
                self.shape.parameters[*position].get_or_insert(origin);
            }
        }
    }

    /// Records an equality. The classes are not merged until `finish`.
    pub(super) fn equate(&mut self, terms: EqualTerms) {
        self.associate(terms.left, terms.right);
        self.postpone_merge(terms);
        for (source, target) in [(terms.left, terms.right), (terms.right, terms.left)] {
            if terms.is_opaque || !self.is_filtered(target) {
                continue;
            }
            let propagation = &mut self.propagation;
            propagation.add_equality(propagation.node(source), propagation.node(target));
            if self.terms[source].binding.is_one_value() {
                self.pass_through_outer_joins(target, source);
            }
        }
    }

    /// Whether the term stands for columns that the current condition may filter.
    fn is_filtered(&self, term: TermId) -> bool {
        let term = &self.terms[term];
        !term.is_fenced && term.first_access.is_some_and(|access| access >= self.first_filtered)
    }

    fn postpone_merge(&mut self, terms: EqualTerms) {
        let sides = [terms.left, terms.right].into_iter();
        let fenced = sides.filter(|&term| self.terms[term].is_fenced).collect();
        self.equalities.push(PendingEquality {
            terms,
            fenced,
            first_filtered: self.first_filtered,
        });
    }

    /// Whether the term has a value of its own, or occurs in an equality recorded so far.
    pub(super) fn is_constrained(&self, term: TermId) -> bool {
        let mut equalities = self.equalities.iter().map(|equality| equality.terms);
        self.terms[term].binding != Binding::Free
            || equalities.any(|terms| terms.left == term || terms.right == term)
    }

    /// Records an assignment of an UPDATE. `finish` decides whether it can change the column.
    pub(super) fn assign(&mut self, column: TermId, value: TermId) {
        self.associate(column, value);
        self.assignments.push(Assignment { column, value });
    }

    /// Adds the term's column, if any, to the list of its access that `select_list` returns, such
    /// as `Access::ranges`.
    pub(super) fn mark(&mut self, term: TermId, select_list: fn(&mut Access) -> &mut Vec<usize>) {
        let Some(AccessColumn { access, column }) = self.terms[term].column else { return };
        let list = select_list(&mut self.shape.accesses[access]);
        if !list.contains(&column) {
            list.push(column);
        }
    }

    /// Records that `limit` is an upper or lower bound of `term`, if the bound is a value and the
    /// current condition may filter the term's access.
    pub(super) fn bound(&mut self, term: TermId, limit: TermId) {
        let Term { column, is_fenced, .. } = self.terms[term];
        let is_filtered = column.is_some_and(|column| column.access >= self.first_filtered);
        if is_filtered && !is_fenced && self.terms[limit].binding.is_one_value() {
            self.mark(term, |access| &mut access.bounded);
        }
    }

    /// Merges the recorded equalities and returns the finished shape.
    pub(super) fn finish(mut self) -> Shape {
        // Outer conditions go first, so that the values they fix can pass into the outer joins and
        // subqueries. Within those, values go before joins: in `a LEFT JOIN b ON a.x = b.y AND
        // b.y = $1`, `b.y` could no longer be bound once it shared a class with `a.x`.
        // A fenced term goes last, or else it could join a class that gets a value afterwards.
        self.equalities.sort_by_key(|equality| {
            let PendingEquality { terms, first_filtered, .. } = *equality;
            let is_free = |term: TermId| self.terms[term].binding == Binding::Free;
            let is_nested_join = first_filtered > 0 && is_free(terms.left) && is_free(terms.right);
            (first_filtered, !equality.fenced.is_empty(), is_nested_join)
        });
        for PendingEquality { terms, fenced, first_filtered } in take(&mut self.equalities) {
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
        if let (Some(source), Some(target)) = (self.terms[source].column, self.terms[target].column)
            && target.access >= first_filtered
        {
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
