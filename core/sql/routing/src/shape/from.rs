//! Walks a FROM clause, to declare the columns of its items and to record the conditions of its
//! joins.
//!
//! The kind of a join decides which tables its condition filters. An inner join filters both sides,
//! just as WHERE does. An outer join keeps the unmatched rows of a side, so its condition must not
//! give a value to that side. In `a LEFT JOIN b ON a.k = b.k AND b.k = $1`, the access to `b` needs
//! one shard, but all of `a` is still read.
//!
//! The parent module defines *term*.

use super::classes::{EqualTerms, TermId};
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
    let find = |side: &[Source]| side.iter().find_map(|source| find_column(&source.columns, name));
    Some(EqualTerms::new(find(left)?, find(right)?))
}

impl Walker<'_> {
    /// Walks one item of FROM with the joins that follow it.
    pub(super) fn joined_tables(&mut self, tables: &TableWithJoins) -> Result<()> {
        let left_start = self.sources().len();
        self.table_ref(&tables.first)?;
        for join in &tables.joins {
            match join.kind {
                // The condition of a LEFT JOIN filters only the right side, which `join` adds.
                JoinKind::Left => self.preserving_rows(|walker| walker.join(left_start, join))?,
                _ => self.join(left_start, join)?,
            }
        }
        Ok(())
    }

    /// Walks the right operand and the condition of a join. The left operand consists of the
    /// current scope's sources from `left_start` on.
    fn join(&mut self, left_start: usize, join: &Join) -> Result<()> {
        let right_start = self.sources().len();
        self.table_ref(&join.source)?;
        if join.kind == JoinKind::Full {
            self.mark_fully_joined(left_start);
        }
        // Each common column is sought among all the columns of both operands.
        self.charge_lookups(match &join.on {
            JoinConstraint::Using(names) => names.len(),
            JoinConstraint::Natural => self.sources().last().map_or(0, |right| right.columns.len()),
            JoinConstraint::On(_) | JoinConstraint::Cross => 0,
        })?;
        let left = &self.sources()[left_start..right_start];
        let right = &self.sources()[right_start..];
        let equalities: Vec<EqualTerms> = match &join.on {
            // The condition of a RIGHT or FULL join is taken to filter neither side.
            JoinConstraint::On(on) if matches!(join.kind, JoinKind::Right | JoinKind::Full) => {
                return self.preserving_rows(|walker| walker.record_outer_join(on));
            }
            JoinConstraint::On(on) if join.kind == JoinKind::Left => {
                return self.record_outer_join(on);
            }
            JoinConstraint::On(on) => return self.record_condition(on),
            JoinConstraint::Cross => return Ok(()),
            JoinConstraint::Using(names) => {
                names.iter().filter_map(|name| common_column(left, right, &name.text)).collect()
            }
            JoinConstraint::Natural => {
                let unmerged = left.iter().filter(|source| !source.is_merged);
                let columns = unmerged.flat_map(|source| &source.columns);
                columns.filter_map(|column| common_column(left, right, &column.name)).collect()
            }
        };
        for &equality in &equalities {
            self.equate_common_column(equality, join);
        }
        self.merge_sources(left_start, &equalities);
        Ok(())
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
    fn merge_sources(&mut self, start: usize, common: &[EqualTerms]) {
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
            columns.extend(remove(equality.left));
            let _duplicate = remove(equality.right);
        }
        columns.extend(others);
        self.declare("", columns);
    }

    /// Records an equality of USING or NATURAL.
    ///
    /// An unqualified common column resolves to the left side's term, so a later `WHERE k = $1`
    /// reaches the right side only through this equality. But a filter inside one operand must not
    /// reach an operand whose rows the join preserves. If there may be such a filter, the equality
    /// filters neither side.
    fn equate_common_column(&mut self, equality: EqualTerms, join: &Join) {
        let is_constrained = |term| self.classes.is_constrained(term);
        let may_leak_filter = match join.kind {
            JoinKind::Right => is_constrained(equality.left),
            JoinKind::Full => is_constrained(equality.left) || is_constrained(equality.right),
            _ => false,
        };
        if may_leak_filter {
            self.preserving_rows(|walker| walker.classes.equate(equality));
        } else {
            self.classes.equate(equality);
        }
        if join.kind != JoinKind::Inner {
            self.classes.add_outer_join_key(equality);
        }
    }

    /// Walks one item of FROM, and declares its columns in the current scope.
    fn table_ref(&mut self, table: &TableRef) -> Result<()> {
        let alias = table.alias.as_ref().map(|alias| alias.text.as_str());
        // A subquery or a function has no name of its own. Without an alias, it is declared under
        // the empty name, which no qualifier matches.
        let (name, columns) = match &table.kind {
            TableRefKind::Named(name) => (name.text.as_str(), self.named_relation(name)?),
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
