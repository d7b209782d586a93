//! Decides which columns some rows lack.
//!
//! A row whose shard key is NULL belongs to no tenant, and several targets refuse it. A backfill
//! spreads the damage: if a member has no favorite team, then neither have that member's threads
//! and replies. An *optional* column is therefore a poor key, and never the source of a backfill.
//!
//! NOT NULL and statistics settle the matter. Without either, much depends on the schema's author.
//! One who usually writes NOT NULL on references has omitted it on purpose. One who never does has
//! told us nothing, and only the name is left: `orders.customer_id` is taken to be required, and a
//! role such as `approved_by` or `favorite_team_id` to be optional. The report marks a backfill
//! that rests on such a name as a guess.
//!
//! The parent module defines links, domains and their owners.

use super::domains::Domains;
use super::names;
use super::profile::{Link, Profile};
use crate::access::names::column_words;
use crate::access::{Access, Binding, ColumnId, Operation};
use crate::model::{Relation, Table};
use alloc::collections::BTreeMap;

/// A column with a larger share of NULLs is optional.
const MAX_REQUIRED_NULL_SHARE: f64 = 0.01;

/// How regularly a schema declares its references NOT NULL.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum NotNullUse {
    Never,
    Sometimes,
    Usually,
}

impl NotNullUse {
    /// Columns of primary keys do not count, because they are NOT NULL whatever the author's habit.
    pub(super) fn of(tables: &[Table], relations: &[Relation]) -> Self {
        let by_name: BTreeMap<_, _> = tables.iter().map(|table| (&table.name, table)).collect();
        let (mut references, mut required) = (0_usize, 0_usize);
        for relation in relations {
            let Some(table) = by_name.get(&relation.table) else { continue };
            for name in relation.columns.iter().filter(|name| !table.primary_key().contains(name)) {
                references += 1;
                required += usize::from(table.column(name).is_some_and(|column| column.not_null));
            }
        }
        if required == 0 {
            Self::Never
        } else if required * 2 > references {
            Self::Usually
        } else {
            Self::Sometimes
        }
    }
}

/// Whether some rows probably lack a value in a column.
pub(super) fn is_optional(profile: &Profile<'_>, domains: &Domains, id: ColumnId) -> bool {
    let column = profile.column(id);
    if column.not_null || profile.tables[id.table].primary_key().contains(&column.name) {
        return false;
    }
    let mut links = profile.links[id.table].iter().filter(|link| link.uses(id.column));
    if links.clone().any(Link::sets_null) {
        return true;
    }
    let role_owner = domains.of(id).owner.filter(|&owner| names_a_role(profile, id, owner));
    let Some(stats) = &column.stats else {
        let is_deliberate = profile.not_null_use == NotNullUse::Usually && links.next().is_some();
        return is_deliberate || role_owner.is_some();
    };
    // Statistics show whether rows lack a value today. A person in a role, such as an assignee, is
    // optional even if none does, unless statements search by it and so treat it as an owner.
    let is_assignee =
        role_owner.is_some_and(|owner| names::is_actor(&profile.tables[owner.table].name));
    let is_searched = profile.column_usage(id).filters > 0.0;
    stats.null_share > MAX_REQUIRED_NULL_SHARE || (is_assignee && !is_searched)
}

/// Whether a column that refers to `owner` is named after a role and not after the owner.
/// `approved_by` is such a name for `users.id`, whereas `user_id` is not.
pub(super) fn names_a_role(profile: &Profile<'_>, id: ColumnId, owner: ColumnId) -> bool {
    let words = &column_words(&profile.tables[id.table])[id.column];
    profile.column(id).name != profile.column(owner).name
        && !names::is_named_after(words, &profile.tables[owner.table].name)
}

/// Whether a backfill may rely on a column. This is stricter than not being optional, because a
/// single row without a value stops the migration.
pub(super) fn is_always_set(profile: &Profile<'_>, domains: &Domains, id: ColumnId) -> bool {
    let column = profile.column(id);
    let has_no_nulls = match &column.stats {
        Some(stats) => stats.null_share == 0.0,
        None => profile.not_null_use == NotNullUse::Never,
    };
    column.not_null || (has_no_nulls && !is_optional(profile, domains, id))
}

/// Whether a sampled INSERT gives a column the value NULL.
pub(super) fn is_inserted_as_null(profile: &Profile<'_>, id: ColumnId) -> bool {
    let is_insert =
        |access: &&Access| access.table == id.table && access.operation == Operation::Insert;
    profile.sample.iter().copied().flatten().any(|call| {
        let Some(shape) = profile.shape(call) else { return false };
        let is_null = |&position: &usize| {
            call.arguments.get(position).is_some_and(|value| value.eq_ignore_ascii_case("null"))
        };
        shape.accesses.iter().filter(is_insert).any(|access| {
            match shape.binding(access, id.column) {
                Binding::Parameter(position) => is_null(position),
                Binding::List(positions) => positions.iter().any(is_null),
                _ => false,
            }
        })
    })
}

/// Whether every row of `table` is expected to have a parent through `link`.
pub(super) fn is_required(
    profile: &Profile<'_>,
    domains: &Domains,
    table: usize,
    link: &Link<'_>,
) -> bool {
    let mut columns = link.columns.iter().map(|pair| ColumnId { table, column: pair.child });
    columns.all(|id| !is_optional(profile, domains, id))
}

/// Whether a nullable column leads to another row of its own table, as `parent_id` does. It is
/// certain to be NULL in the roots of the tree.
pub(super) fn is_tree_edge(profile: &Profile<'_>, id: ColumnId) -> bool {
    let (table, column) = (&profile.tables[id.table], profile.column(id));
    if column.not_null {
        return false;
    }
    // In `(tenant_id, parent_id) REFERENCES t (tenant_id, id)`, the tenant is no edge.
    let is_edge = |relation: &Relation| {
        relation.table == table.name
            && relation.parent == table.name
            && relation.columns.contains(&column.name)
            && !relation.parent_columns.contains(&column.name)
    };
    let has_other_parent = profile.links[id.table].iter().any(|link| link.uses(id.column));
    (column.name == "parent_id" && !has_other_parent)
        || profile.analysis.relations.iter().any(is_edge)
}
