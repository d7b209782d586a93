//! Parses the parameters of prepared statements: `$1`, and `?` in place of an operand.
//!
//! A prepared statement is parsed once to prepare it, and again for each execution. The first time,
//! its parameters have no values, and the binder infers their types. In `WHERE id = $1`, for
//! example, `$1` takes the type of `id`. The syntax tree is otherwise immutable, so the binder
//! records that type in a `Cell` that all occurrences of the parameter share.
//!
//! For an execution, the parser embeds each argument in the tree. The statement is therefore
//! self-contained, and is planned and routed like one with literals.

use crate::Parser;
use crate::Template;
use crate::ast::{Expr, ExprKind};
use crate::statement::{ParsedStatement, Statement};
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::rc::Rc;
use alloc::vec::Vec;
use core::cell::Cell;
use shardlab_sql_value::limits::MAX_PARAMETERS;
use shardlab_sql_value::{Dialect, SqlError, SqlResult, SqlState, Type, Value};

/// One parameter of a statement. All its occurrences in the syntax tree share this value.
#[derive(Debug, Default, PartialEq)]
pub struct Parameter {
    /// `None` until the type is declared or inferred.
    pub data_type: Cell<Option<Type>>,
    /// `None` while the statement is being prepared, when only its types are wanted.
    pub value: Option<Value>,
    /// Set if the parameter stands for this slot of a template. It then has no value either.
    pub slot: Option<usize>,
}

impl Parameter {
    pub fn new(data_type: Option<Type>, value: Option<Value>) -> Rc<Self> {
        Rc::new(Self { data_type: Cell::new(data_type), value, slot: None })
    }

    /// As in PostgreSQL, the first context that requires a type determines it.
    pub fn infer(&self, data_type: Type) {
        self.data_type.update(|known| known.or(Some(data_type.without_precision())));
    }
}

/// The parameters that the parser has been given or has met so far.
#[derive(Debug, Default)]
pub(crate) struct Parameters {
    /// `$1` is at index 0.
    pub(crate) list: Vec<Rc<Parameter>>,
    /// The number of each `?` by token position, which keeps it stable under backtracking.
    question_marks: BTreeMap<usize, usize>,
    /// Whether a `$n` has occurred, after which `?` is not allowed.
    has_numbered: bool,
}

impl Parameters {
    pub(crate) fn given(list: Vec<Rc<Parameter>>) -> Self {
        Self { list, ..Self::default() }
    }
}

/// A statement with its parameters, of which `$1` is the first.
#[derive(Debug)]
pub struct ParameterizedStatement {
    pub statement: Statement,
    pub template: Option<Rc<Template>>,
    pub parameters: Vec<Rc<Parameter>>,
}

/// Parses one statement. If it refers to more than the given `parameters`, the result has further
/// ones without a type or value.
pub fn parse_with_parameters(
    text: &str,
    dialect: Dialect,
    parameters: Vec<Rc<Parameter>>,
) -> SqlResult<ParameterizedStatement> {
    let mut parser = Parser::new(text, dialect)?;
    parser.parameters = Some(Parameters::given(parameters));
    let Ok([ParsedStatement { statement, template, .. }]) =
        <[_; 1]>::try_from(parser.parse_script()?)
    else {
        let message = "a prepared statement must consist of exactly one command";
        return Err(SqlError::new(SqlState::SyntaxError, message));
    };
    Ok(ParameterizedStatement {
        statement,
        template,
        parameters: parser.parameters.unwrap_or_default().list,
    })
}

impl Parser<'_> {
    pub(crate) fn parse_parameter(&mut self) -> SqlResult<Expr> {
        let span = self.peek().span;
        let lexeme = self.source_text(span);
        let undefined = || {
            let message = format!("there is no parameter {lexeme}");
            SqlError::at(SqlState::UndefinedParameter, span, message)
        };
        let Some(parameters) = &mut self.parameters else {
            return Err(undefined().hint("use PREPARE and EXECUTE to supply parameters"));
        };
        let next = parameters.question_marks.len() + 1;
        let number = match lexeme.strip_prefix('$') {
            Some(digits) => digits.parse().unwrap_or(0),
            None => *parameters.question_marks.entry(self.pos).or_insert(next),
        };
        parameters.has_numbered |= lexeme != "?";
        if parameters.has_numbered && !parameters.question_marks.is_empty() {
            return Err(SqlError::at(SqlState::SyntaxError, span, "cannot mix ? and $n"));
        }
        if !(1..=MAX_PARAMETERS).contains(&number) {
            return Err(undefined());
        }
        parameters.list.resize_with(number.max(parameters.list.len()), Rc::default);
        let kind = ExprKind::Parameter(Rc::clone(&parameters.list[number - 1]));
        self.pos += 1;
        // The binder may wrap the value in a cast.
        self.make_expr(kind, span, /* child_height */ 1)
    }
}
