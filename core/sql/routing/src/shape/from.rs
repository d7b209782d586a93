//! Walks a FROM clause, to declare the columns of its items and to record the conditions of its
//! joins.
//!
//! The kind of a join decides which tables its condition filters. An inner join filters both sides,
//! just as WHERE does. An outer join keeps the unmatched rows of a side, so its condition must not
//! give a value to that side. In `a LEFT JOIN b ON a.k = b.k AND b.k = $1`, the access to `b` needs
//! one shard, but all of `a` is still read. The side that is kept is therefore walked first, even
//! in a RIGHT JOIN, and the rest of the join cannot filter the accesses that were found before it.
//!
//! The parent module defines *term*.

use super::classes::{EqualTerms, TermId};
use super::outer_joins::Side;
use super::query::{output_name, renamed};
use super::subquery::planning;
use super::walker::{Columns, NamedTerm, Result, Source, Walker, find_column};
use super::{Binding, Operation};
use alloc::vec::Vec;
use core::mem::take;
use shardlab_sql_syntax::ast::{
    Expr, Ident, Join, JoinConstraint, JoinKind, JsonRecords, TableRef, TableRefKind,
    TableWithJoins,
};
use shardlab_sql_syntax::statement::CreateView;

/// The equality that `USING (name)` states; `None` unless both sides have the column.
fn common_column(left: &[Source], right: &[Source], name: &str) -> Option<EqualTerms> {
    let find = |side: &[Source]| {
        let mut unmerged = side.iter().filter(|source| !source.is_merged);
        unmerged.find_map(|source| find_column(&source.columns, name))
    };
    Some(EqualTerms::new(find(left)?, find(right)?))
}

/// A table with the joins that follow it. Joins associate to the left, so each prefix of a chain is
/// the left operand of the next join.
#[derive(Clone, Copy)]
struct JoinChain<'t> {
    first: &'t TableRef,
    joins: &'t [Join],
}

/// The positions at which the operands of a join begin among the current scope's sources.
#[derive(Clone, Copy)]
struct Operands {
    left: usize,
    right: usize,
}

impl Walker<'_> {
    /// Walks one item of FROM with the joins that follow it.
    pub(super) fn joined_tables(&mut self, tables: &TableWithJoins) -> Result<()> {
        self.join_chain(JoinChain { first: &tables.first, joins: &tables.joins })
    }

    fn join_chain(&mut self, chain: JoinChain<'_>) -> Result<()> {
        let Some((last, joins)) = chain.joins.split_last() else {
            return self.table_ref(chain.first);
        };
        self.nested(|walker| {
            let (first_source, left) = (walker.sources().len(), JoinChain { joins, ..chain });
            let kind = walker.outer_joins.reduced_kind(last);
            let common = match kind {
                JoinKind::Right => walker.right_join(left, last)?,
                _ => walker.join_in_written_order(left, last, kind)?,
            };
            if matches!(last.on, JoinConstraint::Using(_) | JoinConstraint::Natural) {
                walker.merge_sources(first_source, &common, kind);
            }
            Ok(())
        })
    }

    /// Walks an inner, LEFT or FULL join, and returns the equalities of its common columns.
    fn join_in_written_order(
        &mut self,
        left: JoinChain<'_>,
        join: &Join,
        kind: JoinKind,
    ) -> Result<Vec<EqualTerms>> {
        let (first_source, start) = (self.sources().len(), self.access_count());
        let left_terms = self.classes.terms.len();
        self.join_chain(left)?;
        let operands = Operands { left: first_source, right: self.sources().len() };
        let right_terms = self.classes.terms.len();
        let walk_rest = |walker: &mut Self| {
            walker.table_ref(&join.source)?;
            if kind == JoinKind::Full {
                walker.preserving_rows(|walker| walker.join_condition(join, operands))
            } else {
                walker.join_condition(join, operands)
            }
        };
        if kind == JoinKind::Inner {
            return walk_rest(self);
        }
        let common = self.preserving_rows(walk_rest)?;
        self.outer_joins.add_padded(
            join,
            Side::Right,
            right_terms..self.classes.terms.len(),
            start,
        );
        if kind == JoinKind::Full {
            self.outer_joins.add_padded(join, Side::Left, left_terms..right_terms, start);
        }
        Ok(common)
    }

    /// Walks a RIGHT JOIN as the LEFT JOIN that it is with its operands exchanged. The sources keep
    /// their written order, which decides the order of the columns of `*`.
    fn right_join(&mut self, left: JoinChain<'_>, join: &Join) -> Result<Vec<EqualTerms>> {
        let (first_source, start) = (self.sources().len(), self.access_count());
        self.table_ref(&join.source)?;
        let right_sources = self.scopes.last_mut().map(|scope| scope.split_off(first_source));
        let left_terms = self.classes.terms.len();
        let common = self.preserving_rows(|walker| {
            walker.join_chain(left)?;
            let operands = Operands { left: first_source, right: walker.sources().len() };
            if let Some((scope, sources)) = walker.scopes.last_mut().zip(right_sources) {
                scope.extend(sources);
            }
            walker.join_condition(join, operands)
        })?;
        self.outer_joins.add_padded(join, Side::Left, left_terms..self.classes.terms.len(), start);
        Ok(common)
    }

    /// Records the condition of a join. Returns the equalities of USING or NATURAL, if it has any.
    fn join_condition(&mut self, join: &Join, operands: Operands) -> Result<Vec<EqualTerms>> {
        if join.kind == JoinKind::Full {
            self.mark_fully_joined(operands.left);
        }
        // Each common column is sought among all the columns of both operands.
        self.charge_lookups(match &join.on {
            JoinConstraint::Using(names) => names.len(),
            JoinConstraint::Natural => self.sources().last().map_or(0, |right| right.columns.len()),
            JoinConstraint::On(_) | JoinConstraint::Cross => 0,
        })?;
        let left = &self.sources()[operands.left..operands.right];
        let right = &self.sources()[operands.right..];
        let common: Vec<EqualTerms> = match &join.on {
            JoinConstraint::On(on) => return self.record_condition(on).map(|()| Vec::new()),
            JoinConstraint::Cross => Vec::new(),
            JoinConstraint::Using(names) => {
                names.iter().filter_map(|name| common_column(left, right, &name.text)).collect()
            }
            JoinConstraint::Natural => {
                let unmerged = left.iter().filter(|source| !source.is_merged);
                let columns = unmerged.flat_map(|source| &source.columns);
                columns.filter_map(|column| common_column(left, right, &column.name)).collect()
            }
        };
        self.record_equalities(&common)?;
        Ok(common)
    }

    /// Marks the unfiltered columns of the sources from `start` on as the operands of a FULL JOIN.
    fn mark_fully_joined(&mut self, start: usize) {
        let columns = self.sources()[start..].iter().flat_map(|source| &source.columns);
        let terms: Vec<TermId> = columns.map(|column| column.term).collect();
        for term in terms {
            if !self.classes.is_constrained(term) {
                self.classes.mark(term, |access| &mut access.fully_joined);
            }
        }
    }

    /// Declares the output of a USING or NATURAL join of the sources from `start` on. The `common`
    /// columns come first and only once, which matters when `*` is matched by position.
    fn merge_sources(&mut self, start: usize, common: &[EqualTerms], kind: JoinKind) {
        let operands = self.scopes.last_mut().into_iter().flatten().skip(start);
        let mut others = Columns::new();
        for source in operands.filter(|source| !source.is_merged) {
            source.is_merged = true;
            others.extend_from_slice(&source.columns);
        }
        let mut remove = |term: TermId| {
            let position = others.iter().position(|column| column.term == term)?;
            Some(others.remove(position))
        };
        let mut columns = Columns::new();
        for equality in common {
            let (left, _duplicate) = (remove(equality.left), remove(equality.right));
            let term = self.merged_column(*equality, kind);
            columns.extend(left.map(|column| NamedTerm { term, ..column }));
        }
        columns.extend(others);
        self.declare("", columns);
    }

    /// The term of a common column, whose value comes from a side that is not padded. In a FULL
    /// JOIN, that may be either side, as it is in a UNION.
    fn merged_column(
        &mut self,
        EqualTerms { left, right, .. }: EqualTerms,
        kind: JoinKind,
    ) -> TermId {
        match kind {
            JoinKind::Inner | JoinKind::Left => left,
            JoinKind::Right => right,
            JoinKind::Full => {
                let merged = self.classes.add_set_output([left, right].into());
                let propagation = &mut self.classes.propagation;
                for operand in [left, right] {
                    propagation.add_equality(propagation.node(merged), propagation.node(operand));
                }
                merged
            }
        }
    }

    /// Walks one item of FROM, and declares its columns in the current scope.
    fn table_ref(&mut self, table: &TableRef) -> Result<()> {
        let alias = table.alias.as_ref().map(|alias| alias.text.as_str());
        // A subquery or a function has no name of its own. Without an alias, it is declared under
        // the empty name, which no qualifier matches.
        let (name, columns) = match &table.kind {
            TableRefKind::Named(name) => {
                self.outer_joins.references.push(core::ptr::from_ref(table).addr());
                let columns = self.named_relation(name)?;
                self.outer_joins.references.pop();
                (name.text.as_str(), columns)
            }
            TableRefKind::Subquery(query) if table.lateral => {
                ("", self.expression_query(query, planning(query))?)
            }
            TableRefKind::Subquery(query) => ("", self.query(query)?),
            TableRefKind::Functions { calls, .. } => ("", self.table_functions(calls, alias)?),
            TableRefKind::JsonRecords(records) => {
                (records.alias.text.as_str(), self.json_records(records)?)
            }
            TableRefKind::NestedJoin(tables) => {
                // The inner tables declare themselves, so names under the alias will not resolve.
                self.has_unknown_columns |= alias.is_some();
                return self.nested(|walker| walker.joined_tables(tables));
            }
        };
        self.charge(columns.len())?;
        self.declare(alias.unwrap_or(name), renamed(columns, &table.column_aliases));
        Ok(())
    }

    /// One column for each function in FROM. A function may return further columns, whose names
    /// are unknown.
    fn table_functions(&mut self, calls: &[Expr], alias: Option<&str>) -> Result<Columns> {
        self.has_unknown_columns = true;
        let mut columns = Vec::new();
        for call in calls {
            let mut term = self.term(call)?;
            // The function may return many rows even if its arguments are constant.
            if self.classes.terms[term].binding == Binding::Constant {
                term = self.classes.add(Binding::Free);
            }
            columns.push(NamedTerm { name: alias.unwrap_or(output_name(call)).into(), term });
        }
        Ok(columns)
    }

    /// The columns of a function such as `json_to_recordset`. Their values are unknown.
    fn json_records(&mut self, records: &JsonRecords) -> Result<Columns> {
        self.visit([&records.document])?;
        let columns = records.columns.iter().map(|column| NamedTerm {
            name: column.name.text.clone(),
            term: self.classes.add(Binding::Free),
        });
        Ok(columns.collect())
    }

    /// The columns of the CTE, table or view that a name in FROM denotes, in that order of
    /// precedence.
    fn named_relation(&mut self, name: &Ident) -> Result<Columns> {
        if let Some(position) = self.ctes.iter().rposition(|cte| cte.source.matches(Some(name))) {
            return self.reference_cte(position, name);
        }
        let schema = self.schema;
        if schema.table(&name.text).is_none() {
            if let Some(view) = schema.view(&name.text) {
                return self.expand_view(view);
            }
            // MySQL's `FROM dual` stands for no table.
            if name.text == "dual" {
                return Ok(Vec::new());
            }
        }
        self.access(name, Operation::Read)
    }

    /// Walks the definition of a view, which cannot see the names of the statement that uses it.
    fn expand_view(&mut self, view: &CreateView) -> Result<Columns> {
        let outer_scopes = take(&mut self.scopes);
        let outer_ctes = take(&mut self.ctes);
        let columns = self.query(&view.query);
        self.scopes = outer_scopes;
        self.ctes = outer_ctes;
        Ok(renamed(columns?, &view.column_aliases))
    }
}
