//! Syntax tree for expressions and queries.
//!
//! A run of operators of equal precedence, including AND and OR, is one node, so `1+1+1…` is wide
//! rather than deep. The parser bounds each expression's height, which lets later passes recurse
//! safely.

use crate::operator::Infix;
use crate::problem::Span;
use crate::value::{Type, Value};
use alloc::boxed::Box;
use alloc::string::String;
use alloc::vec::Vec;

/// An identifier, folded to lower case unless quoted.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Name {
    pub text: String,
    pub span: Span,
}

#[derive(Clone, Debug, PartialEq)]
pub struct Expr {
    pub kind: ExprKind,
    pub span: Span,
    /// Height of this subtree, at most `MAX_EXPR_DEPTH`.
    pub height: u16,
}

#[derive(Clone, Debug, PartialEq)]
pub enum ExprKind {
    Literal(Value),
    /// Optional table qualifier, column name.
    Column(Option<Name>, Name),
    /// Left-associative operators of equal precedence.
    Chain(Box<Expr>, Vec<(Infix, Expr)>),
    All(Vec<Expr>),
    Any(Vec<Expr>),
    Not(Box<Expr>),
    Negate(Box<Expr>),
    Invert(Box<Expr>),
    /// `IS [NOT] NULL`. Here and below, the last `bool` means negated.
    IsNull(Box<Expr>, bool),
    /// `IS [NOT] TRUE` or `FALSE`: operand, truth value, negated.
    IsTruth(Box<Expr>, bool, bool),
    /// `IS [NOT] DISTINCT FROM`.
    Distinct(Box<(Expr, Expr)>, bool),
    /// Operand, lower bound, upper bound.
    Between(Box<(Expr, Expr, Expr)>, bool),
    In(Box<Expr>, Vec<Expr>, bool),
    InQuery(Box<Expr>, Box<Query>, bool),
    /// `[NOT]` LIKE: text, pattern, escape.
    Like(Box<(Expr, Expr, Option<Expr>)>, Like),
    /// CASE: operand, pairs of WHEN and THEN, ELSE.
    Case(Option<Box<Expr>>, Vec<(Expr, Expr)>, Option<Box<Expr>>),
    Cast(Box<Expr>, Type),
    Call(Box<Call>),
    /// A scalar subquery.
    Query(Box<Query>),
    Exists(Box<Query>),
    /// A row constructor, valid only in comparisons.
    Row(Vec<Expr>),
    /// The DEFAULT keyword in VALUES or SET.
    Default,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Like {
    pub negated: bool,
    /// ILIKE, or SQLite's LIKE.
    pub any_case: bool,
}

#[derive(Clone, Debug, PartialEq)]
pub struct Call {
    pub name: Name,
    pub arguments: Vec<Expr>,
    /// True for `count(*)`.
    pub star: bool,
    pub distinct: bool,
    /// FILTER (WHERE …).
    pub filter: Option<Expr>,
    pub over: Option<Window>,
}

#[derive(Clone, Debug, Default, PartialEq)]
pub struct Window {
    /// The referenced named window; the flag is true for `OVER w` and false for `OVER (w)`.
    pub base: Option<(Name, bool)>,
    pub partition: Vec<Expr>,
    pub order: Vec<Order>,
    pub frame: Option<Frame>,
}

/// A window frame clause.
#[derive(Clone, Debug, PartialEq)]
pub struct Frame {
    pub span: Span,
    pub unit: FrameUnit,
    pub from: Edge<Expr>,
    pub to: Edge<Expr>,
    pub without: Without,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FrameUnit {
    Rows,
    /// Offsets are differences in the ORDER BY value.
    Range,
    /// Offsets count peer groups.
    Groups,
}

#[derive(Clone, Debug, PartialEq)]
pub enum Edge<T> {
    First,
    Before(T),
    Here,
    After(T),
    Last,
}

/// The EXCLUDE clause of a frame.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Without {
    Nothing,
    Row,
    /// The current row and its peers.
    Group,
    /// The peers of the current row only.
    Ties,
}

#[derive(Clone, Debug, PartialEq)]
pub struct Query {
    pub with: Vec<Named>,
    pub first: Part,
    /// Set operations, in source order.
    pub rest: Vec<(SetOperator, Part)>,
    pub order: Vec<Order>,
    pub limit: Option<Expr>,
    pub offset: Option<Expr>,
    pub locks: Vec<Locking>,
}

/// FOR UPDATE, FOR SHARE and their variants. Locks last until the transaction ends.
#[derive(Clone, Debug, PartialEq)]
pub struct Locking {
    pub span: Span,
    pub strength: Strength,
    /// The OF list; empty means all tables.
    pub of: Vec<Name>,
    pub busy: Busy,
}

/// PostgreSQL's row lock modes, weakest first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Strength {
    /// Blocks only deletes and key updates.
    KeyShare,
    /// Blocks all writers.
    Share,
    /// Compatible only with `KeyShare`.
    NoKeyUpdate,
    /// Conflicts with every mode.
    Update,
}

/// Behaviour when a row is locked by another transaction.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Busy {
    #[default]
    Wait,
    Fail,
    Skip,
}

/// A common table expression.
#[derive(Clone, Debug, PartialEq)]
pub struct Named {
    pub name: Name,
    /// Column aliases; may be empty.
    pub columns: Vec<Name>,
    pub query: Query,
    /// Declared under WITH RECURSIVE.
    pub recursive: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SetOperator {
    pub kind: SetKind,
    /// ALL: keep duplicates.
    pub all: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SetKind {
    Union,
    Except,
    Intersect,
}

/// An operand of UNION, EXCEPT or INTERSECT.
#[derive(Clone, Debug, PartialEq)]
pub enum Part {
    Select(Box<Select>),
    Values(Vec<Vec<Expr>>, Span),
    /// A query in parentheses.
    Query(Box<Query>),
}

/// A SELECT without ORDER BY and LIMIT, which belong to `Query`.
#[derive(Clone, Debug, PartialEq)]
pub struct Select {
    pub distinct: bool,
    pub first_of: Vec<Expr>,
    pub items: Vec<Item>,
    pub from: Vec<From>,
    /// WHERE.
    pub filter: Option<Expr>,
    pub group: Vec<Expr>,
    pub having: Option<Expr>,
    /// The WINDOW clause.
    pub windows: Vec<(Name, Window)>,
    pub span: Span,
}

#[derive(Clone, Debug, PartialEq)]
pub enum Item {
    /// `*` or `table.*`.
    Star(Option<Name>, Span),
    /// An expression and its alias.
    Expr(Expr, Option<Name>),
}

#[derive(Clone, Debug, PartialEq)]
pub struct From {
    pub first: Source,
    pub joins: Vec<Join>,
}

#[derive(Clone, Debug, PartialEq)]
pub struct Join {
    pub kind: JoinKind,
    pub source: Source,
    pub on: On,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum JoinKind {
    Inner,
    Left,
    Right,
    Full,
}

#[derive(Clone, Debug, PartialEq)]
pub enum On {
    Nothing,
    Condition(Expr),
    Using(Vec<Name>),
    Natural,
}

/// An item of the FROM clause.
#[derive(Clone, Debug, PartialEq)]
pub struct Source {
    pub kind: SourceKind,
    pub alias: Option<Name>,
    /// Column aliases.
    pub columns: Vec<Name>,
    pub lateral: bool,
    pub span: Span,
}

#[derive(Clone, Debug, PartialEq)]
pub enum SourceKind {
    /// A table, view or CTE.
    Named(Name),
    Query(Box<Query>),
    Joined(Box<From>),
    /// A set-returning function.
    Function(Name, Vec<Expr>),
}

#[derive(Clone, Debug, PartialEq)]
pub struct Order {
    pub by: Expr,
    pub descending: bool,
    /// `None` selects the dialect's default.
    pub nulls_first: Option<bool>,
}
