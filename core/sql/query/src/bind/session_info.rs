//! Binds the functions that describe the session, such as `current_user` and `current_setting`.
//! Only the gateway knows the session, so each call becomes a literal before the plan is sent to
//! any shard.

use super::Binder;
use crate::plan::{Expr, PlanExpr};
use crate::variables::{OPTION_NAMES, Variables};
use alloc::format;
use shardlab_sql_syntax::ast::{self, FunctionCall};
use shardlab_sql_value::{SqlError, SqlResult, SqlState, Type, Value, cast};

const VERSION: &str = "PostgreSQL 15.0 (simulated by Shardlab, a test tool)";

impl<'c> Binder<'c> {
    /// Returns `None` for any other function.
    pub(super) fn bind_session_function(
        &mut self,
        call: &FunctionCall,
    ) -> SqlResult<Option<PlanExpr>> {
        let as_name = |text| (Value::text(text), Type::Name);
        let (value, data_type) = match (&*call.name.text, &call.arguments[..]) {
            _ if self.dialect.is_sqlite() => return Ok(None),
            ("version", []) => (Value::text(VERSION), Type::Text),
            ("pg_is_in_recovery", []) => (Value::Boolean(false), Type::Boolean),
            ("pg_client_encoding" | "getdatabaseencoding", []) => as_name("UTF8"),
            ("pg_backend_pid", []) => {
                (Value::Integer(self.variables(call)?.backend_pid.into()), Type::Integer)
            }
            ("current_schema", []) => as_name("public"),
            ("current_database" | "current_catalog", []) => {
                as_name(self.variables(call)?.database())
            }
            ("current_user" | "current_role" | "session_user", []) => {
                as_name(self.variables(call)?.get("session_authorization")?)
            }
            ("current_setting", [name] | [name, _]) => {
                (self.current_setting(call, name)?, Type::Text)
            }
            ("set_config", [_, _, _]) => {
                let message = "set_config is supported only as a plain item of a SELECT \
                    without FROM, WHERE, HAVING, LIMIT or grouping sets";
                return Err(SqlError::at(SqlState::FeatureNotSupported, call.name.span, message));
            }
            _ => return Ok(None),
        };
        Ok(Some(Expr::Cast(Expr::Literal(value).into(), data_type)))
    }

    /// The session's variables. DDL has none, because a stored expression outlives its session.
    fn variables(&self, call: &FunctionCall) -> SqlResult<&'c Variables> {
        self.forbid_generic_plan();
        self.catalog.variables.as_deref().ok_or_else(|| {
            let message = format!("{} is not supported in a schema definition", call.name.text);
            SqlError::at(SqlState::FeatureNotSupported, call.name.span, message)
        })
    }

    /// Evaluates `current_setting(name [, missing_ok])`.
    fn current_setting(&mut self, call: &FunctionCall, name: &ast::Expr) -> SqlResult<Value> {
        let mut missing_ok = Value::Boolean(false);
        if let Some(argument) = call.arguments.get(1) {
            argument.infer_parameter(Type::Boolean);
            missing_ok = cast(&self.eval_constant(argument)?, Type::Boolean, self.dialect)?;
        }
        name.infer_parameter(Type::Text);
        let (name, missing_ok) = match (self.eval_constant(name)?, missing_ok) {
            (Value::Text(name), Value::Boolean(missing_ok)) => (name, missing_ok),
            (Value::Null, _) | (_, Value::Null) => return Ok(Value::Null),
            _ => {
                let message = "function current_setting expects a name of type text";
                return Err(SqlError::at(SqlState::UndefinedFunction, name.span, message));
            }
        };
        if let Some(option) = OPTION_NAMES.iter().find(|option| option.eq_ignore_ascii_case(&name))
        {
            let message = "current_setting cannot read sharding options";
            return Err(SqlError::at(SqlState::FeatureNotSupported, call.name.span, message)
                .hint(format!("use SHOW {option}")));
        }
        match self.variables(call)?.get(&name) {
            Err(error) if missing_ok && error.state == SqlState::UndefinedObject => Ok(Value::Null),
            value => value.map(Value::text),
        }
    }
}
