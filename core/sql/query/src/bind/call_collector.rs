//! Collects the calls that cannot be evaluated inside an expression.
//!
//! An aggregate or a window function reads many rows, and a set-returning function yields many, so
//! each needs an operator of its own. The binder moves such a call to a [`CallCollector`], and
//! leaves a column in its place. For example, `sum(x) + 1` becomes `#5 + 1`, and the collector
//! records that `#5` is `sum(x)`. The collector also knows which kinds of call the current clause
//! allows.

use super::grouping_sets::GroupingCall;
use super::set_function::SetCall;
use crate::plan::{AggregateCall, ColumnId, WindowCall};
use alloc::format;
use alloc::vec::Vec;
use shardlab_sql_syntax::ast::NamedWindow;
use shardlab_sql_value::error::Span;
use shardlab_sql_value::{SqlError, SqlState};

/// A context in which aggregates and window functions are not allowed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ScalarContext {
    Where,
    JoinCondition,
    FromFunction,
    GroupBy,
    Values,
    Returning,
    DoUpdate,
    AggregateArgument,
    Other,
}

impl ScalarContext {
    /// The error for an aggregate call in this context.
    pub(super) fn aggregate_error(self, span: Span) -> SqlError {
        let error = |message: &str| SqlError::at(SqlState::GroupingError, span, message);
        let clause = match self {
            Self::Where => "WHERE",
            Self::JoinCondition => "JOIN conditions",
            Self::FromFunction => "functions in FROM",
            Self::GroupBy => "GROUP BY",
            Self::Values => "VALUES",
            Self::Returning => "RETURNING",
            Self::DoUpdate => "DO UPDATE",
            Self::Other => "this context",
            Self::AggregateArgument => return error("aggregate function calls cannot be nested"),
        };
        let error = error(&format!("aggregate functions are not allowed in {clause}"));
        if self == Self::Where { error.hint("use HAVING to filter on an aggregate") } else { error }
    }
}

/// A call that was moved out of an expression, and the column that stands for its result.
#[derive(Debug)]
pub(super) struct CollectedCall<C> {
    pub(super) call: C,
    pub(super) column: ColumnId,
}

/// Whether a volatile aggregate call, such as `sum(random())`, may use the column of an equal one.
///
/// Each such call has a value of its own. The exception is a key of ORDER BY or DISTINCT ON that
/// repeats an output, and so refers to it. The two are recognized as equal only if they use the
/// same columns.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum VolatileSharing {
    Forbidden,
    /// A key of ORDER BY or DISTINCT ON is being bound.
    Allowed,
    /// That key has used the column of an earlier volatile call.
    Used,
}

/// Collects the calls that need an operator of their own while a clause is bound.
#[derive(Debug)]
pub(super) struct CallCollector {
    /// `None` where aggregates are allowed.
    pub(super) forbidden_in: Option<ScalarContext>,
    pub(super) groupings: Vec<GroupingCall>,
    pub(super) aggregates: Vec<CollectedCall<AggregateCall>>,
    pub(super) volatile_sharing: VolatileSharing,
    /// `None` where window functions are forbidden.
    pub(super) windows: Option<Vec<CollectedCall<WindowCall>>>,
    /// `None` where set-returning functions are forbidden.
    pub(super) set_calls: Option<Vec<SetCall>>,
    /// The definitions of the WINDOW clause.
    pub(super) named_windows: Vec<NamedWindow>,
}

impl CallCollector {
    /// A collector for a select list, which accepts every kind of call.
    pub(super) fn allowed(named_windows: &[NamedWindow]) -> Self {
        let named_windows = named_windows.to_vec();
        Self {
            forbidden_in: None,
            aggregates: Vec::new(),
            volatile_sharing: VolatileSharing::Forbidden,
            groupings: Vec::new(),
            windows: Some(Vec::new()),
            set_calls: Some(Vec::new()),
            named_windows,
        }
    }

    /// A collector that accepts no calls.
    pub(super) fn forbidden(context: ScalarContext) -> Self {
        Self {
            forbidden_in: Some(context),
            aggregates: Vec::new(),
            volatile_sharing: VolatileSharing::Forbidden,
            groupings: Vec::new(),
            windows: None,
            set_calls: None,
            named_windows: Vec::new(),
        }
    }
}
