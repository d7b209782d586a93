//! Parses MySQL's own forms of DML and locking, so that statements from MySQL applications run
//! unchanged. They are always accepted, since none has another meaning in PostgreSQL, and are
//! mapped to the nodes of their PostgreSQL counterparts.

use crate::ast::{
    Expr, ExprKind, Ident, LockStrength, LockWaitPolicy, LockingClause, Query, ROW_ID_QUALIFIER,
    Select, SelectItem,
};
use crate::lexer::TokenKind;
use crate::statement::{ConflictTarget, DoUpdate, OnConflictClause};
use crate::{Node, Parser, walk};
use alloc::boxed::Box;
use alloc::vec;
use alloc::vec::Vec;
use shardlab_sql_value::error::{Span, unsupported};
use shardlab_sql_value::{SqlResult, Value};

fn lock_all_tables(span: Span, strength: LockStrength) -> LockingClause {
    LockingClause { span, strength, tables: Vec::new(), wait_policy: LockWaitPolicy::Wait }
}

/// Whether `expr` may call a function such as `random()`. The parser has no list of functions, but
/// the volatile ones that a condition can call take no arguments. Nor does it know the catalog, so
/// whatever a subquery reads may be a view that hides such a call.
fn may_call_volatile(expr: &Expr) -> bool {
    let mut found = false;
    walk(Node::Expr(expr), &mut |node| {
        found |= matches!(node, Node::Source(_));
        if let Node::Expr(Expr { kind: ExprKind::Call(call), .. }) = node {
            found |= call.arguments.is_empty() && call.name.text != "count";
        }
    });
    found
}

impl Parser<'_> {
    /// Whether the next word starts a clause, although it could also be a table alias.
    pub(crate) fn at_mysql_clause(&self) -> bool {
        self.at_keyword("lock") && self.is_keyword_at(1, "in") || self.at_index_hint()
    }

    /// Parses the name after AS, which may be a string.
    pub(crate) fn parse_column_alias(&mut self) -> SqlResult<Ident> {
        let alias = match &self.peek().kind {
            TokenKind::StringLiteral(text) if !text.is_empty() => {
                Ident { text: text.clone(), span: self.peek().span }
            }
            _ => return self.parse_label("a column alias"),
        };
        self.pos += 1;
        Ok(alias)
    }

    fn at_index_hint(&self) -> bool {
        self.at_any_keyword(&["use", "force", "ignore"])
            && self.is_any_keyword_at(1, &["index", "key"])
    }

    /// Skips hints such as `FORCE INDEX (a, b)`, which the planner does not follow.
    pub(crate) fn skip_index_hints(&mut self) -> SqlResult<()> {
        while self.at_index_hint() {
            self.pos += 2; // Skips the two keywords.
            self.expect_symbol("(")?;
            while self.eat_keyword("primary") || self.eat_ident().is_some() {
                self.eat_symbol(",");
            }
            self.expect_symbol(")")?;
        }
        Ok(())
    }

    pub(crate) fn eat_lock_in_share_mode(&mut self) -> Option<LockingClause> {
        let span = self.peek().span;
        self.eat_keywords(&["lock", "in", "share", "mode"])
            .then(|| lock_all_tables(span, LockStrength::Share))
    }

    /// Parses `[AS name] ON DUPLICATE KEY UPDATE assignments`, if present.
    pub(crate) fn parse_on_duplicate_key(&mut self) -> SqlResult<Option<Box<OnConflictClause>>> {
        let span = self.peek().span;
        // Without a name, the new row is called `excluded`, as in PostgreSQL's ON CONFLICT.
        // In `AS name ON DUPLICATE`, the last word has offset 3.
        let name = if self.is_keyword_at(3, "duplicate") && self.eat_keyword("as") {
            self.parse_ident("the new row")?
        } else {
            Ident { text: "excluded".into(), span }
        };
        if !self.eat_keywords(&["on", "duplicate", "key", "update"]) {
            return Ok(None);
        }
        self.new_row_name = Some(name.clone());
        let do_update = Some(DoUpdate { assignments: self.parse_assignments()?, filter: None });
        self.new_row_name = None;
        let target = ConflictTarget::AnyUniqueKey(name);
        Ok(Some(OnConflictClause { span, target, index_predicate: None, do_update }.into()))
    }

    /// Parses `VALUES(column)`, which reads a column of the row that was to be inserted.
    pub(crate) fn parse_new_row_value(&mut self) -> SqlResult<Expr> {
        let start = self.peek().span;
        self.skip_word_and_parenthesis();
        let name = self.parse_ident("a column")?;
        self.expect_symbol(")")?;
        self.make_leaf(ExprKind::Column { table: self.new_row_name.clone(), name }, start)
    }

    /// Parses the ORDER BY and LIMIT of a single-table UPDATE or DELETE, and adds them to its
    /// `filter`. For example, `WHERE f ORDER BY a LIMIT 1` becomes
    ///
    /// ```sql
    /// WHERE f AND rowid IN (SELECT rowid FROM t WHERE f ORDER BY a LIMIT 1 FOR UPDATE)
    /// ```
    ///
    /// The outer `f` is redundant, but lets the planner skip shards. It omits terms such as
    /// `random() < 0.5`, whose second evaluation could reject a row that the subquery has chosen.
    pub(crate) fn parse_write_limit(
        &mut self,
        table: &Ident,
        alias: Option<&Ident>,
        filter: Option<Expr>,
    ) -> SqlResult<Option<Expr>> {
        let span = self.peek().span;
        let order_by = if self.eat_keywords(&["order", "by"]) {
            self.parse_comma_separated(Self::parse_order_by_expr)?
        } else {
            Vec::new()
        };
        let limit = if self.eat_keyword("limit") { Some(self.parse_expr()?) } else { None };
        if order_by.is_empty() && limit.is_none() {
            return Ok(filter);
        }
        // In the subquery, a position would refer to `rowid`, and a CTE would hide the table.
        if order_by.iter().any(|key| matches!(key.expr.kind, ExprKind::Literal(Value::Integer(_))))
        {
            return Err(unsupported("ORDER BY a position in UPDATE or DELETE").with_span(span));
        }
        if self.visible_ctes.contains(&table.text) {
            return Err(crate::cte::shadowed_table_error(table));
        }
        let name = Ident { text: "rowid".into(), span };
        let qualifier = Ident { text: ROW_ID_QUALIFIER.into(), span };
        let row_id = self.make_leaf(ExprKind::Column { table: Some(qualifier), name }, span)?;
        let items = vec![SelectItem::Expr(row_id.clone(), None)];
        let select = Select {
            filter: filter.clone(),
            ..Select::from_table(items, table.clone(), alias.cloned())
        };
        let locks = vec![lock_all_tables(span, LockStrength::Update)];
        let query = Box::new(Query { order_by, limit, locks, takes_locks: true, ..select.into() });
        let kind = ExprKind::InSubquery { operand: row_id.into(), query, negated: false };
        // The subquery is one level above the filter that it contains, or above `rowid`.
        let subquery_height = filter.as_ref().map_or(1, |filter| filter.height) + 1;
        let mut terms = match filter {
            Some(Expr { kind: ExprKind::And(terms), .. }) => terms,
            filter => filter.into_iter().collect(),
        };
        terms.retain(|term| !may_call_volatile(term));
        let membership = self.make_expr(kind, span, subquery_height)?;
        let tallest_term = membership.height;
        terms.push(membership);
        self.make_expr(ExprKind::And(terms), span, tallest_term).map(Some)
    }
}
