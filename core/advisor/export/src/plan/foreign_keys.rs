//! Keeps, widens or drops each foreign key.
//!
//! A shard can enforce a foreign key only if the parent row is certain to be on that shard. Between
//! two sharded tables, this holds if they are co-located and the foreign key pairs their shard
//! keys. A foreign key that lacks the shard key is *widened* by it, but only if the key was
//! backfilled through that foreign key, because only then do child and parent agree by
//! construction.
//!
//! For example, if `order_items` copies `customer_id` from `orders`, its foreign key `(order_id)`
//! becomes `(customer_id, order_id)`. Its foreign key to `products`, sharded by product, is
//! dropped, and the application must prevent orphans. CockroachDB enforces foreign keys across
//! nodes, so it needs neither repair. `actions` repairs the clauses of the foreign keys that stay.

use super::actions::{Caveat, ForeignKey, writing_actions};
use super::{Plan, PlannedTable, is_relational};
use crate::quote::join;
use crate::types::base_name;
use alloc::{collections::BTreeMap, format, string::String, vec::Vec};
use shardlab_advisor_model::{Column, Kind, Relation, Target};

/// A widened foreign key that is offered to the user instead of being exported. It includes the
/// shard key, and so holds only if related rows share that key.
pub(crate) struct SuggestedForeignKey {
    pub relation: Relation,
    /// The ways in which its clauses differ from the declared ones.
    pub caveats: Vec<Caveat>,
}

/// The treatment of one foreign key on the target.
enum Decision {
    Keep,
    /// Replace the foreign key with this one, which includes the shard key.
    Widen(Relation),
    /// Drop the foreign key, and offer this wider one for the user to check. Co-location does not
    /// prove that related rows share a key: a comment and its post may both be sharded by their own
    /// authors.
    Suggest(Relation),
    /// Drop the foreign key, for the given reason.
    Drop(&'static str),
}

const LACKS_KEY: &str = "A foreign key between sharded tables must match their shard keys.";

pub(super) fn repair(plan: &mut Plan) {
    let positions: BTreeMap<String, usize> =
        plan.tables.iter().map(|table| table.name.clone()).zip(0..).collect();
    for position in 0..plan.tables.len() {
        for relation in core::mem::take(&mut plan.tables[position].foreign_keys) {
            let child = &plan.tables[position];
            let parent = positions.get(&relation.parent).map(|found| &plan.tables[*found]);
            let decision = match parent {
                Some(parent) => decide(child, parent, &relation, plan.target),
                None => Decision::Drop("The parent is not in the schema."),
            };
            let is_reference_to_local =
                child.is_reference() && parent.is_some_and(|parent| !parent.is_reference());
            let table = &mut plan.tables[position];
            apply(table, &relation, decision, is_reference_to_local, plan.target);
        }
    }
}

fn decide(
    table: &PlannedTable,
    parent: &PlannedTable,
    relation: &Relation,
    target: Target,
) -> Decision {
    if !is_relational(target) {
        return Decision::Drop("The target has no foreign keys.");
    }
    if !parent.is_unique(&relation.parent_columns) {
        return Decision::Drop("The referenced columns have no unique constraint.");
    }
    if target == Target::Vitess && !has_matching_types(table, parent, relation) {
        return Decision::Drop("MySQL needs the same column types on both sides.");
    }
    if target.abilities().checks_constraints_across_shards {
        return Decision::Keep;
    }
    if parent.is_sharded() {
        return if table.is_sharded() {
            decide_sharded(table, parent, relation)
        } else {
            Decision::Drop("The parent is sharded and this table is not.")
        };
    }
    if parent.is_reference() {
        return if target == Target::Vitess && table.is_sharded() {
            Decision::Drop("Vitess updates the copies of a reference table asynchronously.")
        } else {
            Decision::Keep
        };
    }
    // The parent is unsharded. Citus and Vitess also keep a reference table on the parent's server
    // and write it there, whereas postgres_fdw writes it on the coordinator.
    if table.is_sharded() || (target == Target::Postgres && table.is_reference()) {
        return Decision::Drop("The parent is on one server, and this table is on all of them.");
    }
    Decision::Keep
}

/// Whether the columns on both sides are of the same kinds, and integers also of the same widths.
fn has_matching_types(table: &PlannedTable, parent: &PlannedTable, relation: &Relation) -> bool {
    let comparable_type = |column: &Column| {
        let integer_type = (column.kind == Kind::Integer).then(|| base_name(&column.sql_type));
        (column.kind, integer_type)
    };
    let own = table.columns_named(&relation.columns).map(comparable_type);
    let theirs = parent.columns_named(&relation.parent_columns).map(comparable_type);
    own.eq(theirs)
}

/// Decides on a foreign key between two sharded tables.
fn decide_sharded(table: &PlannedTable, parent: &PlannedTable, relation: &Relation) -> Decision {
    const ELSEWHERE: Decision = Decision::Drop("The referenced row may be on another shard.");
    if table.design.group != parent.design.group
        || table.shard_key().len() != parent.shard_key().len()
    {
        return ELSEWHERE;
    }
    // Each pair of shard key columns must either be matched by the foreign key already, or be
    // absent from both of its sides, in which case the pair is prepended. Going backwards
    // leaves the prepended pairs in the order of the key.
    let mut widened = relation.clone();
    for (own, theirs) in table.shard_key().iter().zip(parent.shard_key()).rev() {
        let in_child = relation.columns.iter().position(|column| column == own);
        let in_parent = relation.parent_columns.iter().position(|column| column == theirs);
        if in_child != in_parent {
            // The foreign key pairs one of the two shard key columns with some other column.
            return ELSEWHERE;
        }
        if in_child.is_none() {
            widened.columns.insert(0, own.clone());
            widened.parent_columns.insert(0, theirs.clone());
        }
    }
    let is_backfill_path = table
        .design
        .backfill
        .as_ref()
        .is_some_and(|path| path.parent == relation.parent && path.columns == relation.columns);
    if widened == *relation {
        Decision::Keep
    } else if is_backfill_path {
        Decision::Widen(widened)
    } else {
        Decision::Suggest(widened)
    }
}

fn describe(relation: &Relation) -> String {
    let (own, theirs) = (relation.columns.join(", "), relation.parent_columns.join(", "));
    format!("FOREIGN KEY ({own}) REFERENCES {} ({theirs})", relation.parent)
}

/// Gives the table the foreign key that a decision leaves, and records the repairs.
fn apply(
    table: &mut PlannedTable,
    declared: &Relation,
    decision: Decision,
    is_reference_to_local: bool,
    target: Target,
) {
    let constraint = describe(declared);
    let foreign_key = ForeignKey { table, declared, is_reference_to_local, target };
    match decision {
        Decision::Keep => {
            let mut kept = declared.clone();
            let caveats = foreign_key.adapt_clauses(&mut kept);
            keep(table, kept, &caveats);
        }
        Decision::Widen(mut widened) => {
            let caveats = foreign_key.adapt_clauses(&mut widened);
            let definition = describe_with_clauses(&widened);
            let repair = format!("Use {definition}. Every insert must supply the parent's key.");
            table.record_repair(&constraint, LACKS_KEY, &repair);
            keep(table, widened, &caveats);
        }
        Decision::Suggest(mut relation) => {
            let caveats = foreign_key.adapt_clauses(&mut relation);
            let suggested = SuggestedForeignKey { relation, caveats };
            let repair = format!("{} {}", drop_repair(declared), suggested.offer());
            table.record_repair(&constraint, LACKS_KEY, &repair);
            table.optional_foreign_keys.push(suggested);
        }
        Decision::Drop(reason) => table.record_repair(&constraint, reason, &drop_repair(declared)),
    }
}

fn keep(table: &mut PlannedTable, relation: Relation, caveats: &[Caveat]) {
    for Caveat { clauses, reason, repair } in caveats {
        table.record_repair(&format!("{} {clauses}", describe(&relation)), reason, repair);
    }
    table.foreign_keys.push(relation);
}

fn describe_with_clauses(relation: &Relation) -> String {
    format!("{} {}", describe(relation), relation.actions).trim_end().into()
}

fn drop_repair(relation: &Relation) -> String {
    let actions = writing_actions(relation);
    let duty = if actions.is_empty() { String::new() } else { format!(" and perform {actions}") };
    format!("Drop it. The application must prevent orphans{duty}.")
}

impl SuggestedForeignKey {
    /// One line for each caveat, which the repair and the exported file both show.
    pub(crate) fn warnings(&self) -> impl Iterator<Item = String> {
        self.caveats.iter().map(|Caveat { clauses, reason, repair }| {
            format!("Warning about {clauses}: {reason} {repair}")
        })
    }

    /// The sentences of the repair that offer this foreign key.
    fn offer(&self) -> String {
        format!(
            "If related rows always share their key (preflight.sql counts the exceptions), add {} \
             from widened-foreign-keys.sql instead.{}",
            describe_with_clauses(&self.relation),
            join(self.warnings(), "", |warning| format!(" {warning}"))
        )
    }
}
