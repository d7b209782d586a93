//! Visits the nodes of a statement's syntax tree.
//!
//! Code that asks whether a statement reads a table or a column cannot search the text for the
//! name. The name may occur in a comment or as an alias, and `*` reads a column without naming it.
//! [`walk`] instead reports every node, and the caller picks those that it cares about:
//!
//! ```
//! use shardlab_sql_value::Dialect;
//! use shardlab_sql_syntax::ast::{TableRef, TableRefKind};
//! use shardlab_sql_syntax::{Node, parse, walk};
//!
//! let statements = parse("select (select 1 from a) as b from c", Dialect::Postgres).unwrap();
//! let statement = &statements[0].statement;
//! let mut tables = Vec::new();
//! walk(Node::Statement(statement), &mut |node| {
//!     if let Node::Source(TableRef { kind: TableRefKind::Named(name), .. }) = node {
//!         tables.push(&name.text);
//!     }
//! });
//! assert_eq!(tables, ["a", "c"]);
//! ```
//!
//! The parser bounds the depth of the tree, so the recursion is safe.

use crate::ast::{
    CompositeExpr, Cte, CteBody, Expr, ExprKind, FrameBound, FunctionCall, Join, JoinConstraint,
    Query, QueryTerm, Select, SelectItem, Subscript, TableRef, TableRefKind, TableWithJoins,
    WindowSpec,
};
use crate::cursor::CursorCommand;
use crate::statement::{ConflictTarget, DoUpdate, Insert, SessionCommand, Statement};

/// A node of the syntax tree.
#[derive(Clone, Copy, Debug)]
pub enum Node<'s> {
    Statement(&'s Statement),
    Cte(&'s Cte),
    Query(&'s Query),
    Select(&'s Select),
    /// An item of FROM or USING. The table that a statement writes is not one.
    Source(&'s TableRef),
    Join(&'s Join),
    Expr(&'s Expr),
}

/// Calls `visit` for `root` and then for everything that running it would evaluate. Definitions,
/// such as the query of CREATE VIEW, and the statement of a plain EXPLAIN are left out.
pub fn walk<'s>(root: Node<'s>, visit: &mut dyn FnMut(Node<'s>)) {
    Walker { visit }.node(root);
}

/// Walks the tree depth first. `node` reports a node, and each other method descends into the
/// children of the construct that it is named after.
struct Walker<'v, 's> {
    visit: &'v mut dyn FnMut(Node<'s>),
}

impl<'s> Walker<'_, 's> {
    fn node(&mut self, node: Node<'s>) {
        (self.visit)(node);
        match node {
            Node::Statement(statement) => self.statement(statement),
            Node::Cte(cte) => match &cte.body {
                CteBody::Query(query) => self.node(Node::Query(query)),
                CteBody::Write(statement) => self.node(Node::Statement(statement)),
            },
            Node::Query(query) => self.query(query),
            Node::Select(select) => self.select(select),
            Node::Source(source) => match &source.kind {
                TableRefKind::Named(_) => {}
                TableRefKind::Subquery(query) => self.node(Node::Query(query)),
                TableRefKind::NestedJoin(joined) => self.sources([&**joined]),
                TableRefKind::Functions { calls, .. } => self.exprs(calls),
                TableRefKind::JsonRecords(records) => self.exprs([&records.document]),
            },
            Node::Join(join) => {
                self.node(Node::Source(&join.source));
                if let JoinConstraint::On(condition) = &join.on {
                    self.exprs([condition]);
                }
            }
            Node::Expr(expr) => self.expr(expr),
        }
    }

    fn statement(&mut self, statement: &'s Statement) {
        match statement {
            Statement::Query(query) => self.node(Node::Query(query)),
            Statement::Insert(insert) => self.insert(insert),
            Statement::Update(update) => {
                self.ctes(&update.with);
                self.exprs(update.assignments.iter().map(|assignment| &assignment.value));
                self.sources(&update.from);
                self.exprs(&update.filter);
                self.items(&update.returning);
            }
            Statement::Delete(delete) => {
                self.ctes(&delete.with);
                self.sources(&delete.using);
                self.exprs(&delete.filter);
                self.items(&delete.returning);
            }
            Statement::Explain(options, inner) if options.analyze => {
                self.node(Node::Statement(inner));
            }
            Statement::OnShard(_, inner) => self.node(Node::Statement(inner)),
            Statement::Session(SessionCommand::Cursor(CursorCommand::Declare {
                query, ..
            })) => {
                self.node(Node::Statement(query));
            }
            Statement::CreateTable(table) => {
                table.query.iter().for_each(|query| self.node(Node::Query(query)));
            }
            Statement::Execute(execute) => self.exprs(&execute.arguments),
            _ => {}
        }
    }

    fn insert(&mut self, insert: &'s Insert) {
        self.ctes(&insert.with);
        insert.rows.iter().for_each(|rows| self.node(Node::Query(rows)));
        if let Some(clause) = &insert.on_conflict {
            if let ConflictTarget::Keys(keys) = &clause.target {
                self.exprs(keys);
            }
            self.exprs(&clause.index_predicate);
            if let Some(DoUpdate { assignments, filter }) = &clause.do_update {
                self.exprs(assignments.iter().map(|assignment| &assignment.value).chain(filter));
            }
        }
        self.items(&insert.returning);
    }

    fn ctes(&mut self, ctes: &'s [Cte]) {
        ctes.iter().for_each(|cte| self.node(Node::Cte(cte)));
    }

    fn query(&mut self, query: &'s Query) {
        self.ctes(&query.with);
        let later_terms = query.set_operations.iter().map(|operation| &operation.term);
        for term in core::iter::once(&query.first).chain(later_terms) {
            match term {
                QueryTerm::Select(select) => self.node(Node::Select(select)),
                QueryTerm::Values(rows, _) => self.exprs(rows.iter().flatten()),
                QueryTerm::Query(inner) => self.node(Node::Query(inner)),
            }
        }
        self.exprs(query.order_by.iter().map(|key| &key.expr));
        self.exprs(query.limit.iter().chain(&query.offset));
    }

    fn select(&mut self, select: &'s Select) {
        self.exprs(&select.distinct_on);
        self.items(&select.items);
        self.sources(&select.from);
        self.exprs(select.filter.iter().chain(&select.group_by).chain(&select.having));
        select.windows.iter().for_each(|window| self.window(&window.spec));
    }

    fn items(&mut self, items: &'s [SelectItem]) {
        for item in items {
            if let SelectItem::Expr(expr, _) = item {
                self.exprs([expr]);
            }
        }
    }

    fn sources(&mut self, sources: impl IntoIterator<Item = &'s TableWithJoins>) {
        for source in sources {
            self.node(Node::Source(&source.first));
            source.joins.iter().for_each(|join| self.node(Node::Join(join)));
        }
    }

    fn exprs(&mut self, exprs: impl IntoIterator<Item = &'s Expr>) {
        for expr in exprs {
            self.node(Node::Expr(expr));
        }
    }

    fn expr(&mut self, expr: &'s Expr) {
        match &expr.kind {
            ExprKind::Literal(_)
            | ExprKind::Parameter(_)
            | ExprKind::Column { .. }
            | ExprKind::Clock(_)
            | ExprKind::Default => {}
            ExprKind::Not(operand)
            | ExprKind::Negate(operand)
            | ExprKind::BitNot(operand)
            | ExprKind::IsNull { operand, .. }
            | ExprKind::IsTruth { operand, .. }
            | ExprKind::Cast(operand, _) => self.exprs([&**operand]),
            ExprKind::And(operands)
            | ExprKind::Or(operands)
            | ExprKind::Row(operands)
            | ExprKind::InKeys(operands, _) => self.exprs(operands),
            ExprKind::Chain(first, rest) => {
                self.exprs([&**first]);
                self.exprs(rest.iter().map(|link| &link.operand));
            }
            ExprKind::IsDistinct { left, right, .. } => self.exprs([&**left, right]),
            ExprKind::Between { operand, low, high, .. } => self.exprs([&**operand, low, high]),
            ExprKind::InList { operand, list, .. } => {
                self.exprs([&**operand]);
                self.exprs(list);
            }
            ExprKind::InSubquery { operand, query, .. } => {
                self.exprs([&**operand]);
                self.node(Node::Query(query));
            }
            ExprKind::Like { text, pattern, escape, .. } => {
                self.exprs([&**text, pattern]);
                self.exprs(escape.as_deref());
            }
            ExprKind::Case { operand, arms, else_result } => {
                self.exprs(operand.as_deref());
                arms.iter().for_each(|arm| self.exprs([&arm.when, &arm.then]));
                self.exprs(else_result.as_deref());
            }
            ExprKind::Call(call) => self.call(call),
            ExprKind::Subquery(query) | ExprKind::Exists(query) => self.node(Node::Query(query)),
            ExprKind::SubqueryColumn { query, position, .. } => {
                // All columns of the assignment share the query, which is visited once.
                if *position == 0 {
                    self.node(Node::Query(query));
                }
            }
            ExprKind::Composite(composite) => self.composite(composite),
        }
    }

    fn call(&mut self, call: &'s FunctionCall) {
        self.exprs(call.arguments.iter().chain(&call.filter));
        self.exprs(call.order_by.iter().map(|key| &key.expr));
        call.over.iter().for_each(|window| self.window(window));
    }

    fn window(&mut self, window: &'s WindowSpec) {
        self.exprs(&window.partition_by);
        self.exprs(window.order_by.iter().map(|key| &key.expr));
        for bound in window.frame.iter().flat_map(|frame| [&frame.start, &frame.end]) {
            if let FrameBound::Preceding(offset) | FrameBound::Following(offset) = bound {
                self.exprs([offset]);
            }
        }
    }

    fn composite(&mut self, composite: &'s CompositeExpr) {
        match composite {
            CompositeExpr::Array(elements) => self.exprs(elements),
            CompositeExpr::ArraySubquery(query) => self.node(Node::Query(query)),
            CompositeExpr::Subscript(array, subscripts) => {
                self.exprs([array]);
                self.subscripts(subscripts);
            }
            CompositeExpr::Assign { previous, subscripts, value, .. } => {
                self.exprs(previous.iter().chain([value]));
                self.subscripts(subscripts);
            }
            CompositeExpr::Quantified { left, right, .. } => self.exprs([left, right]),
            CompositeExpr::Field(record, _) => self.exprs([record]),
            CompositeExpr::WholeRow(_) => {}
        }
    }

    fn subscripts(&mut self, subscripts: &'s [Subscript]) {
        for subscript in subscripts {
            match subscript {
                Subscript::Index(index) => self.exprs([index]),
                Subscript::Slice(lower, upper) => self.exprs(lower.iter().chain(upper)),
            }
        }
    }
}
