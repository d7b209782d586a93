//! Tells the user which duplicates a widened unique constraint lets through, and how to stop them.
//!
//! Adding the shard key to a unique constraint can cost anything from nothing to the whole
//! guarantee. With the key `clinic_id`, `UNIQUE (clinic_id, email)` still prevents duplicates
//! within a clinic. On `clinics` itself, whose key `id` is unique, `UNIQUE (id, slug)` can never be
//! violated, so any two clinics may have the same slug. The two look alike, so the repair must
//! state the difference.

use super::unique::is_plain;
use super::{Lookup, PlannedTable, contains_all, partitions_every_table, prefixed};
use alloc::{format, string::String, vec::Vec};
use shardlab_advisor_model::{Column, Index, Kind, Table, Target};

/// A larger table is not offered to stay on one shard, since that would defeat the sharding.
const MAX_UNSHARDED_BYTES: f64 = 10e9;

/// A unique index that gains the shard key.
pub(super) struct Widening<'a> {
    pub table: &'a PlannedTable,
    /// The table before any repair, with its size and all its foreign keys.
    pub source: &'a Table,
    pub declared: &'a Index,
    /// Whether no two rows of the table have the same shard key.
    pub is_key_unique: bool,
    pub target: Target,
}

impl Widening<'_> {
    /// The text of the repair. `widened` describes the new constraint.
    pub(super) fn repair(&self, widened: &str) -> String {
        let key = self.table.shard_key().join(", ");
        if let Some(safeguard) = self.safeguard(&key) {
            return format!("Use {widened}. {safeguard}");
        }
        if self.enforces_nothing() {
            let remedy = self.global_index_remedy().unwrap_or_else(|| self.other_remedy());
            return format!(
                "Uniqueness is lost. The export has {widened}, which enforces nothing, because \
                 the shard key ({key}) is already unique. {remedy}"
            );
        }
        let loss =
            format!("Use {widened}. Rows with different {key} may then have the same value.");
        match self.global_index_remedy() {
            Some(remedy) if !self.declared.is_primary => format!("{loss} {remedy}"),
            _ => loss,
        }
    }

    /// Whether the widened index can never be violated, because the shard key alone is unique. An
    /// index on columns of the key is exempt, since it may be the one that makes the key unique.
    fn enforces_nothing(&self) -> bool {
        let is_part_of_key =
            is_plain(self.declared) && contains_all(self.table.shard_key(), &self.declared.columns);
        self.is_key_unique && !is_part_of_key
    }

    /// A sentence on the mechanism that keeps the old guarantee without the application's help,
    /// such as a lookup table or a sequence; `None` if there is none.
    fn safeguard(&self, key: &str) -> Option<String> {
        let Self { table, declared, target, .. } = *self;
        // If the index covers the columns that refer to the parent, duplicates would share their
        // parent, and so their backfilled key.
        let backfill = table.design.backfill.as_ref();
        let parent = backfill.filter(|path| contains_all(&declared.columns, &path.columns));
        if target == Target::CockroachDb {
            Some("A unique index keeps the old guarantee, at the cost of a second write.".into())
        } else if contains_all(&declared.columns, table.shard_key()) {
            Some("Only the order of the columns changes.".into())
        } else if let Some(lookup) = self.unique_lookup().filter(|_| self.maintains_lookups()) {
            let name = &lookup.table.name;
            let upserts = if target == Target::Postgres {
                " A duplicate with another shard key is an error even under ON CONFLICT DO NOTHING."
            } else {
                ""
            };
            Some(format!(
                "{name} keeps the values unique, at the cost of a write to a second shard.{upserts}"
            ))
        } else if let Some(relation) = parent {
            let parent = &relation.parent;
            Some(format!("Nothing is lost while each row has the {key} of its row in {parent}."))
        } else if declared.columns.iter().any(|column| table.sequences.contains_key(column)) {
            let check = if self.enforces_nothing() {
                "no longer checked at all".into()
            } else {
                format!("checked only within one {key}")
            };
            Some(format!(
                "The sequence still generates distinct values; explicit ones are {check}."
            ))
        } else {
            None
        }
    }

    /// A lookup table that keeps one of the index's columns unique, and so the whole index too.
    fn unique_lookup(&self) -> Option<&Lookup> {
        let mut lookups = self.table.lookups.iter();
        lookups.find(|lookup| lookup.is_unique && self.declared.columns.contains(&lookup.column))
    }

    /// Whether the target writes the lookup tables. Elsewhere, the application must.
    fn maintains_lookups(&self) -> bool {
        matches!(self.target, Target::Postgres | Target::Vitess)
    }

    /// The way to keep the guarantee with a lookup table; `None` if no such table can, because it
    /// indexes the plain values of one column.
    fn global_index_remedy(&self) -> Option<String> {
        const CLAIM: &str = "insert each value there before its row, and give up if that fails";
        let [column] = &self.declared.columns[..] else { return None };
        if !is_plain(self.declared) || partitions_every_table(self.target) {
            return None;
        }
        if let Some(lookup) = self.unique_lookup() {
            let name = &lookup.table.name;
            return Some(format!("{name} refuses duplicates, so the application must {CLAIM}."));
        }
        // A pin replaces all global indexes of its table, so it must repeat the present ones.
        let columns = prefixed(&self.table.design.global_indexes, &self.declared.columns).join(",");
        let pin = format!(
            "To keep the values unique, pin a global index on {column}, in the page's list of \
             tables or with --pin-indexes {}={columns}",
            self.table.name
        );
        Some(if self.maintains_lookups() {
            format!("{pin}, and export again.")
        } else {
            format!("{pin}. That adds a lookup table, and the application must {CLAIM}.")
        })
    }

    /// The way to keep the guarantee if no lookup table can.
    fn other_remedy(&self) -> String {
        const CLAIM: &str = "the application must claim each value in a table keyed by it";
        if partitions_every_table(self.target) {
            return format!("To prevent duplicates, {CLAIM}, with a conditional write.");
        }
        let intro = "A global index cannot enforce this constraint.";
        let pins: Vec<String> = self.key_pin().into_iter().chain(self.unsharded_pin()).collect();
        if pins.is_empty() {
            return format!("{intro} To prevent duplicates, {CLAIM}.");
        }
        format!(
            "{intro} To keep it, {}. You can also pin in the page's list of tables, and the new \
             report shows the cost. Otherwise, {CLAIM}.",
            pins.join(", or ")
        )
    }

    /// The advice to shard by a column of the constraint, so that duplicates meet on one shard.
    /// Returns `None` if no column could be a key. A reference is best, as it names an owner.
    fn key_pin(&self) -> Option<String> {
        let can_be_key = |column: &&Column| {
            let has_unsuitable_type = matches!(
                column.kind,
                Kind::Boolean | Kind::Enum | Kind::Json | Kind::Array | Kind::Float | Kind::Other
            );
            column.not_null && column.generated.is_none() && !has_unsuitable_type
        };
        let is_reference = |column: &Column| {
            self.source.foreign_keys.iter().any(|key| key.columns.contains(&column.name))
        };
        let columns = self.table.columns_named(&self.declared.columns).filter(can_be_key);
        let name = &columns.min_by_key(|column| !is_reference(column))?.name;
        // A trailing comma tells a column from the placement of the same name.
        let comma = if matches!(name.as_str(), "reference" | "unsharded") { "," } else { "" };
        Some(format!("shard by {name} with --pin {}={name}{comma}", self.table.name))
    }

    /// The advice to leave the table whole; `None` if it is known to be too large for that.
    fn unsharded_pin(&self) -> Option<String> {
        let is_large =
            self.source.estimated_bytes().is_some_and(|bytes| bytes > MAX_UNSHARDED_BYTES);
        (!is_large)
            .then(|| format!("use --pin {}=unsharded if the table stays small", self.table.name))
    }
}
