//! Column definitions for CREATE TABLE and ALTER TABLE: adding columns, and changing their types,
//! defaults, nullability and identity.
//!
//! A new default changes only the definition. SET NOT NULL must also check the stored rows, and a
//! type change must convert them. The gateway does both itself, on the rows that `SchemaEdit`
//! provides. Those are empty in a statement's first run, which is then repeated with the real rows
//! (see the parent module).
//!
//! For example, `ALTER COLUMN price TYPE bigint USING price * 100` evaluates the expression on each
//! row, checks the table's constraints again, and has the shards load the converted rows.

use super::SchemaEdit;
use crate::gateway::dml::plan::column_position;
use alloc::format;
use alloc::rc::Rc;
use shardlab_sql_query::bind::TypedExpr;
use shardlab_sql_query::catalog::{Column, Table};
use shardlab_sql_query::clock::StoredExpr;
use shardlab_sql_query::constraints::references;
use shardlab_sql_query::executor::{Executor, PhysicalExpr};
use shardlab_sql_query::optimizer::has_volatile_call;
use shardlab_sql_query::storage::ShardingRule;
use shardlab_sql_syntax::TypeName;
use shardlab_sql_syntax::ast::{Expr, ExprKind, Ident};
use shardlab_sql_syntax::schema::{ColumnAction, ColumnDefault};
use shardlab_sql_syntax::statement::ColumnDef;
use shardlab_sql_value::error::unsupported;
use shardlab_sql_value::memory::value_bytes;
use shardlab_sql_value::operator::BinaryOp;
use shardlab_sql_value::{CastContext, SqlError, SqlResult, SqlState, Type, Value, limits};

/// Whether the expression of a generated column reads the column at `position`.
fn is_used_by_generated(table: &Table, position: usize) -> bool {
    let mut exprs = table.columns.iter().flat_map(|column| &column.generated);
    exprs.any(|expr| references(expr, position))
}

/// Fails if the table already has a column with this name.
pub(super) fn check_new_column(table: &Table, name: &str) -> SqlResult<()> {
    match table.column_position(name) {
        Some(_) => Err(SqlError::new(
            SqlState::DuplicateColumn,
            format!("column \"{name}\" specified more than once"),
        )),
        None => Ok(()),
    }
}

/// Fails if `action` does not apply to the column `name`, which is at `position`.
fn check_action(
    table: &Table,
    name: &Ident,
    position: usize,
    action: &ColumnAction,
) -> SqlResult<()> {
    use ColumnAction::{AlterIdentity, DropIdentity, SetDefault, SetNotNull, SetType};
    let column = &table.columns[position];
    let refuse = |state: SqlState, reason: &str| {
        Err(SqlError::at(state, name.span, format!("column \"{}\" {reason}", name.text)))
    };
    let is_in_primary_key =
        table.indexes.iter().any(|index| index.primary && index.columns.contains(&position));
    match action {
        SetDefault(Some(ColumnDefault::Identity(..))) => {
            if column.not_null && column.default_source.is_none() && column.generated.is_none() {
                return Ok(());
            }
            refuse(SqlState::ObjectNotInPrerequisiteState, "must be NOT NULL and have no default")
        }
        SetDefault(Some(ColumnDefault::Generated(_))) => {
            refuse(SqlState::SyntaxError, "cannot become a generated column")
        }
        SetDefault(_) | SetNotNull(false) if column.identity.is_some() => {
            refuse(SqlState::SyntaxError, "is an identity column")
        }
        SetDefault(_) | SetType(_, Some(_)) if column.generated.is_some() => {
            refuse(SqlState::SyntaxError, "is a generated column")
        }
        SetNotNull(false) if is_in_primary_key => {
            refuse(SqlState::InvalidTableDefinition, "is in a primary key")
        }
        AlterIdentity(..) | DropIdentity { if_exists: false } if column.identity.is_none() => {
            refuse(SqlState::ObjectNotInPrerequisiteState, "is not an identity column")
        }
        _ => Ok(()),
    }
}

impl SchemaEdit<'_, '_> {
    /// Appends columns to the table's definition. The caller must extend any existing rows.
    pub(super) fn add_columns(&mut self, table: &mut Table, specs: &[ColumnDef]) -> SqlResult<()> {
        let (first, count) = (table.columns.len(), table.columns.len() + specs.len());
        if count > limits::MAX_COLUMNS {
            let message = format!(
                "table has {count} columns, but tables can have at most {}",
                limits::MAX_COLUMNS
            );
            return Err(SqlError::new(SqlState::TooManyColumns, message));
        }
        for spec in specs {
            check_new_column(table, &spec.name.text)
                .map_err(|error| error.with_span(spec.name.span))?;
            let declared = self.cx.gateway.catalog.resolve_type(&spec.data_type)?;
            table
                .columns
                .push(Column { not_null: spec.not_null, ..Column::new(&spec.name.text, declared) });
        }
        // A generated column may refer to a later one, so defaults are bound once all columns
        // exist.
        for (position, spec) in (first..).zip(specs) {
            self.set_default(table, position, spec.default.as_ref())?;
        }
        let is_generated = |position: &usize| table.columns[*position].generated.is_some();
        if (0..count).filter(is_generated).any(|position| is_used_by_generated(table, position)) {
            return Err(SqlError::new(
                SqlState::InvalidObjectDefinition,
                "a generated column cannot reference another",
            ));
        }
        Ok(())
    }

    fn set_default(
        &mut self,
        table: &mut Table,
        position: usize,
        default: Option<&ColumnDefault>,
    ) -> SqlResult<()> {
        // A new default applies to all partitions, including the attached ones.
        for partition in Rc::make_mut(&mut table.partitions).partitions.values_mut() {
            partition.columns_without_default.retain(|name| *name != table.columns[position].name);
        }
        match default {
            None => self.set_default_expr(&mut table.columns[position], None),
            Some(ColumnDefault::Expr(expr)) => {
                self.set_default_expr(&mut table.columns[position], Some(expr))
            }
            Some(ColumnDefault::Generated(expr)) => {
                table.columns[position].generated =
                    Some(self.cx.binder().bind_row_expr(table, expr)?.expr);
                self.cx.binder().check_generated(table, expr, &table.columns[position])
            }
            Some(default) => self.add_column_sequence(table, position, default),
        }
    }

    /// Binds `expr` as the column's default. Without one, the default of the column's domain
    /// applies, or else NULL.
    pub(super) fn set_default_expr(
        &self,
        column: &mut Column,
        expr: Option<&Expr>,
    ) -> SqlResult<()> {
        column.default_source = expr.or(column.refinement.domain_default()).cloned().map(Rc::new);
        column.default = match &column.default_source {
            Some(expr) => {
                self.cx.binder().check_default(expr, column)?;
                self.cx.binder().bind_default(expr)?
            }
            None => StoredExpr::constant(Value::Null),
        };
        self.cx.session.memory.charge(column.default.expr.literal().map_or(0, value_bytes))?;
        // Despite its name, this flag marks every default that differs in each row.
        column.has_volatile_default = has_volatile_call(&column.default.expr);
        Ok(())
    }

    pub(super) fn alter_column(
        &mut self,
        table: &mut Table,
        name: &Ident,
        action: &ColumnAction,
    ) -> SqlResult<()> {
        let position = column_position(table, name)?;
        check_action(table, name, position, action)?;
        let column = &mut table.columns[position];
        match action {
            ColumnAction::SetNotNull(false) => column.not_null = false,
            ColumnAction::SetNotNull(true) => self.set_not_null(table, position)?,
            ColumnAction::SetDefault(default) => {
                self.set_default(table, position, default.as_ref())?;
            }
            ColumnAction::SetType(type_name, using) => {
                self.set_type(table, name, type_name, using.as_ref())?;
            }
            ColumnAction::AlterIdentity(identity, options) => {
                column.identity = identity.or(column.identity);
                column
                    .sequences()
                    .iter()
                    .try_for_each(|sequence| self.alter_sequence(sequence, options))?;
            }
            ColumnAction::DropIdentity { .. } => {
                if column.identity.take().is_some() {
                    let sequences = &mut self.cx.gateway.catalog.sequences;
                    sequences.retain(|name, _| !column.sequences().contains(name));
                    self.set_default_expr(column, None)?;
                }
            }
        }
        Ok(())
    }

    pub(super) fn set_not_null(&mut self, table: &mut Table, position: usize) -> SqlResult<()> {
        table.columns[position].not_null = true;
        self.stored_rows(table)
            .iter()
            .try_for_each(|row| table.check_not_null(position, &row[position]))
    }

    /// Changes a column's type, computing each new value from USING or else from the old value.
    fn set_type(
        &mut self,
        table: &mut Table,
        name: &Ident,
        type_name: &TypeName,
        using: Option<&Expr>,
    ) -> SqlResult<()> {
        let position = column_position(table, name)?;
        let target = self.cx.gateway.catalog.resolve_type(type_name)?;
        // Bind the conversion, which without USING is the column itself.
        let itself = Expr {
            kind: ExprKind::Column { table: None, name: name.clone() },
            span: name.span,
            height: 1,
        };
        let using = using.unwrap_or(&itself);
        let TypedExpr { expr, data_type: source } =
            self.cx.binder().bind_if_immutable(table, using)?.ok_or_else(|| {
                unsupported("ALTER COLUMN TYPE with a USING expression that is not immutable")
                    .with_span(using.span)
                    .hint("convert with an immutable expression, and then UPDATE the column")
            })?;
        if expr.literal().is_none()
            && !source.can_cast_to(target.data_type, CastContext::Assignment)
        {
            let message = format!(
                "column \"{}\" cannot be cast automatically to type {}",
                name.text,
                target.name()
            );
            return Err(SqlError::at(SqlState::DatatypeMismatch, name.span, message)
                .hint("add a USING clause"));
        }
        check_type_change(table, position, target.data_type)?;
        // Bounds of the old type would send all rows to one shard. Those of a default sharding are
        // arbitrary in any case.
        if has_shard_bounds(&table.sharding.rule, &table.sharding.columns, position)
            && !table.columns[position].data_type.is_comparable_with(target.data_type)
            && table.sharding != self.cx.resolve_sharding(table, None)?
        {
            return Err(unsupported("this type change of a RANGE or LIST shard key")
                .hint("change the sharding first with ALTER TABLE ... SHARD BY"));
        }
        // Change the definition, and bind the default again for the new type.
        let column = &mut table.columns[position];
        // A default that came from the old domain does not carry over to the new type.
        let domain_default = column.refinement.domain_default();
        let default = column.default_source.clone().filter(|expr| Some(&**expr) != domain_default);
        column.data_type = target.data_type;
        column.refinement = target.refinement;
        self.retype_identity(column)?;
        self.set_default_expr(column, default.as_deref())?;
        // Convert the rows. Checks on other columns are skipped, since they may be NOT VALID.
        let mut validator = table.clone();
        validator.checks.retain(|check| references(&check.condition.expr, position));
        let (settings, meter) =
            (self.cx.settings(), self.cx.gateway.settings.meter_within(&self.cx.session.memory));
        let mut rows = core::mem::take(self.rewrite(table));
        let memory = &self.cx.session.memory;
        for row in &mut rows {
            let value = Executor::scalar(settings.dialect, &meter).evaluate(&expr, row)?;
            *row = validator.updated_row(row, &[position], &[value], &settings, memory)?;
        }
        *self.rewrite(table) = rows;
        self.validate_changed_keys(table, |columns| columns.contains(&position))
    }
}

/// Whether `rule`, whose key columns are `key`, compares the column at `position` with constants.
fn has_shard_bounds(rule: &ShardingRule, key: &[usize], position: usize) -> bool {
    match rule.declared() {
        ShardingRule::Range(_) | ShardingRule::List(_) => key.contains(&position),
        ShardingRule::Subpartitioned(levels) => {
            let (outer, inner) = key.split_at(levels.outer_column_count);
            has_shard_bounds(&levels.outer, outer, position)
                || has_shard_bounds(&levels.inner, inner, position)
        }
        _ => false,
    }
}

/// An upper bound on the absolute value of an integer expression, whatever its columns hold. For
/// example, `a % 10 + 1` is at most 11. `u64::MAX` means that no bound is known.
fn max_magnitude(expr: &PhysicalExpr) -> u64 {
    match expr {
        PhysicalExpr::Literal(Value::Integer(value)) => value.unsigned_abs(),
        PhysicalExpr::Coerce(operand, _) | PhysicalExpr::Negate(operand) => max_magnitude(operand),
        PhysicalExpr::Chain { first, rest } => {
            rest.iter().fold(max_magnitude(first), |left, step| {
                let right = max_magnitude(&step.operand);
                let is_mask = matches!(step.operand, PhysicalExpr::Literal(Value::Integer(0..)));
                match step.op {
                    BinaryOp::Add | BinaryOp::Subtract => left.saturating_add(right),
                    BinaryOp::Multiply => left.saturating_mul(right),
                    BinaryOp::Divide => left,
                    BinaryOp::Modulo => left.min(right),
                    BinaryOp::BitAnd if is_mask => right,
                    _ => u64::MAX,
                }
            })
        }
        _ => u64::MAX,
    }
}

/// Whether arithmetic on the column at `position` may fail a check against the range of an integer
/// type. For example, `a + 1` would still overflow at 32 bits after `a` has become a BIGINT.
fn has_range_check(expr: &PhysicalExpr, position: usize) -> bool {
    let may_overflow = match expr {
        PhysicalExpr::Coerce(_, Type::SmallInt) => i16::try_from(max_magnitude(expr)).is_err(),
        PhysicalExpr::Coerce(..) => i32::try_from(max_magnitude(expr)).is_err(),
        _ => false,
    };
    let mut found = may_overflow && references(expr, position);
    expr.for_each_child(&mut |child| found |= has_range_check(child, position));
    found
}

/// Refuses a type change that would affect a partition key, a stored expression or a vendor's hash
/// function. Compiled expressions are not bound again, so they must keep their meaning.
fn check_type_change(table: &Table, position: usize, target: Type) -> SqlResult<()> {
    let source = table.columns[position].data_type;
    let changes_representation = !source.has_same_representation(target);
    let changes_range = source.is_integer() && source != target;
    let is_affected = |expr: &PhysicalExpr| {
        (changes_representation && references(expr, position))
            || (changes_range && has_range_check(expr, position))
    };
    if table.is_partitioned_by(position) {
        return Err(SqlError::new(
            SqlState::InvalidTableDefinition,
            "cannot alter a column of the partition key",
        ));
    }
    let affects_index = table.indexes.iter().any(|index| {
        // A key that is a plain column means the same under any type.
        let mut computed_keys =
            index.key_exprs.iter().filter(|key| !matches!(key, PhysicalExpr::Column(_)));
        computed_keys.any(is_affected)
            || index.predicate.iter().any(|predicate| is_affected(&predicate.condition))
    });
    let affects_check = table.checks.iter().any(|check| is_affected(&check.condition.expr));
    let is_vendor_hashed = table.sharding.columns.contains(&position)
        && matches!(table.sharding.rule.declared(), ShardingRule::Vendor(..));
    if affects_index
        || affects_check
        || (is_vendor_hashed && changes_representation)
        || is_used_by_generated(table, position)
    {
        let error = unsupported(
            "changing the type of a column that a stored expression or hash function uses",
        );
        return Err(if affects_check || affects_index {
            error.hint("drop the constraint or index, change the type, and add it again")
        } else {
            error
        });
    }
    Ok(())
}
