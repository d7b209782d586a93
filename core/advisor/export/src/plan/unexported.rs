//! Lists the triggers, policies and similar objects that no export carries, with one repair for
//! each kind of object.

use super::{BTREE_GIST, Plan, needs_btree_gist};
use crate::quote::join;
use alloc::{collections::BTreeMap, format, vec::Vec};
use shardlab_advisor_model::{RefusedConstraint, UnexportedKind, UnexportedObject};

/// The limit on the names in one repair. A large schema can have hundreds of triggers.
const MAX_LISTED: usize = 20;

pub(super) fn report(plan: &mut Plan) {
    // Old dumps create plpgsql, which every database has.
    let is_on_target = |object: &&UnexportedObject| {
        object.kind == UnexportedKind::Extension
            && (object.name == "plpgsql" || (object.name == BTREE_GIST && needs_btree_gist(plan)))
    };
    let mut names_by_kind: BTreeMap<UnexportedKind, Vec<&str>> = BTreeMap::new();
    for object in plan.source.unexported.iter().filter(|object| !is_on_target(object)) {
        names_by_kind.entry(object.kind).or_default().push(&object.name);
    }
    plan.common_repairs.extend(names_by_kind.into_iter().map(|(kind, names)| repair(kind, &names)));
}

fn repair(kind: UnexportedKind, names: &[&str]) -> RefusedConstraint {
    const EVERY_ROW: &str = "every role with a grant can read and write all rows";
    const OTHER_WRITES: &str = "writes no longer have their additional effects";
    let (title, effect) = match kind {
        UnexportedKind::RowSecurity => ("Row-level security", EVERY_ROW),
        UnexportedKind::Policy => ("Policies", EVERY_ROW),
        UnexportedKind::Trigger => ("Triggers", OTHER_WRITES),
        UnexportedKind::Rule => ("Rules", OTHER_WRITES),
        UnexportedKind::Function => ("Functions and procedures", "their calls fail"),
        UnexportedKind::Extension => ("Extensions", "their types and functions are missing"),
        UnexportedKind::Exclusion => ("Exclusion constraints", "conflicting rows are accepted"),
    };
    let mut constraint = join(names.iter().take(MAX_LISTED), ", ", |name| (*name).into());
    if names.len() > MAX_LISTED {
        constraint += &format!(" and {} more", names.len() - MAX_LISTED);
    }
    RefusedConstraint {
        table: title.into(),
        constraint,
        reason: format!("These are not exported, so {effect}."),
        repair: "Recreate them on the target before the switch, or replace them in the \
                 application."
            .into(),
    }
}
