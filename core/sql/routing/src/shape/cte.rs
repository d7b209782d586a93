//! Walks common table expressions (CTEs) and the references to them.
//!
//! A filter on one reference says nothing about the rows that another reference needs. For example,
//! `WITH c AS (SELECT * FROM t) SELECT * FROM c x, c y WHERE x.id = $1` still reads all of `t` for
//! `y`. Each reference to a query therefore has its own accesses, as a reference to a view does.
//! The first takes those of the declaration, and each further one walks the query again.
//!
//! A data-modifying CTE runs exactly once and in full, whatever reads its result. Its references
//! therefore share its accesses, but do not filter them.

use super::query::renamed;
use super::walker::{Columns, Result, Source, Walker};
use alloc::vec::Vec;
use core::mem::replace;
use shardlab_sql_syntax::ast::{Cte, CteBody};

/// A CTE that is in scope.
pub(super) struct DeclaredCte {
    pub source: Source,
    /// `None` if all references share the columns of `source`.
    expansion: Option<Expansion>,
    is_referenced: bool,
}

/// The definition of a CTE, with the context in which it must be walked again.
#[derive(Clone)]
struct Expansion {
    definition: Cte,
    /// The number of scopes around the query that has the WITH clause.
    outer_scopes: usize,
    /// The value of `Classes::first_filtered` at the declaration.
    first_filtered: usize,
}

impl Walker<'_> {
    /// Walks the CTEs of a WITH clause, and declares them in the current scope.
    pub(super) fn declare_ctes(&mut self, ctes: &[Cte]) -> Result<()> {
        // A recursive CTE refers to itself before its columns are known, so it is first declared
        // without any.
        for cte in ctes.iter().filter(|cte| cte.recursive) {
            self.has_unknown_columns = true;
            self.declare_cte(cte, Vec::new(), /* expansion */ None);
        }
        for cte in ctes {
            let columns = self.cte_body(cte)?;
            let expansion = match cte.body {
                CteBody::Query(_) => Some(Expansion {
                    definition: cte.clone(),
                    outer_scopes: self.scopes.len() - 1,
                    first_filtered: self.classes.first_filtered,
                }),
                CteBody::Write(_) => {
                    // The rest of the statement must not filter the write. This also shields the
                    // earlier CTEs, which can only overestimate their shards.
                    self.classes.first_filtered = self.classes.shape.accesses.len();
                    None
                }
            };
            self.declare_cte(cte, columns, expansion);
        }
        Ok(())
    }

    /// The columns of a new reference to the CTE at `position` in `Walker::ctes`.
    pub(super) fn reference_cte(&mut self, position: usize) -> Result<Columns> {
        let cte = &mut self.ctes[position];
        let was_referenced = replace(&mut cte.is_referenced, true);
        let expansion = match &cte.expansion {
            Some(expansion) if was_referenced => expansion.clone(),
            _ => return Ok(cte.source.columns.clone()),
        };
        // The body cannot see the names that were declared after it.
        let later_ctes = self.ctes.split_off(position);
        let inner_scopes = self.scopes.split_off(expansion.outer_scopes);
        let first_filtered = replace(&mut self.classes.first_filtered, expansion.first_filtered);
        let columns = self.cte_body(&expansion.definition);
        self.classes.first_filtered = first_filtered;
        self.scopes.extend(inner_scopes);
        self.ctes.extend(later_ctes);
        columns
    }

    fn declare_cte(&mut self, cte: &Cte, columns: Columns, expansion: Option<Expansion>) {
        let source =
            Source { name: cte.name.text.clone(), columns, is_merged: false, block: self.block };
        self.ctes.push(DeclaredCte { source, expansion, is_referenced: false });
    }

    fn cte_body(&mut self, cte: &Cte) -> Result<Columns> {
        let columns = match &cte.body {
            CteBody::Query(query) => self.query(query)?,
            CteBody::Write(statement) => self.statement(statement)?,
        };
        // A row that a reference filters out may still lead the recursion to rows that it keeps.
        if cte.recursive
            && matches!(&cte.body, CteBody::Query(query) if !query.set_operations.is_empty())
        {
            self.fence(&columns, /* exempt */ &[]);
        }
        Ok(renamed(columns, &cte.column_aliases))
    }
}
