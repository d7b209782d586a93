//! Walks common table expressions (CTEs) and the references to them.
//!
//! A filter on one reference says nothing about the rows that another reference needs. For example,
//! `WITH c AS (SELECT * FROM t) SELECT * FROM c x, c y WHERE x.id = $1` still reads all of `t` for
//! `y`. Each reference to a query therefore walks it anew and has its own accesses, as a reference
//! to a view does. A query that nothing refers to is never run, and has none.
//!
//! A data-modifying CTE runs exactly once and in full, whatever reads its result. Its references
//! therefore share its accesses, but do not filter them.
//!
//! PostgreSQL *materializes* a CTE that has several references: it plans the query by itself, so no
//! constant passes in or out (see `propagation`). The keywords `[NOT] MATERIALIZED` overrule that.

use super::propagation::{Planning, UnitId};
use super::query::renamed;
use super::walker::{Columns, Result, Source, Walker};
use alloc::{format, rc::Rc, vec::Vec};
use core::mem::replace;
use shardlab_sql_syntax::ast::{Cte, CteBody, Ident, Query};

/// A CTE that is in scope.
pub(super) struct DeclaredCte {
    pub source: Source,
    definition: Definition,
    first_reference: Option<Reference>,
}

/// The way in which a reference to a CTE gets its columns.
#[derive(Clone)]
enum Definition {
    /// Each reference walks the query anew.
    Expanded(Expansion),
    /// All references share the columns of `DeclaredCte::source`.
    Shared,
    /// WITH RECURSIVE has made the name visible before the walk has reached its definition.
    Pending,
}

/// The definition of a CTE, with the context in which it must be walked.
#[derive(Clone)]
struct Expansion {
    query: Rc<Query>,
    column_aliases: Vec<Ident>,
    is_recursive: bool,
    /// The number of scopes around the query that has the WITH clause.
    outer_scopes: usize,
    /// The value of `Classes::first_filtered` at the declaration.
    first_filtered: usize,
}

/// One use of a CTE's name. It is walked repeatedly if it stands in another CTE that is.
#[derive(Clone, Copy)]
struct Reference {
    /// The offset of the name in the statement's text.
    offset: u32,
    unit: UnitId,
    /// The first of the accesses that the walk of the CTE's query added, and their number.
    first_access: usize,
    access_count: usize,
}

impl Walker<'_> {
    /// Declares the CTEs of a WITH clause in the current scope, and walks those that write.
    pub(super) fn declare_ctes(&mut self, ctes: &[Cte]) -> Result<()> {
        self.charge(ctes.len())?;
        for cte in ctes.iter().filter(|cte| cte.recursive) {
            self.has_unknown_columns = true;
            self.declare_cte(&cte.name.text, Vec::new(), Definition::Pending);
        }
        for cte in ctes {
            match &cte.body {
                CteBody::Query(query) => {
                    let expansion = Expansion {
                        query: Rc::clone(query),
                        column_aliases: cte.column_aliases.clone(),
                        is_recursive: cte.recursive && !query.set_operations.is_empty(),
                        outer_scopes: self.scopes.len() - 1,
                        first_filtered: self.classes.first_filtered,
                    };
                    self.declare_cte(&cte.name.text, Vec::new(), Definition::Expanded(expansion));
                }
                CteBody::Write(statement) => {
                    let columns = self.separately(|walker| walker.statement(statement))?;
                    // The rest of the statement must not filter the write.
                    self.classes.first_filtered = self.access_count();
                    let columns = renamed(columns, &cte.column_aliases);
                    self.declare_cte(&cte.name.text, columns, Definition::Shared);
                }
            }
        }
        Ok(())
    }

    /// The columns of the reference `name` to the CTE at `position` in `Walker::ctes`.
    pub(super) fn reference_cte(&mut self, position: usize, name: &Ident) -> Result<Columns> {
        let expansion = match self.ctes[position].definition.clone() {
            Definition::Expanded(expansion) => expansion,
            Definition::Shared => return Ok(self.ctes[position].source.columns.clone()),
            Definition::Pending => {
                return Err(format!("CTE `{}` is used before its definition", name.text));
            }
        };
        let unit = self.classes.propagation.next_unit();
        let first_access = self.access_count();
        // The body cannot see the names that were declared after it.
        let later_ctes = self.ctes.split_off(position);
        if expansion.is_recursive {
            // The query refers to itself before its columns are known, and so sees none.
            self.declare_cte(&name.text, Vec::new(), Definition::Shared);
        }
        let inner_scopes = self.scopes.split_off(expansion.outer_scopes);
        let first_filtered = replace(&mut self.classes.first_filtered, expansion.first_filtered);
        let columns = self.query(&expansion.query);
        self.classes.first_filtered = first_filtered;
        self.scopes.extend(inner_scopes);
        self.ctes.truncate(position);
        self.ctes.extend(later_ctes);

        let columns = columns?;
        // A row that a reference filters out may still lead the recursion to rows that it keeps.
        if expansion.is_recursive {
            self.fence(&columns, /* exempt */ &[])?;
            self.classes.shape.iterates = true;
        }
        let access_count = self.access_count() - first_access;
        let reference = Reference { offset: name.span.start, unit, first_access, access_count };
        self.plan_reference(position, &expansion, reference);
        Ok(renamed(columns, &expansion.column_aliases))
    }

    /// Separates the references to a CTE from their queries, if PostgreSQL materializes the CTE.
    fn plan_reference(&mut self, position: usize, expansion: &Expansion, reference: Reference) {
        let cte = &mut self.ctes[position];
        let first = *cte.first_reference.get_or_insert(reference);
        let is_shared = first.offset != reference.offset;
        let hint = self.materialization_hints.get(&cte.source.name.to_lowercase());
        let is_materialized = expansion.is_recursive
            || !expansion.query.locks.is_empty()
            || hint.copied().unwrap_or(is_shared);
        if is_materialized {
            for Reference { unit, first_access, access_count, .. } in [first, reference] {
                self.classes.propagation.restrict(unit, Planning::Separate);
                for access in &mut self.classes.shape.accesses[first_access..][..access_count] {
                    access.is_materialized = true;
                }
            }
        }
    }

    fn declare_cte(&mut self, name: &str, columns: Columns, definition: Definition) {
        let source = Source { name: name.into(), columns, is_merged: false, block: self.block };
        self.ctes.push(DeclaredCte { source, definition, first_reference: None });
    }
}
