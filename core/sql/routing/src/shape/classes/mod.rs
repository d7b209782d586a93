//! Finds out which value a statement gives to each column, by union-find.
//!
//! A statement can be sent to one shard if it fixes the shard key, and it may do so indirectly. In
//! `a.x = b.y AND b.y = $1`, both columns equal `$1`, so both tables can be routed by that
//! parameter.
//!
//! A term's *binding* says what is known about its value: nothing, that it is one of several
//! values, or that it is a single value. This module keeps the terms, and records each equality
//! with the accesses that it may filter. Once the walk has ended, `merge` unites the classes and
//! builds the statement's `Shape`.
//!
//! The crate root defines *access* and *class*, and the parent module defines *term*.

mod merge;

use super::propagation::Propagation;
use super::{Access, AccessColumn, Binding, ColumnId, Shape};
use alloc::{vec, vec::Vec};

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
    /// Whether the term occurs in a recorded equality, whose merge may still be skipped.
    is_compared: bool,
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
    /// Whether the term is a constant that is expected to differ from the others in a list, as
    /// `$1 + 1` and `random()` are, but `now()` is not.
    pub is_distinctive: bool,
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
    assignments: Vec<Assignment>,
    set_outputs: Vec<SetOutput>,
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
    /// constant, unless one of them `is_distinctive`.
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
            let is_computed = terms().any(|term| term.is_distinctive);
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
            // A constant cannot enter the subquery of a fenced term, but may pass on from the term
            // to the columns that are joined with it.
            if terms.is_opaque || self.is_preserved(target) {
                continue;
            }
            let propagation = &mut self.propagation;
            propagation.add_equality(propagation.node(source), propagation.node(target));
        }
    }

    /// Whether the term stands for columns that the current condition may filter.
    pub(super) fn is_filtered(&self, term: TermId) -> bool {
        !self.terms[term].is_fenced && !self.is_preserved(term)
    }

    /// Whether the term is a value, or belongs to rows that the current condition cannot remove.
    fn is_preserved(&self, term: TermId) -> bool {
        self.terms[term].first_access.is_none_or(|access| access < self.first_filtered)
    }

    /// Adds an equality to those that `finish` merges.
    fn postpone_merge(&mut self, terms: EqualTerms) {
        self.terms[terms.left].is_compared = true;
        self.terms[terms.right].is_compared = true;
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
        self.terms[term].binding != Binding::Free || self.terms[term].is_compared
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
        if self.is_filtered(term) && self.terms[limit].binding.is_one_value() {
            self.mark(term, |access| &mut access.bounded);
        }
    }
}
