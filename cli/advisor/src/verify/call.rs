//! One call of the sample, with its plan and the values of its arguments.
//!
//! The routing analysis says which parameters give a shard key, but compares their values only for
//! equality. To name the shard of a key, `verify` needs typed values, so the SQL engine evaluates
//! each argument. For example, the argument `'{3,5}'` of `id = ANY ($1)` yields the keys 3 and 5.

use shardlab_advisor::simulate::Statement;
use shardlab_routing::shape::Binding;
use shardlab_routing::{Plan, Router, Shape};
use shardlab_sql::value::{Array, Type, cast};
use shardlab_sql::{Cluster, Dialect, Value};

/// A call as it is sent to the real servers, which includes any shard keys that the design adds.
pub(super) struct PlannedCall<'a> {
    pub(super) statement: &'a Statement,
    pub(super) shape: Shape,
    pub(super) plan: Plan,
    /// `None` for an argument that the engine cannot evaluate.
    arguments: Vec<Option<Value>>,
}

impl<'a> PlannedCall<'a> {
    /// Plans a call, and evaluates its arguments on `calculator`, which is an empty database. The
    /// error says why the call was not understood.
    pub(super) fn new(
        router: &Router<'_>,
        statement: &'a Statement,
        calculator: &mut Cluster,
    ) -> Result<Self, String> {
        let shape = router.schema.analyze(&statement.adapted_template)?;
        let evaluate = |literal: &String| {
            let reply = calculator.run(&format!("select {literal}")).ok()?.pop()?;
            reply.rows.first()?.first().cloned()
        };
        let arguments = statement.arguments.iter().map(evaluate).collect();
        Ok(Self { statement, plan: router.plan(&shape), shape, arguments })
    }

    /// The value of a parameter, converted to `data_type`.
    pub(super) fn argument(&self, parameter: usize, data_type: Type) -> Option<Value> {
        cast(self.arguments.get(parameter)?.as_ref()?, data_type, Dialect::Postgres).ok()
    }

    /// The values that the call gives to a class of equated columns, in their written order.
    /// Returns `None` unless the arguments show them all.
    pub(super) fn values(&self, class: usize, data_type: Type) -> Option<Vec<Value>> {
        match &self.shape.classes[class] {
            Binding::Parameter(parameter) => Some(vec![self.argument(*parameter, data_type)?]),
            Binding::List(parameters) if !self.shape.inexact_lists.contains(&class) => {
                parameters.iter().map(|&parameter| self.argument(parameter, data_type)).collect()
            }
            Binding::Array(parameter) => {
                let elements = elements(self.arguments.get(*parameter)?.as_ref()?)?;
                let convert = |element| cast(element, data_type, Dialect::Postgres).ok();
                elements.iter().map(convert).collect()
            }
            _ => None,
        }
    }
}

/// The elements of an array, which a log usually gives as text such as `{1,2}`.
fn elements(array: &Value) -> Option<Vec<Value>> {
    match array {
        Value::Null => Some(Vec::new()),
        Value::Text(text) => Some(Array::parse(text, Type::Text).ok()?.elements),
        _ => Some(array.as_array()?.elements.clone()),
    }
}
