//! PostgreSQL's declarative partitioning.
//!
//! The root table stores and shards all rows. A partition is a named predicate: reading it filters
//! the root, and writing to it checks the predicate.

use crate::Settings;
use crate::catalog::Column;
use crate::catalog::Table;
use crate::executor::{Executor, PhysicalExpr};
use crate::plan::{Expr, Function};
use crate::storage::partition_hash;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use alloc::{format, vec};
use shardlab_sql_syntax::schema::PartitionStrategy;
use shardlab_sql_value::operator::Comparison;
use shardlab_sql_value::{Dialect, SqlError, SqlResult, SqlState, Type, Value};

/// The name of the root table within its tree.
pub const ROOT: &str = "";

#[derive(Clone, Debug, Default, PartialEq)]
pub struct PartitionTree {
    /// The keys of the root and of each partition that is itself partitioned.
    pub keys: BTreeMap<String, PartitionKey>,
    pub partitions: BTreeMap<String, Partition>,
}

#[derive(Clone, Debug, PartialEq)]
pub struct PartitionKey {
    pub strategy: PartitionStrategy,
    pub exprs: Vec<PhysicalExpr>,
    pub types: Vec<Type>,
}

#[derive(Clone, Debug, PartialEq)]
pub struct Partition {
    pub parent: String,
    pub bound: Bound,
    /// The partial indexes of the root that were created on this partition.
    pub indexes: Vec<String>,
    /// The columns that had no default when the table was attached. The root's defaults for them
    /// apply only to rows that are inserted through the root.
    pub columns_without_default: Vec<String>,
}

#[derive(Clone, Debug, PartialEq)]
pub enum Bound {
    Range(Vec<RangeValue>, Vec<RangeValue>),
    List(Vec<Value>),
    Hash { modulus: u64, remainder: u64 },
    Default,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum RangeValue {
    Min,
    Finite(Value),
    Max,
}

impl Bound {
    fn contains(&self, key: &[Value], types: &[Type]) -> bool {
        match self {
            Self::Range(from, to) => {
                let reaches = |bound: &[RangeValue]| {
                    key.iter().cloned().map(RangeValue::Finite).ge(bound.iter().cloned())
                };
                !key.iter().any(Value::is_null) && reaches(from) && !reaches(to)
            }
            Self::List(values) => key.iter().all(|it| values.contains(it)),
            Self::Hash { modulus, remainder } => {
                partition_hash(key.iter().zip(types.iter().copied())) % modulus == *remainder
            }
            Self::Default => false,
        }
    }

    /// Whether two partitions cannot be siblings. Of two moduli, one must divide the other.
    pub fn conflicts_with(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Range(from, to), Self::Range(other_from, other_to)) => {
                from < other_to && other_from < to
            }
            (Self::List(values), Self::List(others)) => {
                values.iter().any(|it| others.binary_search(it).is_ok())
            }
            (
                &Self::Hash { modulus: a, remainder },
                &Self::Hash { modulus: b, remainder: other },
            ) => !a.max(b).is_multiple_of(a.min(b)) || remainder % a.min(b) == other % a.min(b),
            _ => self == other,
        }
    }

    /// `contains` as an expression.
    fn condition(&self, key: &PartitionKey) -> PhysicalExpr {
        let is_null =
            |expr: &PhysicalExpr, negated| Expr::IsNull { operand: expr.clone().into(), negated };
        match self {
            Self::Range(from, to) => {
                let limits =
                    [range_limit(&key.exprs, from, true), range_limit(&key.exprs, to, false)];
                Expr::And(key.exprs.iter().map(|it| is_null(it, true)).chain(limits).collect())
            }
            Self::List(values) => {
                let list = values.iter().cloned().map(Expr::Literal).collect();
                let is_listed =
                    Expr::In { operand: key.exprs[0].clone().into(), list, negated: false };
                if values.iter().any(Value::is_null) {
                    Expr::Or(vec![is_listed, is_null(&key.exprs[0], false)])
                } else {
                    is_listed
                }
            }
            Self::Hash { modulus, remainder } => {
                let bound =
                    [modulus, remainder].map(|it| Expr::Literal(Value::Integer(*it as i64)));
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

/// The arguments are the modulus, the remainder, and each key followed by whether it is a UUID.
pub(crate) fn satisfies_hash_partition(args: &[Value]) -> Value {
    let [Value::Integer(modulus @ 1..), Value::Integer(remainder), keys @ ..] = args else {
        return Value::Null;
    };
    let keys = keys
        .chunks_exact(2)
        .map(|it| (&it[0], if it[1] == Value::Boolean(true) { Type::Uuid } else { Type::Any }));
    Value::Boolean(partition_hash(keys) % *modulus as u64 == *remainder as u64)
}

/// `keys >= bound` for a lower bound, and `keys < bound` for an upper one.
fn range_limit(keys: &[PhysicalExpr], bound: &[RangeValue], is_lower: bool) -> PhysicalExpr {
    let RangeValue::Finite(value) = &bound[0] else {
        return Expr::Literal(Value::Boolean((bound[0] == RangeValue::Min) == is_lower));
    };
    let compare = |op| Expr::Compare(op, (keys[0].clone(), Expr::Literal(value.clone())).into());
    if keys.len() == 1 {
        return compare(if is_lower { Comparison::GreaterEqual } else { Comparison::Less });
    }
    let tie =
        Expr::And(vec![compare(Comparison::Equal), range_limit(&keys[1..], &bound[1..], is_lower)]);
    Expr::Or(vec![compare(if is_lower { Comparison::Greater } else { Comparison::Less }), tie])
}

impl PartitionTree {
    pub fn children<'t>(
        &'t self,
        parent: &'t str,
    ) -> impl Iterator<Item = (&'t String, &'t Bound)> {
        self.partitions
            .iter()
            .filter(move |(_, it)| it.parent == parent)
            .map(|(name, it)| (name, &it.bound))
    }

    /// The partition `name` and its ancestors below the root.
    pub fn path(&self, name: &str) -> impl Iterator<Item = &Partition> + use<'_> {
        core::iter::successors(self.partitions.get(name), |it| self.partitions.get(&it.parent))
    }

    pub fn owns_index(&self, name: &String) -> bool {
        self.partitions.values().any(|it| it.indexes.contains(name))
    }

    pub fn is_within(&self, name: &str, ancestor: &str) -> bool {
        name == ancestor || self.path(name).any(|it| it.parent == ancestor)
    }

    /// The deepest relation that accepts `row`. Unless that is a leaf, the row has no partition.
    pub fn route(&self, row: &[Value], executor: &Executor<'_>) -> SqlResult<&str> {
        let mut name = ROOT;
        while let Some(key) = self.keys.get(name) {
            let values = key
                .exprs
                .iter()
                .map(|it| executor.evaluate(it, row))
                .collect::<SqlResult<Vec<_>>>()?;
            let child = self.children(name).find(|(_, bound)| bound.contains(&values, &key.types));
            let Some((child, _)) =
                child.or_else(|| self.children(name).find(|(_, bound)| **bound == Bound::Default))
            else {
                break;
            };
            name = child;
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
            let in_sibling =
                Expr::Or(self.children(parent).map(|(_, it)| it.condition(key)).collect());
            Some(Expr::IsTruth { operand: in_sibling.into(), truth: true, negated: true })
        });
        Expr::And(levels.collect())
    }

    pub fn rename(&mut self, old: &str, new: &str) {
        let (key, partition) = (self.keys.remove(old), self.partitions.remove(old));
        self.keys.extend(key.map(|it| (new.into(), it)));
        self.partitions.extend(partition.map(|it| (new.into(), it)));
        self.partitions
            .values_mut()
            .filter(|it| it.parent == old)
            .for_each(|it| it.parent = new.into());
    }

    /// Removes the partitions that contain one of `leaves`. The others keep their names, so that
    /// queries of them still run, but their bounds are no longer meaningful.
    pub fn remove_containing(&mut self, leaves: &BTreeSet<String>) {
        let old = self.clone();
        self.partitions.retain(|name, _| !leaves.iter().any(|leaf| old.is_within(leaf, name)));
    }

    /// Removes the partition `name` with its descendants.
    pub fn split_off(&mut self, name: &str) -> Self {
        let old = self.clone();
        Self {
            keys: self.keys.extract_if(.., |it, _| old.is_within(it, name)).collect(),
            partitions: self.partitions.extract_if(.., |it, _| old.is_within(it, name)).collect(),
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
        let meter = Settings::default().meter();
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

    pub(crate) fn check_partition_bounds(
        &self,
        row: &[Value],
        executor: &Executor<'_>,
    ) -> SqlResult<()> {
        let (found, name) = (self.partitions.route(row, executor)?, self.relation_name());
        let message = if !self.partitions.is_within(found, self.tree_node()) {
            format!("new row for relation \"{name}\" violates partition constraint")
        } else if self.partitions.keys.contains_key(found) {
            format!("no partition of relation \"{name}\" found for row")
        } else {
            return Ok(());
        };
        Err(SqlError::new(SqlState::CheckViolation, message))
    }
}

impl Table {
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
                let (not_null, generated) = (column.not_null, column.generated.take());
                *column =
                    Column { not_null, generated, ..Column::new(&name, column.declared_type()) };
            }
        }
        self
    }
}
