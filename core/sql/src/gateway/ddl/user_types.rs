//! Plans CREATE, ALTER and DROP of enum types and domains. A *domain* is a base type with a default
//! and constraints of its own.
//!
//! Columns and domains embed the definitions of the types that they use, so a change must also
//! update those copies. A new constraint must also hold for the stored values.
//!
//! For example, `ALTER DOMAIN price ADD CHECK (VALUE > 0)` replaces the domain in the catalog, in
//! every domain that is based on it, and in every column that uses one of them. The tables with
//! such columns are then scanned for violations.

use super::{Edit, EditInputs};
use crate::gateway::reply::command_complete;
use crate::gateway::{Gateway, SessionContext};
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_sql_query::bind::{Binder, Scope};
use shardlab_sql_query::catalog::{Catalog, Column, Table};
use shardlab_sql_query::executor::PhysicalExpr;
use shardlab_sql_query::plan::Expr;
use shardlab_sql_query::types::{Domain, DomainCheck, EnumType, UserType, UserTypeKind};
use shardlab_sql_syntax::TypeName;
use shardlab_sql_syntax::ast::{self, Ident};
use shardlab_sql_syntax::type_ddl::{
    DomainChange, LabelPosition, TypeAction, TypeChange, TypeStatement,
};
use shardlab_sql_value::error::unsupported;
use shardlab_sql_value::{EnumId, SqlError, SqlResult, SqlState, Type, limits};

impl SessionContext<'_> {
    pub(crate) fn plan_type_statement(
        &mut self,
        statement: &TypeStatement,
        inputs: &EditInputs,
    ) -> SqlResult<Edit> {
        let mut catalog = self.gateway.catalog.clone();
        let is_domain = statement.is_domain;
        // Edit a copy of the catalog. `definition` is the new or altered type, if any.
        let (verb, definition) = match &statement.action {
            TypeAction::CreateEnum(name, labels) => {
                ("CREATE", Some(self.gateway.define_enum(name, labels)?))
            }
            TypeAction::CreateDomain(name, base, clauses) => {
                ("CREATE", Some(self.define_domain(name, base, clauses)?))
            }
            TypeAction::Alter(name, change) => {
                let old = remove_type(&mut catalog, name, is_domain)?;
                ("ALTER", Some(self.altered_type(old, change)?))
            }
            TypeAction::Drop { names, if_exists, cascade } => {
                // Remove all named types first, since they may depend on each other.
                let mut dropped: Vec<UserType> = Vec::new();
                for name in names {
                    if dropped.iter().any(|user_type| user_type.name == name.text) {
                        continue;
                    }
                    if !if_exists || self.gateway.catalog.types.contains_key(&name.text) {
                        dropped.push(remove_type(&mut catalog, name, is_domain)?);
                    }
                }
                for user_type in &dropped {
                    self.drop_type_dependents(&mut catalog, user_type, *cascade)?;
                }
                ("DROP", None)
            }
        };
        let defined_id = definition.as_ref().map(|user_type| user_type.id);
        let tables =
            definition.map_or_default(|user_type| install_type(&mut catalog, user_type.into()));
        // Views keep their syntax trees, so they still use any old name of a type or label.
        if matches!(statement.action, TypeAction::Alter(..))
            && let Some(view) = self.view_broken_by(&catalog)?
        {
            return Err(unsupported(format_args!(
                "renaming a type or label used by view \"{view}\""
            )));
        }
        if matches!(statement.action, TypeAction::Alter(..))
            && let Some(id) = defined_id
            && let Some(user) = self.default_broken_by(&catalog, id)
        {
            return Err(unsupported(format_args!("a change that breaks a default of \"{user}\"")));
        }
        let command_tag = format!("{verb} {}", if is_domain { "DOMAIN" } else { "TYPE" });
        let mut edit = Edit::replying(command_complete(&command_tag));
        for table in tables.into_iter().filter(|_| adds_constraint(&statement.action)) {
            match inputs.tables.get(&table.created_at) {
                Some(rows) => self.check_stored_values(&table, rows)?,
                None => edit.unread.push(table),
            }
        }
        self.gateway.catalog = catalog;
        Ok(edit)
    }

    /// Checks rows against the altered types of their table's columns.
    fn check_stored_values(
        &self,
        table: &Table,
        rows: &[shardlab_sql_value::Row],
    ) -> SqlResult<()> {
        for (value, column) in rows.iter().flat_map(|row| row.iter().zip(&table.columns)) {
            column
                .refinement
                .convert(
                    value,
                    column.data_type,
                    shardlab_sql_value::CastContext::Assignment,
                    &self.meter(),
                )
                .map_err(|error| error.with_context(&table.name))?;
        }
        Ok(())
    }

    fn define_domain(
        &self,
        name: &Ident,
        base: &TypeName,
        clauses: &[DomainChange],
    ) -> SqlResult<UserType> {
        let (name, base) =
            (self.gateway.new_type_name(name)?, self.gateway.catalog.resolve_type(base)?);
        if base.refinement.domains().count() >= limits::MAX_DOMAIN_DEPTH {
            let message =
                format!("domains are nested more than {} levels deep", limits::MAX_DOMAIN_DEPTH);
            return Err(SqlError::new(SqlState::ProgramLimitExceeded, message));
        }
        let default = base.refinement.domain_default().cloned();
        let mut domain = Domain { base, not_null: false, default, checks: Vec::new() };
        clauses.iter().try_for_each(|clause| self.change_domain(&mut domain, &name, clause))?;
        Ok(UserType { id: self.gateway.next_type_id(), name, kind: UserTypeKind::Domain(domain) })
    }

    fn altered_type(&self, mut user_type: UserType, change: &TypeChange) -> SqlResult<UserType> {
        match (change, &mut user_type.kind) {
            (TypeChange::Owner, _) => {}
            (TypeChange::Rename(name), _) => user_type.name = self.gateway.new_type_name(name)?,
            (
                TypeChange::AddValue { label, if_not_exists, position },
                UserTypeKind::Enum(labels),
            ) => {
                if !if_not_exists || labels.find(label).is_none() {
                    labels.add(user_type.id, label, position)?;
                }
            }
            (TypeChange::RenameValue { old, new }, UserTypeKind::Enum(labels)) => {
                labels.rename(old, new)?;
            }
            (TypeChange::Domain(change), UserTypeKind::Domain(domain)) => {
                self.change_domain(domain, &user_type.name, change)?;
            }
            _ => {
                return Err(SqlError::new(
                    SqlState::WrongObjectType,
                    format!("{} is not an enum", user_type.name),
                ));
            }
        }
        if let Some(action) = action_on_stored_data(change)
            && let Some(user) = dependent_object(&self.gateway.catalog, user_type.id)
        {
            return Err(unsupported(format_args!("{action} on a type used by \"{user}\"")));
        }
        let is_outdated = |expr: &PhysicalExpr| is_outdated_cast(expr, user_type.id, change);
        if let Some(user) = object_with_expr(&self.gateway.catalog, &is_outdated) {
            return Err(unsupported(format_args!("changing a type that \"{user}\" casts to")));
        }
        Ok(user_type)
    }

    fn change_domain(
        &self,
        domain: &mut Domain,
        domain_name: &str,
        change: &DomainChange,
    ) -> SqlResult<()> {
        let binder = self.binder();
        match change {
            DomainChange::NotNull(not_null) => domain.not_null = *not_null,
            DomainChange::Default(default) => {
                if let Some(expr) = default {
                    binder.check_default(expr, &Column::new(domain_name, domain.base.clone()))?;
                }
                domain.default.clone_from(default);
            }
            DomainChange::AddCheck { name, condition, .. } => {
                let name = new_check_name(domain, domain_name, name.as_ref())?;
                let condition = binder.bind_domain_check(condition, domain.base.data_type)?;
                domain.checks.push(DomainCheck { name, condition });
            }
            DomainChange::DropCheck { name, if_exists } => {
                if !if_exists {
                    check_position(domain, name)?;
                }
                domain.checks.retain(|check| check.name != name.text);
            }
            DomainChange::RenameCheck { old, new } => {
                let position = check_position(domain, old)?;
                domain.checks[position].name = new_check_name(domain, domain_name, Some(new))?;
            }
        }
        Ok(())
    }

    /// The name of a view that binds in the current catalog but not in `changed`.
    fn view_broken_by(&self, changed: &Catalog) -> SqlResult<Option<&String>> {
        for (name, view) in &self.gateway.catalog.views {
            let is_invalid = self.rebind_view(view, changed)?.is_none();
            if is_invalid && self.rebind_view(view, &self.gateway.catalog)?.is_some() {
                return Ok(Some(name));
            }
        }
        Ok(None)
    }

    /// The name of a table or domain with a default that binds in the current catalog but not in
    /// `changed`, where the type `id` is altered or gone. A column of that very type is exempt
    /// unless its default is bound again for each row, because the column itself keeps the type and
    /// its labels in place.
    fn default_broken_by<'c>(&self, changed: &'c Catalog, id: EnumId) -> Option<&'c String> {
        let binds = |default: &ast::Expr, catalog: &Catalog| {
            let mut binder = Binder::new(catalog, &self.settings()).within(&self.session.memory);
            binder.bind_scalar(default, &Scope::default()).is_ok()
        };
        let is_broken =
            |default: &ast::Expr| !binds(default, changed) && binds(default, &self.gateway.catalog);
        let tables = changed.tables.values().filter(|table| {
            let is_at_risk =
                |column: &&Column| column.has_volatile_default || !column.refinement.depends_on(id);
            let at_risk = table.columns.iter().filter(is_at_risk);
            at_risk.filter_map(|column| column.default_source.as_deref()).any(is_broken)
        });
        let domains = changed.types.values().filter(|user_type| {
            user_type.domain().and_then(|domain| domain.default.as_ref()).is_some_and(is_broken)
        });
        tables.map(|table| &table.name).chain(domains.map(|domain| &domain.name)).next()
    }

    /// Fails if anything still uses a dropped type. CASCADE removes dependent domains, but not
    /// columns, constraints or views.
    fn drop_type_dependents(
        &self,
        remaining: &mut Catalog,
        dropped: &UserType,
        cascade: bool,
    ) -> SqlResult<()> {
        if cascade {
            remaining.types.retain(|_, user_type| {
                user_type
                    .domain()
                    .is_none_or(|domain| !domain.base.refinement.depends_on(dropped.id))
            });
        }
        let dependent = dependent_object(remaining, dropped.id)
            .or(object_with_expr(remaining, &|expr| is_cast_to(expr, dropped.id)))
            .or(self.default_broken_by(remaining, dropped.id));
        match dependent.or(self.view_broken_by(remaining)?) {
            None => Ok(()),
            Some(user) if cascade => {
                Err(unsupported(format_args!("DROP ... CASCADE of a type used by \"{user}\"")))
            }
            Some(user) => {
                let message =
                    format!("cannot drop type {} because \"{user}\" depends on it", dropped.name);
                Err(SqlError::new(SqlState::DependentObjectsStillExist, message))
            }
        }
    }
}

impl Gateway {
    /// Returns the name, unless a built-in type, another type or a relation already has it.
    fn new_type_name(&self, name: &Ident) -> SqlResult<String> {
        let text = &name.text;
        if Type::from_name(text, self.settings.dialect).is_some() {
            return Err(unsupported(format_args!("redefining the built-in type {text}"))
                .with_span(name.span));
        }
        if self.catalog.types.contains_key(text)
            || self.catalog.relation_names().any(|relation| relation == text)
        {
            return Err(SqlError::at(
                SqlState::DuplicateObject,
                name.span,
                format!("type \"{text}\" already exists"),
            ));
        }
        Ok(text.clone())
    }

    fn next_type_id(&self) -> EnumId {
        self.catalog.types.values().map(|user_type| user_type.id + 1).max().unwrap_or(0)
    }

    fn define_enum(&self, name: &Ident, labels: &[String]) -> SqlResult<UserType> {
        let (id, mut definition) = (self.next_type_id(), EnumType::default());
        labels.iter().try_for_each(|label| definition.add(id, label, &LabelPosition::Last))?;
        Ok(UserType { id, name: self.new_type_name(name)?, kind: UserTypeKind::Enum(definition) })
    }
}

/// Whether the action tightens a domain, so that stored values must be checked.
fn adds_constraint(action: &TypeAction) -> bool {
    let TypeAction::Alter(_, TypeChange::Domain(change)) = action else { return false };
    matches!(change, DomainChange::NotNull(true) | DomainChange::AddCheck { .. })
}

/// Names a change that is supported only while the type is unused.
fn action_on_stored_data(change: &TypeChange) -> Option<&'static str> {
    match change {
        TypeChange::RenameValue { .. } => Some("RENAME VALUE"),
        TypeChange::Domain(DomainChange::Default(_)) => Some("changing the default"),
        TypeChange::Domain(DomainChange::AddCheck { not_valid: true, .. }) => Some("NOT VALID"),
        _ => None,
    }
}

/// The position of the named CHECK constraint in the domain's list.
fn check_position(domain: &Domain, name: &Ident) -> SqlResult<usize> {
    domain.checks.iter().position(|check| check.name == name.text).ok_or_else(|| {
        SqlError::at(
            SqlState::UndefinedObject,
            name.span,
            format!("constraint \"{}\" does not exist", name.text),
        )
    })
}

/// Returns `name` if it is unused. Without one, generates a name such as `d_check` or `d_check1`.
fn new_check_name(domain: &Domain, domain_name: &str, name: Option<&Ident>) -> SqlResult<String> {
    match name {
        Some(name) if check_position(domain, name).is_ok() => Err(SqlError::at(
            SqlState::DuplicateObject,
            name.span,
            format!("constraint \"{}\" already exists", name.text),
        )),
        Some(name) => Ok(name.text.clone()),
        None => {
            // Dropped constraints leave gaps in the numbering, which PostgreSQL fills first.
            let (mut candidate, mut number) = (format!("{domain_name}_check"), 0);
            while domain.checks.iter().any(|check| check.name == candidate) {
                number += 1;
                candidate = format!("{domain_name}_check{number}");
            }
            Ok(candidate)
        }
    }
}

fn uses_type(table: &Table, id: EnumId) -> bool {
    table.columns.iter().any(|column| column.refinement.depends_on(id))
}

/// The name of a table or domain that uses the type.
fn dependent_object(catalog: &Catalog, id: EnumId) -> Option<&String> {
    let tables = catalog.tables.values().filter(|table| uses_type(table, id));
    let domains = catalog.types.values().filter(|user_type| {
        user_type.domain().is_some_and(|domain| domain.base.refinement.depends_on(id))
    });
    tables.map(|table| &table.name).chain(domains.map(|domain| &domain.name)).next()
}

/// The name of a table or domain that stores an expression of which some part satisfies `test`.
fn object_with_expr<'c>(
    catalog: &'c Catalog,
    test: &dyn Fn(&PhysicalExpr) -> bool,
) -> Option<&'c String> {
    let tables = catalog
        .tables
        .values()
        .filter(|table| stored_exprs(table).into_iter().any(|expr| any_part(expr, test)));
    let domains = catalog.types.values().filter(|user_type| {
        let mut checks = user_type.domain().into_iter().flat_map(|domain| &domain.checks);
        checks.any(|check| any_part(&check.condition, test))
    });
    tables.map(|table| &table.name).chain(domains.map(|domain| &domain.name)).next()
}

fn stored_exprs(table: &Table) -> Vec<&PhysicalExpr> {
    let mut exprs: Vec<_> = table.checks.iter().map(|check| &check.condition.expr).collect();
    for column in &table.columns {
        exprs.push(&column.default.expr);
        exprs.extend(column.generated.as_ref());
    }
    for index in &table.indexes {
        exprs.extend(index.key_exprs.iter());
        exprs.extend(index.predicate.iter().map(|predicate| &predicate.condition));
    }
    exprs.extend(table.partitions.keys.values().flat_map(|key| &key.exprs));
    exprs
}

fn any_part(expr: &PhysicalExpr, test: &dyn Fn(&PhysicalExpr) -> bool) -> bool {
    let mut found = test(expr);
    expr.for_each_child(&mut |child| found |= any_part(child, test));
    found
}

fn is_cast_to(expr: &PhysicalExpr, id: EnumId) -> bool {
    match expr {
        Expr::Convert(_, target) => target.refinement.depends_on(id),
        Expr::Cast(_, target) => target.element().unwrap_or(*target) == Type::Enum(id),
        _ => false,
    }
}

/// Whether `expr` is a cast that would miss `change`. A compiled cast embeds the labels and
/// constraints of its type, and `install_type` does not update that copy.
fn is_outdated_cast(expr: &PhysicalExpr, id: EnumId, change: &TypeChange) -> bool {
    let Expr::Convert(operand, target) = expr else { return false };
    let is_affected = match change {
        TypeChange::Owner
        | TypeChange::Rename(_)
        | TypeChange::Domain(DomainChange::Default(_) | DomainChange::RenameCheck { .. }) => false,
        TypeChange::RenameValue { .. } => true,
        // A constant such as `'low'::priority` keeps its value.
        TypeChange::AddValue { .. } | TypeChange::Domain(_) => {
            any_part(operand, &|part| matches!(part, Expr::Column(_)))
        }
    };
    is_affected && target.refinement.depends_on(id)
}

fn remove_type(catalog: &mut Catalog, name: &Ident, must_be_domain: bool) -> SqlResult<UserType> {
    let user_type = UserType::clone(catalog.user_type(name)?);
    if must_be_domain && user_type.domain().is_none() {
        return Err(SqlError::at(
            SqlState::WrongObjectType,
            name.span,
            format!("\"{}\" is not a domain", name.text),
        ));
    }
    catalog.types.remove(&name.text);
    Ok(user_type)
}

/// Adds a definition to the catalog and updates the copies that columns and domains embed. Returns
/// the tables that changed.
pub(super) fn install_type(catalog: &mut Catalog, user_type: Rc<UserType>) -> Vec<Rc<Table>> {
    let mut tables = Vec::new();
    for table in catalog.tables.values_mut().filter(|table| uses_type(table, user_type.id)) {
        Rc::make_mut(table)
            .columns
            .iter_mut()
            .for_each(|column| column.refinement.update(&user_type));
        tables.push(Rc::clone(table));
    }
    // A domain can be based only on an older type, which has a lower ID.
    for later in catalog.types.values_mut().filter(|other| other.id > user_type.id) {
        UserType::update(later, &user_type);
    }
    catalog.types.insert(user_type.name.clone(), user_type);
    tables
}

#[cfg(test)]
mod tests {
    use crate::Cluster;
    use shardlab_sql_query::Settings;
    use shardlab_sql_value::SqlState;

    #[test]
    fn a_stored_cast_keeps_its_type() {
        for (create, drop) in [
            ("create table t (a text check (a::e is not null))", "drop table t"),
            (
                "create table t (a text, b bool generated always as (a::e is null) stored)",
                "drop table t",
            ),
            ("create table t (a text default 'x'::e::text)", "drop table t"),
            ("create domain d as text default 'x'::e::text", "drop domain d"),
            ("create domain d as text check (value::e is not null)", "drop domain d"),
        ] {
            let mut cluster = Cluster::new(Settings::default());
            cluster.run("create type e as enum ('x')").unwrap();
            cluster.run(create).unwrap();
            let error = cluster.run("drop type e").unwrap_err();
            assert_eq!(error.state, SqlState::DependentObjectsStillExist);
            cluster.run(drop).unwrap();
            cluster.run("drop type e, e").unwrap();
        }
    }

    #[test]
    fn a_change_that_a_stored_cast_would_miss_is_refused() {
        let mut cluster = Cluster::new(Settings::default());
        let setup = "create type e as enum ('x'); create table u (a e check (a = 'x'::e));
            alter type e add value 'y'; create domain d as e default 'x'::e;
            create table t (a text check (a::e is not null))";
        cluster.run(setup).unwrap();
        for sql in ["alter type e add value 'z'", "alter type e rename to f"] {
            assert_eq!(cluster.run(sql).expect_err(sql).state, SqlState::FeatureNotSupported);
        }
    }
}
