//! What a text says: expressions and queries as they were written, each part with its place.
//!
//! Operators of one rank in a row are one node with a list, and so are AND and OR: `1+1+1…` is wide, not deep. How
//! deep an expression is, each knows of itself, and the parser refuses what is too deep for those who come after it.

use crate::operator::Infix;
use crate::problem::Span;
use crate::value::{Type, Value};
use alloc::boxed::Box;
use alloc::string::String;
use alloc::vec::Vec;

/// A name, in the letters that count: small ones, unless it was quoted.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Name {
    /// The name.
    pub text: String,
    /// Where it stands.
    pub span: Span,
}

/// An expression.
#[derive(Clone, Debug, PartialEq)]
pub struct Expr {
    /// What it is.
    pub kind: ExprKind,
    /// Where it stands.
    pub span: Span,
    /// How deep it is.
    pub height: u16,
}

/// What an expression is.
#[derive(Clone, Debug, PartialEq)]
pub enum ExprKind {
    /// A value that was written out.
    Literal(Value),
    /// A column, perhaps with its table.
    Column(Option<Name>, Name),
    /// Operators of one rank, from left to right.
    Chain(Box<Expr>, Vec<(Infix, Expr)>),
    /// AND.
    All(Vec<Expr>),
    /// OR.
    Any(Vec<Expr>),
    /// NOT.
    Not(Box<Expr>),
    /// `-`
    Negate(Box<Expr>),
    /// `~`
    Invert(Box<Expr>),
    /// `IS [NOT] NULL`.
    IsNull(Box<Expr>, bool),
    /// IS `[NOT]` TRUE or FALSE: the operand, which of them, whether negated.
    IsTruth(Box<Expr>, bool, bool),
    /// IS `[NOT]` DISTINCT FROM; negated means that both are the same.
    Distinct(Box<(Expr, Expr)>, bool),
    /// `[NOT]` BETWEEN.
    Between(Box<(Expr, Expr, Expr)>, bool),
    /// `[NOT]` IN with a list.
    In(Box<Expr>, Vec<Expr>, bool),
    /// `[NOT]` IN with a query.
    InQuery(Box<Expr>, Box<Query>, bool),
    /// `[NOT]` LIKE: text, pattern, escape.
    Like(Box<(Expr, Expr, Option<Expr>)>, Like),
    /// CASE: operand, pairs of WHEN and THEN, ELSE.
    Case(Option<Box<Expr>>, Vec<(Expr, Expr)>, Option<Box<Expr>>),
    /// CAST.
    Cast(Box<Expr>, Type),
    /// A function.
    Call(Box<Call>),
    /// A query that gives one value.
    Query(Box<Query>),
    /// Whether a query gives any row.
    Exists(Box<Query>),
    /// Several values in parentheses, to be compared with others.
    Row(Vec<Expr>),
    /// DEFAULT: what a column has if nothing is given.
    Default,
}

/// How LIKE compares.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Like {
    /// NOT LIKE.
    pub negated: bool,
    /// ILIKE, or SQLite's LIKE.
    pub any_case: bool,
}

/// A function with what it is given.
#[derive(Clone, Debug, PartialEq)]
pub struct Call {
    /// Its name.
    pub name: Name,
    /// What it is given.
    pub arguments: Vec<Expr>,
    /// Whether it was given `*`.
    pub star: bool,
    /// Whether it counts equal values once.
    pub distinct: bool,
    /// FILTER (WHERE …).
    pub filter: Option<Expr>,
    /// OVER (…).
    pub over: Option<Window>,
}

/// What a window function looks at.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Window {
    /// The window of WINDOW on which it builds, and whether it is just that one: OVER w, and not OVER (w).
    pub base: Option<(Name, bool)>,
    /// PARTITION BY.
    pub partition: Vec<Expr>,
    /// ORDER BY.
    pub order: Vec<Order>,
    /// Which rows round each row count.
    pub frame: Option<Frame>,
}

/// Which rows round a row count: ROWS, RANGE or GROUPS.
#[derive(Clone, Debug, PartialEq)]
pub struct Frame {
    /// Where it stands.
    pub span: Span,
    /// In what it is measured.
    pub unit: FrameUnit,
    /// The first row.
    pub from: Edge<Expr>,
    /// The last row.
    pub to: Edge<Expr>,
    /// Which of them do not count after all.
    pub without: Without,
}

/// In what a frame is measured.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FrameUnit {
    /// In rows.
    Rows,
    /// In the value by which rows are in order.
    Range,
    /// In rows that are equal in the order.
    Groups,
}

/// Where a frame begins or ends.
#[derive(Clone, Debug, PartialEq)]
pub enum Edge<T> {
    /// UNBOUNDED PRECEDING.
    First,
    /// So far before the row.
    Before(T),
    /// CURRENT ROW.
    Here,
    /// So far behind the row.
    After(T),
    /// UNBOUNDED FOLLOWING.
    Last,
}

/// Which rows of a frame do not count: EXCLUDE.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Without {
    /// All count.
    Nothing,
    /// The row itself.
    Row,
    /// The row and those that are equal in the order.
    Group,
    /// Those that are equal in the order, but not the row itself.
    Ties,
}

/// A query with all that belongs to it.
#[derive(Clone, Debug, PartialEq)]
pub struct Query {
    /// WITH: queries that have names within this one.
    pub with: Vec<Named>,
    /// The first part.
    pub first: Part,
    /// What UNION, EXCEPT and INTERSECT add, from left to right.
    pub rest: Vec<(SetOperator, Part)>,
    /// ORDER BY.
    pub order: Vec<Order>,
    /// LIMIT.
    pub limit: Option<Expr>,
    /// OFFSET.
    pub offset: Option<Expr>,
    /// FOR UPDATE and its like.
    pub locks: Vec<Locking>,
}

/// FOR UPDATE and its like: rows are locked until the transaction ends.
#[derive(Clone, Debug, PartialEq)]
pub struct Locking {
    /// Where it stands.
    pub span: Span,
    /// What others may still do.
    pub strength: Strength,
    /// OF: the tables whose rows are meant; none means all.
    pub of: Vec<Name>,
    /// What is done if another transaction has the lock.
    pub busy: Busy,
}

/// What a lock on a row lets other transactions do, the weakest first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Strength {
    /// FOR KEY SHARE: all but deleting it or changing its keys.
    KeyShare,
    /// FOR SHARE: read and lock as this one.
    Share,
    /// FOR NO KEY UPDATE: lock it so that its keys stay.
    NoKeyUpdate,
    /// FOR UPDATE: nothing but read it.
    Update,
}

/// What is done if another transaction has a lock.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Busy {
    /// The statement waits.
    #[default]
    Wait,
    /// NOWAIT: it fails.
    Fail,
    /// SKIP LOCKED: the row is left out.
    Skip,
}

/// A query with a name: one of WITH.
#[derive(Clone, Debug, PartialEq)]
pub struct Named {
    /// Its name.
    pub name: Name,
    /// The names of its columns, if they were given.
    pub columns: Vec<Name>,
    /// What it asks.
    pub query: Query,
    /// Whether it may name itself: WITH RECURSIVE.
    pub recursive: bool,
}

/// UNION, EXCEPT or INTERSECT.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SetOperator {
    /// Which of them.
    pub kind: SetKind,
    /// Whether equal rows stay.
    pub all: bool,
}

/// Which rows of two queries are wanted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SetKind {
    /// Those of either.
    Union,
    /// Those of the first that the second has not.
    Except,
    /// Those of both.
    Intersect,
}

/// What UNION and its like stand between.
#[derive(Clone, Debug, PartialEq)]
pub enum Part {
    /// SELECT.
    Select(Box<Select>),
    /// VALUES.
    Values(Vec<Vec<Expr>>, Span),
    /// A query in parentheses.
    Query(Box<Query>),
}

/// SELECT up to HAVING.
#[derive(Clone, Debug, PartialEq)]
pub struct Select {
    /// DISTINCT.
    pub distinct: bool,
    /// DISTINCT ON: of rows that are equal in these, only the first one is wanted.
    pub first_of: Vec<Expr>,
    /// What is selected.
    pub items: Vec<Item>,
    /// FROM.
    pub from: Vec<From>,
    /// WHERE.
    pub filter: Option<Expr>,
    /// GROUP BY.
    pub group: Vec<Expr>,
    /// HAVING.
    pub having: Option<Expr>,
    /// WINDOW: windows with names.
    pub windows: Vec<(Name, Window)>,
    /// Where it stands.
    pub span: Span,
}

/// One item of SELECT.
#[derive(Clone, Debug, PartialEq)]
pub enum Item {
    /// `*`, perhaps of one table.
    Star(Option<Name>, Span),
    /// An expression, perhaps with a name.
    Expr(Expr, Option<Name>),
}

/// A source with those joined to it.
#[derive(Clone, Debug, PartialEq)]
pub struct From {
    /// The first source.
    pub first: Source,
    /// What is joined to it, from left to right.
    pub joins: Vec<Join>,
}

/// A join with what stands before it.
#[derive(Clone, Debug, PartialEq)]
pub struct Join {
    /// Which rows stay without a partner.
    pub kind: JoinKind,
    /// What is joined.
    pub source: Source,
    /// Which rows are partners.
    pub on: On,
}

/// Which rows stay without a partner.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum JoinKind {
    /// None.
    Inner,
    /// Those of the left side.
    Left,
    /// Those of the right side.
    Right,
    /// Those of both sides.
    Full,
}

/// Which rows are partners.
#[derive(Clone, Debug, PartialEq)]
pub enum On {
    /// All.
    Nothing,
    /// Those for which a condition holds.
    Condition(Expr),
    /// Those that are equal in some columns.
    Using(Vec<Name>),
    /// Those that are equal in all columns of one name.
    Natural,
}

/// Where rows come from.
#[derive(Clone, Debug, PartialEq)]
pub struct Source {
    /// What it is.
    pub kind: SourceKind,
    /// Its name in this query.
    pub alias: Option<Name>,
    /// The names of its columns in this query.
    pub columns: Vec<Name>,
    /// LATERAL: whether it sees the sources before it.
    pub lateral: bool,
    /// Where it stands.
    pub span: Span,
}

/// What a source is.
#[derive(Clone, Debug, PartialEq)]
pub enum SourceKind {
    /// A table, a view or one of WITH.
    Named(Name),
    /// A query in parentheses.
    Query(Box<Query>),
    /// Joins in parentheses.
    Joined(Box<From>),
    /// A function that gives rows.
    Function(Name, Vec<Expr>),
}

/// One key of ORDER BY.
#[derive(Clone, Debug, PartialEq)]
pub struct Order {
    /// By what.
    pub by: Expr,
    /// DESC.
    pub descending: bool,
    /// NULLS FIRST or LAST, if it was said.
    pub nulls_first: Option<bool>,
}
