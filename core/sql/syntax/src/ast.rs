//! The syntax tree of expressions and queries, which the parser builds and the binder reads. Names
//! in it are not yet resolved. The crate's documentation defines *binder*, *height* and *span*.
//!
//! A run of operators of equal precedence, including AND and OR, is one node, so `1+1+1…` is wide
//! rather than deep. The parser bounds each expression's height, which lets later passes recurse
//! safely.

pub use crate::ClockFunction;
use crate::TypeName;
use crate::statement::Statement;
use alloc::boxed::Box;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_sql_value::Type;
use shardlab_sql_value::Value;
use shardlab_sql_value::error::Span;
use shardlab_sql_value::operator::{BinaryOp, Comparison};

/// An identifier, folded to lower case unless quoted.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Ident {
    pub text: String,
    pub span: Span,
}

/// The table name with which the parser refers to the hidden `rowid`, even if a declared column has
/// the same name. No identifier matches it.
pub const ROW_ID_QUALIFIER: &str = "";

/// An expression, with its place in the text.
#[derive(Clone, Debug, PartialEq)]
pub struct Expr {
    pub kind: ExprKind,
    pub span: Span,
    /// The number of levels in this subtree, which is at most `MAX_EXPR_DEPTH`.
    pub height: u16,
}

/// The forms of an expression. Operators that have no variant become a `Call` of their symbol.
#[derive(Clone, Debug, PartialEq)]
pub enum ExprKind {
    Literal(Value),
    /// `$1` or `?`.
    Parameter(Rc<Parameter>),
    Column {
        table: Option<Ident>,
        name: Ident,
    },
    /// Left-associative operators of equal precedence: `a + b - c` is `a` with the links `+ b` and
    /// `- c`.
    Chain(Box<Expr>, Vec<ChainLink>),
    And(Vec<Expr>),
    Or(Vec<Expr>),
    Not(Box<Expr>),
    Negate(Box<Expr>),
    BitNot(Box<Expr>),
    /// `IS [NOT] NULL`.
    IsNull {
        operand: Box<Expr>,
        negated: bool,
    },
    /// `IS [NOT] TRUE` or `IS [NOT] FALSE`.
    IsTruth {
        operand: Box<Expr>,
        truth: bool,
        negated: bool,
    },
    /// `IS [NOT] DISTINCT FROM`.
    IsDistinct {
        left: Box<Expr>,
        right: Box<Expr>,
        negated: bool,
    },
    /// `operand [NOT] BETWEEN low AND high`.
    Between {
        operand: Box<Expr>,
        low: Box<Expr>,
        high: Box<Expr>,
        negated: bool,
    },
    InList {
        operand: Box<Expr>,
        list: Vec<Expr>,
        negated: bool,
    },
    /// `(operands) IN (keys)`, which the gateway generates to check foreign keys. The values of all
    /// keys follow one another in one list, and none is NULL.
    InKeys(Vec<Expr>, Rc<[Value]>),
    InSubquery {
        operand: Box<Expr>,
        query: Box<Query>,
        negated: bool,
    },
    /// `text [NOT] LIKE pattern [ESCAPE escape]`.
    Like {
        text: Box<Expr>,
        pattern: Box<Expr>,
        escape: Option<Box<Expr>>,
        options: LikeOptions,
    },
    Case {
        operand: Option<Box<Expr>>,
        arms: Vec<CaseArm>,
        else_result: Option<Box<Expr>>,
    },
    Cast(Box<Expr>, TypeName),
    Call(Box<FunctionCall>),
    Clock(ClockFunction),
    /// A scalar subquery.
    Subquery(Box<Query>),
    Exists(Box<Query>),
    /// One value of `SET (a, b) = (query)`, where the query must have `width` columns.
    SubqueryColumn {
        query: Rc<Query>,
        position: usize,
        width: usize,
    },
    Composite(Box<CompositeExpr>),
    /// A row constructor.
    Row(Vec<Expr>),
    /// The DEFAULT keyword in VALUES or SET.
    Default,
}

/// An operator of an [`ExprKind::Chain`], with its right operand.
#[derive(Clone, Debug, PartialEq)]
pub struct ChainLink {
    pub op: BinaryOp,
    pub operand: Expr,
}

/// `WHEN when THEN then` in a CASE expression.
#[derive(Clone, Debug, PartialEq)]
pub struct CaseArm {
    /// A condition or, if the CASE has an operand, a value to compare it with.
    pub when: Expr,
    pub then: Expr,
}

/// Distinguishes LIKE, NOT LIKE, ILIKE and NOT ILIKE.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LikeOptions {
    pub negated: bool,
    /// ILIKE, or SQLite's LIKE.
    pub case_insensitive: bool,
}

/// A call of a scalar, aggregate or window function. Only the binder knows which it is.
#[derive(Clone, Debug, PartialEq)]
pub struct FunctionCall {
    pub name: Ident,
    pub arguments: Vec<Expr>,
    /// True for `count(*)`.
    pub star: bool,
    pub distinct: bool,
    /// FILTER (WHERE …).
    pub filter: Option<Expr>,
    pub over: Option<WindowSpec>,
    /// The order of an aggregate's input.
    pub order_by: Vec<OrderByExpr>,
    /// Whether `order_by` comes from WITHIN GROUP, and so also supplies the aggregated argument.
    pub within_group: bool,
}

impl FunctionCall {
    /// A call without any of the clauses of aggregates and window functions.
    #[must_use]
    pub fn new(name: Ident, arguments: Vec<Expr>) -> Self {
        Self {
            name,
            arguments,
            star: false,
            distinct: false,
            filter: None,
            over: None,
            order_by: Vec::new(),
            within_group: false,
        }
    }
}

/// An expression on arrays or records.
#[derive(Clone, Debug, PartialEq)]
pub enum CompositeExpr {
    Array(Vec<Expr>),
    ArraySubquery(Box<Query>),
    Subscript(Expr, Vec<Subscript>),
    /// The new value of `column` in `SET column[…] = value`.
    Assign {
        column: Ident,
        /// The result of earlier assignments to the same column.
        previous: Option<Expr>,
        subscripts: Vec<Subscript>,
        value: Expr,
    },
    /// ANY or ALL. `right` is an array or a subquery.
    Quantified {
        left: Expr,
        operator: QuantifiedOperator,
        all: bool,
        right: Expr,
    },
    /// `(record).field`, or `(record).*` if there is no name.
    Field(Expr, Option<Ident>),
    /// `table.*` within an expression.
    WholeRow(Ident),
}

/// The content of one pair of square brackets after an array.
#[derive(Clone, Debug, PartialEq)]
pub enum Subscript {
    Index(Expr),
    /// `lower:upper`, of which either may be omitted.
    Slice(Option<Expr>, Option<Expr>),
}

/// The operator in `x operator ANY (…)` or `x operator ALL (…)`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum QuantifiedOperator {
    Compare(Comparison),
    Like(LikeOptions),
    /// Any other operator, which the binder looks up by its symbol.
    Builtin(&'static str),
}

/// The window after OVER, or a definition in the WINDOW clause.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct WindowSpec {
    pub base: Option<WindowReference>,
    pub partition_by: Vec<Expr>,
    pub order_by: Vec<OrderByExpr>,
    pub frame: Option<Frame>,
}

/// `name AS (spec)` in the WINDOW clause.
#[derive(Clone, Debug, PartialEq)]
pub struct NamedWindow {
    pub name: Ident,
    pub spec: WindowSpec,
}

/// The use of a window from the WINDOW clause.
#[derive(Clone, Debug, PartialEq)]
pub struct WindowReference {
    pub name: Ident,
    /// `OVER w` uses the window as it is, whereas `OVER (w ORDER BY x)` copies and extends it.
    pub is_bare: bool,
}

/// The rows of a partition that a window function sees, as in `ROWS 2 PRECEDING`.
#[derive(Clone, Debug, PartialEq)]
pub struct Frame {
    pub span: Span,
    pub unit: FrameUnit,
    pub start: FrameBound<Expr>,
    pub end: FrameBound<Expr>,
    pub exclusion: FrameExclusion,
}

/// The unit in which the offsets of a frame are measured.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FrameUnit {
    Rows,
    /// Offsets are differences in the ORDER BY value.
    Range,
    /// Offsets count groups of peers, which are rows that are equal under ORDER BY.
    Groups,
}

/// One end of a frame. `T` is the type of an offset, which in the syntax tree is an expression.
#[derive(Clone, Debug, PartialEq)]
pub enum FrameBound<T> {
    UnboundedPreceding,
    Preceding(T),
    CurrentRow,
    Following(T),
    UnboundedFollowing,
}

/// The EXCLUDE clause of a frame.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FrameExclusion {
    NoOthers,
    CurrentRow,
    /// The current row and its peers.
    Group,
    /// The peers of the current row, but not the row itself.
    Ties,
}

/// A complete query: one or more terms joined by set operators, and the clauses that apply to the
/// combined result.
#[derive(Clone, Debug, PartialEq)]
pub struct Query {
    pub with: Vec<Cte>,
    pub first: QueryTerm,
    /// The operations that follow `first`, in source order.
    pub set_operations: Vec<SetOperation>,
    pub order_by: Vec<OrderByExpr>,
    pub limit: Option<Expr>,
    pub offset: Option<Expr>,
    pub locks: Vec<LockingClause>,
    /// Whether this query, or a CTE or subquery in it, has a locking clause.
    pub takes_locks: bool,
}

impl Query {
    /// Whether the WITH clause contains an INSERT, UPDATE or DELETE.
    #[must_use]
    pub fn has_writing_cte(&self) -> bool {
        self.with.iter().any(|cte| matches!(cte.body, CteBody::Write(_)))
    }

    /// Whether the query neither writes nor locks rows.
    #[must_use]
    pub fn is_read_only(&self) -> bool {
        !self.takes_locks && !self.has_writing_cte()
    }
}

impl From<Select> for Query {
    fn from(select: Select) -> Self {
        Self {
            with: Vec::new(),
            first: QueryTerm::Select(select.into()),
            set_operations: Vec::new(),
            order_by: Vec::new(),
            limit: None,
            offset: None,
            locks: Vec::new(),
            takes_locks: false,
        }
    }
}

impl Select {
    /// `SELECT items FROM table AS alias`
    #[must_use]
    pub fn from_table(items: Vec<SelectItem>, table: Ident, alias: Option<Ident>) -> Self {
        let span = table.span;
        let kind = TableRefKind::Named(table);
        let first = TableRef { kind, alias, column_aliases: Vec::new(), lateral: false, span };
        Self {
            items,
            from: alloc::vec![TableWithJoins { first, joins: Vec::new() }],
            span,
            ..Self::default()
        }
    }
}

/// FOR UPDATE, FOR SHARE and their variants. Locks last until the transaction ends.
#[derive(Clone, Debug, PartialEq)]
pub struct LockingClause {
    pub span: Span,
    pub strength: LockStrength,
    /// The OF list; empty means all tables.
    pub tables: Vec<Ident>,
    pub wait_policy: LockWaitPolicy,
}

pub use crate::parameter::Parameter;

/// The words after FOR in a locking clause, weakest first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum LockStrength {
    KeyShare,
    Share,
    NoKeyUpdate,
    Update,
}

/// Behaviour when a row is locked by another transaction.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum LockWaitPolicy {
    #[default]
    Wait,
    NoWait,
    SkipLocked,
}

/// A common table expression.
#[derive(Clone, Debug, PartialEq)]
pub struct Cte {
    pub name: Ident,
    /// The `(a, b)` of `WITH name (a, b) AS …`; may be empty.
    pub column_aliases: Vec<Ident>,
    pub body: CteBody,
    /// Declared under WITH RECURSIVE.
    pub recursive: bool,
}

/// The statement between the parentheses of a common table expression.
#[derive(Clone, Debug, PartialEq)]
pub enum CteBody {
    Query(Rc<Query>),
    /// INSERT, UPDATE or DELETE. Occurs only in the WITH clause of a top-level statement.
    Write(Rc<Statement>),
}

/// A set operator with its right operand, such as `UNION ALL SELECT 1`.
#[derive(Clone, Debug, PartialEq)]
pub struct SetOperation {
    pub operator: SetOperator,
    pub term: QueryTerm,
}

/// A set operator with its treatment of duplicates, such as UNION ALL.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SetOperator {
    pub kind: SetKind,
    /// ALL: keep duplicates.
    pub all: bool,
}

/// The three operations that combine the rows of two queries.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SetKind {
    Union,
    Except,
    Intersect,
}

/// An operand of UNION, EXCEPT or INTERSECT.
#[derive(Clone, Debug, PartialEq)]
pub enum QueryTerm {
    Select(Box<Select>),
    Values(Vec<Vec<Expr>>, Span),
    /// A query in parentheses.
    Query(Box<Query>),
}

/// A SELECT without ORDER BY and LIMIT, which belong to `Query`.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Select {
    /// Plain DISTINCT. This is false for DISTINCT ON.
    pub distinct: bool,
    pub distinct_on: Vec<Expr>,
    pub items: Vec<SelectItem>,
    pub from: Vec<TableWithJoins>,
    /// WHERE.
    pub filter: Option<Expr>,
    pub group_by: Vec<Expr>,
    /// Each set lists positions in `group_by`. Empty for a plain GROUP BY.
    pub grouping_sets: Vec<Vec<usize>>,
    pub having: Option<Expr>,
    /// The WINDOW clause.
    pub windows: Vec<NamedWindow>,
    pub span: Span,
}

/// One entry in the list after SELECT or RETURNING.
#[derive(Clone, Debug, PartialEq)]
pub enum SelectItem {
    /// `*` or `table.*`.
    Star(Option<Ident>, Span),
    /// An expression and its alias.
    Expr(Expr, Option<Ident>),
}

/// One comma-separated entry of FROM, such as `a JOIN b ON … JOIN c ON …`.
#[derive(Clone, Debug, PartialEq)]
pub struct TableWithJoins {
    pub first: TableRef,
    pub joins: Vec<Join>,
}

/// Joins `source`, as the right side, to everything that precedes it.
#[derive(Clone, Debug, PartialEq)]
pub struct Join {
    pub kind: JoinKind,
    pub source: TableRef,
    pub on: JoinConstraint,
}

/// Says which sides of a join keep their unmatched rows. CROSS JOIN counts as an inner join.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum JoinKind {
    Inner,
    Left,
    Right,
    Full,
}

/// The condition under which two rows of a join match.
#[derive(Clone, Debug, PartialEq)]
pub enum JoinConstraint {
    Cross,
    On(Expr),
    Using(Vec<Ident>),
    Natural,
}

/// An item of the FROM clause.
#[derive(Clone, Debug, PartialEq)]
pub struct TableRef {
    pub kind: TableRefKind,
    pub alias: Option<Ident>,
    /// The `(a, b)` of `AS alias (a, b)`; may be empty.
    pub column_aliases: Vec<Ident>,
    pub lateral: bool,
    pub span: Span,
}

/// The source of the rows of a FROM item.
#[derive(Clone, Debug, PartialEq)]
pub enum TableRefKind {
    /// A table, view or CTE.
    Named(Ident),
    Subquery(Box<Query>),
    /// A join in parentheses, or one that is the right side of another.
    NestedJoin(Box<TableWithJoins>),
    /// A function call, or the calls of ROWS FROM.
    Functions {
        calls: Vec<Expr>,
        with_ordinality: bool,
    },
    JsonRecords(Box<JsonRecords>),
}

/// `json_to_record(document) AS alias (name type, …)` or one of its variants.
#[derive(Clone, Debug, PartialEq)]
pub struct JsonRecords {
    pub document: Expr,
    /// JSON or JSONB.
    pub document_type: Type,
    /// Whether the function is a `…_to_recordset`, which makes a row of each element of an array.
    pub is_set: bool,
    pub alias: Ident,
    pub columns: Vec<JsonColumn>,
}

/// A column of [`JsonRecords`], which is filled from the object member of the same name.
#[derive(Clone, Debug, PartialEq)]
pub struct JsonColumn {
    pub name: Ident,
    pub type_name: TypeName,
}

/// One sort key of ORDER BY.
#[derive(Clone, Debug, PartialEq)]
pub struct OrderByExpr {
    pub expr: Expr,
    pub descending: bool,
    /// `None` selects the dialect's default.
    pub nulls_first: Option<bool>,
}

impl Expr {
    /// Gives the expression a type if it is a parameter that has neither a type nor a value.
    pub fn infer_parameter(&self, data_type: Type) {
        if let ExprKind::Parameter(parameter) = &self.kind
            && parameter.value.is_none()
            && parameter.slot.is_none()
        {
            parameter.infer(data_type);
        }
    }
}
