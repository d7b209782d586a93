//! PostgreSQL's declarative partitioning (`PARTITION BY` and `PARTITION OF`).
//!
//! In PostgreSQL each partition is a table of its own. Here, sharding already decides where a row
//! is stored, so the root table stores all rows and a partition is only a named predicate. Reading
//! a partition filters the root, and writing to it checks the predicate.
//!
//! For example, after `CREATE TABLE low PARTITION OF t FOR VALUES FROM (0) TO (10)` on the key `k`,
//! `SELECT * FROM low` runs as `SELECT * FROM t WHERE k IS NOT NULL AND k >= 0 AND k < 10`.
//!
//! Partitions can be partitioned again, so they form a [`PartitionTree`]. A bound is tested in two
//! ways, which must agree: `route` walks down the tree with the values of one row, and `condition`
//! builds an expression that the planner can use as a filter.

use crate::catalog::{Column, Table};
use crate::executor::{Executor, PhysicalExpr, ResourceMeter};
use crate::plan::{Expr, Function};
use crate::storage::{PartitionKeyPart, partition_hash};
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use alloc::{format, vec};
use shardlab_sql_syntax::schema::PartitionStrategy;
use shardlab_sql_value::operator::Comparison;
use shardlab_sql_value::{Dialect, SqlError, SqlResult, SqlState, Type, Value};

/// The name of the root table within its tree.
pub const ROOT: &str = "";

/// All the partitions of one table, by name.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct PartitionTree {
    /// The keys of the root and of each partition that is itself partitioned.
    pub keys: BTreeMap<String, PartitionKey>,
    pub partitions: BTreeMap<String, Partition>,
}

/// A PARTITION BY clause: the expressions whose values choose among a relation's partitions.
#[derive(Clone, Debug, PartialEq)]
pub struct PartitionKey {
    pub strategy: PartitionStrategy,
    pub exprs: Vec<PhysicalExpr>,
    /// The type of each expression, on which its hash depends.
    pub types: Vec<Type>,
}

/// A node of the tree below the root.
#[derive(Clone, Debug, PartialEq)]
pub struct Partition {
    /// The name of the parent partition, or [`ROOT`].
    pub parent: String,
    pub bound: Bound,
    /// The partial indexes of the root that were created on this partition.
    pub indexes: Vec<String>,
    /// The columns that had no default when the table was attached. The root's defaults for them
    /// apply only to rows that are inserted through the root.
    pub columns_without_default: Vec<String>,
}

/// A partition as its parent sees it when it routes a row.
#[derive(Clone, Copy, Debug)]
pub struct ChildPartition<'t> {
    pub name: &'t str,
    pub bound: &'t Bound,
}

/// The key values that a partition accepts.
#[derive(Clone, Debug, PartialEq)]
pub enum Bound {
    /// The inclusive lower and the exclusive upper bound, which are compared lexicographically.
    Range(Vec<RangeValue>, Vec<RangeValue>),
    /// The accepted values of the only key column, in ascending order. They may include NULL.
    List(Vec<Value>),
    /// The keys whose hash leaves this remainder.
    Hash { modulus: u64, remainder: u64 },
    /// The values that no sibling accepts.
    Default,
}

/// One column of a range bound: MINVALUE, a value or MAXVALUE, in that order.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum RangeValue {
    Min,
    Finite(Value),
    Max,
}

/// One of the two ends of a range.
#[derive(Clone, Copy, PartialEq, Eq)]
enum End {
    Lower,
    Upper,
}

impl Bound {
    /// Whether the bound accepts `key`. A default bound depends on its siblings, so it accepts
    /// nothing here.
    fn contains(&self, key: &[Value], types: &[Type]) -> bool {
        match self {
            Self::Range(from, to) => {
                let reaches = |bound: &[RangeValue]| {
                    key.iter().cloned().map(RangeValue::Finite).ge(bound.iter().cloned())
                };
                !key.iter().any(Value::is_null) && reaches(from) && !reaches(to)
            }
            Self::List(values) => key.iter().all(|value| values.contains(value)),
            Self::Hash { modulus, remainder } => {
                let parts = key
                    .iter()
                    .zip(types)
                    .map(|(value, &key_type)| PartitionKeyPart { value, key_type });
                partition_hash(parts) % modulus == *remainder
            }
            Self::Default => false,
        }
    }

    /// Whether two partitions cannot be siblings, because some key could belong to both.
    pub fn conflicts_with(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Range(from, to), Self::Range(other_from, other_to)) => {
                from < other_to && other_from < to
            }
            (Self::List(values), Self::List(others)) => {
                values.iter().any(|value| others.binary_search(value).is_ok())
            }
            (
                &Self::Hash { modulus, remainder },
                &Self::Hash { modulus: other_modulus, remainder: other_remainder },
            ) => {
                // As in PostgreSQL, the smaller modulus must divide the larger. The partitions then
                // overlap exactly if their remainders agree modulo the smaller.
                let (smaller, larger) = (modulus.min(other_modulus), modulus.max(other_modulus));
                !larger.is_multiple_of(smaller) || remainder % smaller == other_remainder % smaller
            }
            _ => self == other,
        }
    }

    /// The test that `contains` performs, as an expression on the table's rows.
    fn condition(&self, key: &PartitionKey) -> PhysicalExpr {
        let is_null =
            |expr: &PhysicalExpr| Expr::IsNull { operand: expr.clone().into(), negated: false };
        let is_not_null =
            |expr: &PhysicalExpr| Expr::IsNull { operand: expr.clone().into(), negated: true };
        match self {
            Self::Range(from, to) => {
                let limits = [
                    range_limit(&key.exprs, from, End::Lower),
                    range_limit(&key.exprs, to, End::Upper),
                ];
                Expr::And(key.exprs.iter().map(is_not_null).chain(limits).collect())
            }
            Self::List(values) => {
                let list = values.iter().cloned().map(Expr::Literal).collect();
                let is_listed =
                    Expr::In { operand: key.exprs[0].clone().into(), list, negated: false };
                if values.iter().any(Value::is_null) {
                    Expr::Or(vec![is_listed, is_null(&key.exprs[0])])
                } else {
                    is_listed
                }
            }
            Self::Hash { modulus, remainder } => {
                let bound = [modulus, remainder]
                    .map(|number| Expr::Literal(Value::Integer(*number as i64)));
                // See `satisfies_hash_partition` for the layout of the arguments.
                let keys = key.exprs.iter().zip(&key.types).flat_map(|(expr, data_type)| {
                    [expr.clone(), Expr::Literal(Value::Boolean(*data_type == Type::Uuid))]
                });
                Expr::Call(
                    Function::SatisfiesHashPartition,
                    bound.into_iter().chain(keys).collect(),
                )
            }
            Self::Default => Expr::Literal(Value::Boolean(false)),
        }
    }
}

/// Evaluates the call that the condition of a hash partition contains. The arguments are the
/// modulus, the remainder, and each key followed by whether it is a UUID. That flag is needed
/// because a UUID is hashed differently, but its value does not show its type.
pub(crate) fn satisfies_hash_partition(args: &[Value]) -> Value {
    let [Value::Integer(modulus @ 1..), Value::Integer(remainder), keys @ ..] = args else {
        return Value::Null;
    };
    let keys = keys.as_chunks::<2>().0.iter().map(|[value, is_uuid]| {
        let is_uuid = *is_uuid == Value::Boolean(true);
        PartitionKeyPart { value, key_type: if is_uuid { Type::Uuid } else { Type::Any } }
    });
    Value::Boolean(partition_hash(keys) % *modulus as u64 == *remainder as u64)
}

/// Builds `keys >= bound` for the lower end, and `keys < bound` for the upper end. For example,
/// `(a, b) >= (1, 2)` becomes `a > 1 OR (a = 1 AND b >= 2)`.
fn range_limit(keys: &[PhysicalExpr], bound: &[RangeValue], end: End) -> PhysicalExpr {
    let is_lower = end == End::Lower;
    let RangeValue::Finite(value) = &bound[0] else {
        // Every key is above MINVALUE and below MAXVALUE.
        let is_above = bound[0] == RangeValue::Min;
        return Expr::Literal(Value::Boolean(if is_lower { is_above } else { !is_above }));
    };
    let compare = |op| Expr::Compare(op, (keys[0].clone(), Expr::Literal(value.clone())).into());
    if keys.len() == 1 {
        return compare(if is_lower { Comparison::GreaterEqual } else { Comparison::Less });
    }
    let tie =
        Expr::And(vec![compare(Comparison::Equal), range_limit(&keys[1..], &bound[1..], end)]);
    Expr::Or(vec![compare(if is_lower { Comparison::Greater } else { Comparison::Less }), tie])
}

impl PartitionTree {
    /// The partitions directly below `parent`, in the order of their names.
    pub fn children<'t>(&'t self, parent: &'t str) -> impl Iterator<Item = ChildPartition<'t>> {
        self.partitions
            .iter()
            .filter(move |(_, partition)| partition.parent == parent)
            .map(|(name, partition)| ChildPartition { name, bound: &partition.bound })
    }

    /// The partition `name` and its ancestors below the root.
    pub fn path(&self, name: &str) -> impl Iterator<Item = &Partition> + use<'_> {
        core::iter::successors(self.partitions.get(name), |partition| {
            self.partitions.get(&partition.parent)
        })
    }

    /// Whether the index `name` was created on a partition instead of the root.
    pub fn owns_index(&self, name: &String) -> bool {
        self.index_owner(name).is_some()
    }

    /// The partition on which the index `name` was created, unless that was the root.
    pub fn index_owner(&self, name: &String) -> Option<&str> {
        let owner = self.partitions.iter().find(|(_, partition)| partition.indexes.contains(name));
        owner.map(|(owner, _)| owner.as_str())
    }

    /// Whether `name` is `ancestor` or one of its descendants.
    pub fn is_within(&self, name: &str, ancestor: &str) -> bool {
        name == ancestor || self.path(name).any(|partition| partition.parent == ancestor)
    }

    /// The deepest relation that accepts `row`. Unless that is a leaf, the row has no partition.
    pub fn route(&self, row: &[Value], executor: &Executor<'_>) -> SqlResult<&str> {
        let mut name = ROOT;
        while let Some(key) = self.keys.get(name) {
            let values = key
                .exprs
                .iter()
                .map(|expr| executor.evaluate(expr, row))
                .collect::<SqlResult<Vec<_>>>()?;
            let matching =
                self.children(name).find(|child| child.bound.contains(&values, &key.types));
            let default = || self.children(name).find(|child| *child.bound == Bound::Default);
            let Some(child) = matching.or_else(default) else { break };
            name = child.name;
        }
        Ok(name)
    }

    /// The condition under which a row of the root belongs to the partition `name`.
    pub fn condition(&self, name: &str) -> PhysicalExpr {
        let levels = self.path(name).filter_map(|Partition { parent, bound, .. }| {
            let key = self.keys.get(parent)?;
            if *bound != Bound::Default {
                return Some(bound.condition(key));
            }
            // A default partition takes the rows for which no sibling's condition is true.
            let in_sibling = Expr::Or(
                self.children(parent).map(|sibling| sibling.bound.condition(key)).collect(),
            );
            Some(Expr::IsTruth { operand: in_sibling.into(), truth: true, negated: true })
        });
        Expr::And(levels.collect())
    }

    /// Renames a partition, and updates the references of its children.
    pub fn rename(&mut self, old: &str, new: &str) {
        if let Some(key) = self.keys.remove(old) {
            self.keys.insert(new.into(), key);
        }
        if let Some(partition) = self.partitions.remove(old) {
            self.partitions.insert(new.into(), partition);
        }
        self.partitions
            .values_mut()
            .filter(|child| child.parent == old)
            .for_each(|child| child.parent = new.into());
    }

    /// Removes the partition `name` with its descendants, and returns them.
    pub fn split_off(&mut self, name: &str) -> Self {
        let old = self.clone();
        Self {
            keys: self.keys.extract_if(.., |node, _| old.is_within(node, name)).collect(),
            partitions: self
                .partitions
                .extract_if(.., |node, _| old.is_within(node, name))
                .collect(),
        }
    }
}

impl Table {
    /// The deepest partition that contains `row`. `None` if the table has no partitions.
    #[must_use]
    pub fn leaf_partition(&self, row: &[Value]) -> Option<&str> {
        if self.partitions.partitions.is_empty() {
            return None;
        }
        let meter = ResourceMeter::for_accepted_row();
        let executor = Executor::scalar(Dialect::Postgres, &meter);
        self.partitions.route(row, &executor).ok()
    }

    /// The name by which the statement refers to the table.
    pub fn relation_name(&self) -> &String {
        self.target_partition.as_ref().unwrap_or(&self.name)
    }

    /// The name in the partition tree of the relation that the statement refers to.
    pub fn tree_node(&self) -> &str {
        self.target_partition.as_deref().unwrap_or(ROOT)
    }

    pub fn partition_key(&self) -> Option<&PartitionKey> {
        self.partitions.keys.get(self.tree_node())
    }

    /// Fails unless `row` belongs to a leaf within the relation that the statement refers to.
    pub(crate) fn check_partition_bounds(
        &self,
        row: &[Value],
        executor: &Executor<'_>,
    ) -> SqlResult<()> {
        let found = self.partitions.route(row, executor)?;
        let name = self.relation_name();
        let message = if !self.partitions.is_within(found, self.tree_node()) {
            format!("new row for relation \"{name}\" violates partition constraint")
        } else if self.partitions.keys.contains_key(found) {
            format!("no partition of relation \"{name}\" found for row")
        } else {
            return Ok(());
        };
        Err(SqlError::new(SqlState::CheckViolation, message))
    }

    /// The columns whose default in the root table does not apply to the target partition.
    pub fn columns_without_default(&self) -> &[String] {
        let name = self.target_partition.as_ref();
        let partition = name.and_then(|name| self.partitions.partitions.get(name));
        partition.map_or(&[], |partition| &partition.columns_without_default)
    }

    /// The table as a write to its target partition sees it, without the defaults that only the
    /// root has.
    pub fn with_partition_defaults(mut self: Rc<Self>) -> Rc<Self> {
        for name in self.columns_without_default().to_vec() {
            if let Some(position) = self.column_position(&name) {
                let column = &mut Rc::make_mut(&mut self).columns[position];
                let (id, not_null, generated) =
                    (column.id, column.not_null, column.generated.take());
                *column = Column {
                    id,
                    not_null,
                    generated,
                    ..Column::new(&name, column.declared_type())
                };
            }
        }
        self
    }
}
