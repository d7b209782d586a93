//! Builds the writes of the rehearsal for one of the user's tables.
//!
//! The writes must be valid for any schema, so they reuse the values of the loaded rows. An update
//! copies columns from another row, a delete removes a row to which nothing refers, and an insert
//! brings a deleted row back, with a new ID if the table has a sequence. Unique and referenced
//! columns are never updated, so no write cascades to a row that the ledger does not expect.
//!
//! An update or a delete names every value of its row. A later write therefore cannot hide the loss
//! of an earlier one: it finds no row instead.

use super::Side;
use super::choice::Operation;
use super::ledger::{Entry, Image};
use crate::Result;
use postgres::{Client, Row};
use shardlab_advisor::export::quote::{identifier, identifiers, postgres_literal, single_line};
use shardlab_advisor::model::{Cell, Design, Relation, Table, TableDesign};
use std::collections::{BTreeSet, HashSet};
use std::sync::Mutex;

/// The writes that are possible on one table. Columns are positions in an `Image`.
pub(super) struct TableWrites {
    name: String,
    columns: Vec<String>,
    pub primary_key: Vec<usize>,
    /// The loaded rows, from which updates take their values.
    pub donors: Vec<Image>,
    /// Groups of columns that an update can set without affecting where the row belongs.
    pub plain_updates: Vec<Vec<usize>>,
    /// Groups of columns that form a foreign key or the shard key. The target refuses to move a row
    /// to another shard, so these are updated only on the source.
    pub key_updates: Vec<Vec<usize>>,
    /// The column that an insert leaves to its sequence.
    pub serial: Option<usize>,
    /// The values that the inserts of all writers have drawn from the sequence. A repeated value
    /// shows that a handover has not carried the sequence over.
    pub drawn_ids: Mutex<HashSet<Cell>>,
    backfill: Option<InheritedKey>,
}

/// A backfilled key, which the application must supply before the switch.
struct InheritedKey {
    columns: Vec<String>,
    parent_key: Vec<String>,
    relation: Relation,
}

impl TableWrites {
    pub(super) fn new(
        table: &Table,
        placement: &TableDesign,
        design: &Design,
        relations: &[&Relation],
    ) -> Self {
        let writable = table.columns.iter().filter(|column| column.generated.is_none());
        let backfill = placement.backfill.as_ref().and_then(|relation| {
            let parent_key = design.table(&relation.parent)?.key.clone();
            Some(InheritedKey {
                columns: placement.key.clone(),
                parent_key,
                relation: relation.clone(),
            })
        });
        let mut writes = Self {
            name: identifier(&table.name),
            columns: writable.map(|column| column.name.clone()).collect(),
            primary_key: Vec::new(),
            donors: Vec::new(),
            plain_updates: Vec::new(),
            key_updates: Vec::new(),
            serial: None,
            drawn_ids: Mutex::default(),
            backfill,
        };
        writes.primary_key = writes.positions(table.primary_key()).unwrap_or_default();
        writes.choose_updates(table, placement, relations);
        // A row that is inserted again with a new serial shard key may land on another shard, and
        // take its other unique values along. That can stop the replication back to the source, as
        // the runbook explains, so such a row keeps its old key.
        let unique_indexes = table.indexes.iter().filter(|index| index.is_unique).count();
        let serial = table.columns.iter().find(|column| {
            column.is_serial && (unique_indexes <= 1 || !placement.key.contains(&column.name))
        });
        writes.serial = serial.and_then(|column| writes.position(&column.name));
        writes
    }

    fn position(&self, name: &str) -> Option<usize> {
        self.columns.iter().position(|column| column == name)
    }

    /// `None` if a column is generated or not yet added.
    fn positions(&self, names: &[String]) -> Option<Vec<usize>> {
        names.iter().map(|name| self.position(name)).collect()
    }

    /// Fills `plain_updates` and `key_updates`. Unique and referenced columns are never updated. A
    /// key is updated as a whole, and only if it shares no column with another key, which the new
    /// values might violate.
    fn choose_updates(&mut self, table: &Table, placement: &TableDesign, relations: &[&Relation]) {
        let mut fixed = BTreeSet::new();
        for index in table.indexes.iter().filter(|index| index.is_unique) {
            let is_plain = index.expression.is_none() && index.predicate.is_none();
            // Any column might feed an expression.
            let Some(columns) = self.positions(&index.columns).filter(|_| is_plain) else { return };
            fixed.extend(columns);
        }
        let mut keys = BTreeSet::new();
        for relation in relations {
            if relation.parent == table.name {
                fixed.extend(relation.parent_columns.iter().filter_map(|name| self.position(name)));
            }
            if relation.table == table.name {
                keys.extend(self.positions(&relation.columns));
            }
        }
        keys.extend(self.positions(&placement.key).filter(|key| !key.is_empty()));
        let count_keys_with =
            |column: &usize| keys.iter().filter(|key| key.contains(column)).count();
        let is_updatable =
            |column: &usize, keys| !fixed.contains(column) && count_keys_with(column) == keys;
        let plain = (0..self.columns.len()).filter(|column| is_updatable(column, 0));
        self.plain_updates = plain.map(|column| vec![column]).collect();
        let independent =
            keys.iter().filter(|key| key.iter().all(|column| is_updatable(column, 1)));
        self.key_updates = independent.cloned().collect();
    }

    /// The present rows, each marked if another refers to it.
    pub(super) fn read_entries(
        &self,
        source: &mut Client,
        relations: &[&Relation],
    ) -> Result<Vec<Entry>> {
        let incoming =
            relations.iter().filter(|relation| identifier(&relation.parent) == self.name);
        let mut conditions = vec![String::from("false")];
        conditions.extend(incoming.map(|Relation { table, columns, parent_columns, .. }| {
            let (own, theirs) = (identifiers(parent_columns), identifiers(columns));
            format!("({own}) IN (SELECT {theirs} FROM {})", identifier(table))
        }));
        let is_referenced = conditions.join(" OR ");
        let query =
            format!("SELECT {}, ({is_referenced}) IS TRUE FROM {} t", self.as_text(), self.name);
        let entry = |row: &Row| {
            let is_referenced = row.try_get(self.columns.len())?;
            Ok(Entry { image: self.image(row)?, is_deleted: false, is_referenced })
        };
        source.query(&query, &[])?.iter().map(entry).collect()
    }

    /// A query for the images of all rows.
    pub(super) fn select_all(&self) -> String {
        format!("SELECT {} FROM {} t", self.as_text(), self.name)
    }

    /// The select list that `image` reads.
    fn as_text(&self) -> String {
        let casts = self.columns.iter().map(|column| format!("t.{}::text", identifier(column)));
        casts.collect::<Vec<_>>().join(", ")
    }

    pub(super) fn image(&self, row: &Row) -> Result<Image> {
        (0..self.columns.len()).map(|column| Ok(row.try_get(column)?)).collect()
    }

    /// The condition that a row has exactly these values. Its primary key lets an index find it.
    fn matches(&self, image: &Image) -> String {
        let conditions =
            self.columns.iter().zip(image).enumerate().map(|(position, (name, cell))| {
                let test = if self.primary_key.contains(&position) {
                    " ="
                } else {
                    "::text IS NOT DISTINCT FROM"
                };
                format!("t.{}{test} {}", identifier(name), literal(cell))
            });
        conditions.collect::<Vec<_>>().join(" AND ")
    }

    pub(super) fn update(&self, old: &Image, new: &Image) -> String {
        let changed = (0..old.len()).filter(|column| old[*column] != new[*column]);
        let assignments = changed.map(|column| {
            format!("{} = {}", identifier(&self.columns[column]), literal(&new[column]))
        });
        let assignments = assignments.collect::<Vec<_>>().join(", ");
        let (name, condition, returned) = (&self.name, self.matches(old), self.as_text());
        format!("UPDATE {name} t SET {assignments} WHERE {condition} RETURNING {returned}")
    }

    pub(super) fn delete(&self, image: &Image) -> String {
        let (name, condition, returned) = (&self.name, self.matches(image), self.as_text());
        format!("DELETE FROM {name} t WHERE {condition} RETURNING {returned}")
    }

    /// Names a kind of write in a message, as in `INSERT on "orders"`.
    pub(super) fn describe(&self, operation: Operation) -> String {
        format!("{operation} on {}", single_line(&self.name))
    }

    /// An INSERT that brings a deleted row back. With `supplies_key`, it takes a backfilled key
    /// from the parent row. Otherwise it leaves that key to the trigger, which only the source has.
    pub(super) fn insert(&self, image: &Image, supplies_key: bool, side: Side) -> String {
        let mut names = self.columns.clone();
        let mut values: Vec<_> = image.iter().map(literal).collect();
        if let Some(serial) = self.serial {
            values[serial] = "DEFAULT".into();
        }
        if supplies_key && let Some(key) = &self.backfill {
            names.extend_from_slice(&key.columns);
            let inherit = |column: &String| self.inherit(key, column, image, side);
            values.extend(key.parent_key.iter().map(inherit));
        }
        let (names, values) = (identifiers(names), values.join(", "));
        format!(
            "INSERT INTO {} AS t ({names}) VALUES ({values}) RETURNING {}",
            self.name,
            self.as_text()
        )
    }

    /// A subquery for a column of the row's parent. On the source, another writer may be changing
    /// that column, and an outdated key would hold the switch back, so the parent is locked there.
    fn inherit(&self, key: &InheritedKey, column: &str, image: &Image, side: Side) -> String {
        let Relation { parent, columns, parent_columns, .. } = &key.relation;
        let value =
            |name: &String| literal(&self.position(name).and_then(|column| image[column].clone()));
        let values = columns.iter().map(value).collect::<Vec<_>>().join(", ");
        let (column, parent, referenced) =
            (identifier(column), identifier(parent), identifiers(parent_columns));
        let lock = if side == Side::Source { " FOR SHARE" } else { "" };
        format!("(SELECT {column} FROM {parent} WHERE ({referenced}) = ({values}) LIMIT 1{lock})")
    }
}

fn literal(cell: &Cell) -> String {
    cell.as_deref().map_or_else(|| "NULL".into(), postgres_literal)
}
