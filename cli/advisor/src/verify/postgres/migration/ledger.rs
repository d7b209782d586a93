//! Records what each row must be after the acknowledged writes, and audits a database against that.
//!
//! Every row belongs to one writer, which alone changes it and its entry. The entry is therefore
//! exact, whatever the order in which the writers' transactions commit. The audit compares
//! multisets, because a table without a primary key may hold equal rows.
//!
//! For example, suppose that a writer has changed the row `(7, 'old')` to `(7, 'new')`, and that
//! the target has missed the update. The audit then finds two wrong rows: one that is missing, and
//! one that should not be there.

use super::statements::TableWrites;
use crate::Result;
use crate::verify::Experiment;
use postgres::Client;
use shardlab_advisor::model::Cell;
use std::collections::HashMap;

/// The number of concurrent writers. Each row belongs to one of them.
const WRITERS: usize = 3;

/// The values of a row's writable columns, as text.
pub(super) type Image = Vec<Cell>;

/// The expected state of one row.
pub(super) struct Entry {
    pub image: Image,
    pub is_deleted: bool,
    /// Whether another row referred to this one at the start. Such a row is never deleted.
    pub is_referenced: bool,
}

/// The expected state of all tables.
pub(super) struct Ledger {
    pub tables: Vec<TableWrites>,
    /// The entries by writer, and then by table.
    pub shares: Vec<Vec<Vec<Entry>>>,
}

impl Ledger {
    /// Starts from the rows that the source has now.
    pub(super) fn read(source: &mut Client, experiment: &Experiment<'_>) -> Result<Self> {
        let (schema, design) = (&experiment.advisor.input.schema, experiment.design);
        let declared = schema.tables.iter().flat_map(|table| &table.foreign_keys);
        let inferred = design.tables.iter().filter_map(|table| table.backfill.as_ref());
        let relations: Vec<_> = declared.chain(inferred).collect();
        let mut ledger = Self { tables: Vec::new(), shares: Vec::new() };
        ledger.shares.resize_with(WRITERS, Vec::new);
        for (table, placement) in schema.tables.iter().zip(&design.tables) {
            let mut writes = TableWrites::new(table, placement, design, &relations);
            let entries = writes.read_entries(source, &relations)?;
            writes.donors = entries.iter().map(|entry| entry.image.clone()).collect();
            ledger.add(writes, entries);
        }
        Ok(ledger)
    }

    /// Adds a table, and divides its rows among the writers.
    fn add(&mut self, writes: TableWrites, entries: Vec<Entry>) {
        let position = self.tables.len();
        for share in &mut self.shares {
            share.push(Vec::new());
        }
        for (number, entry) in entries.into_iter().enumerate() {
            // Without a primary key, an update could make two rows equal, and a later write would
            // then change both. One writer gets the whole table, so that it can detect and avoid
            // such rows.
            let writer = if writes.primary_key.is_empty() { position } else { number };
            self.shares[writer % WRITERS][position].push(entry);
        }
        self.tables.push(writes);
    }

    pub(super) fn rows(&self) -> u64 {
        self.shares.iter().flatten().map(|entries| entries.len() as u64).sum()
    }

    /// The number of rows that a database lacks, plus the number of those that it should not have.
    pub(super) fn audit(&self, client: &mut Client) -> Result<u64> {
        let mut wrong = 0;
        for (position, table) in self.tables.iter().enumerate() {
            let mut surplus: HashMap<Image, i64> = HashMap::new();
            for row in client.query(&table.select_all(), &[])? {
                *surplus.entry(table.image(&row)?).or_default() += 1;
            }
            let entries = self.shares.iter().flat_map(|share| &share[position]);
            for entry in entries.filter(|entry| !entry.is_deleted) {
                *surplus.entry(entry.image.clone()).or_default() -= 1;
            }
            wrong += surplus.values().map(|count| count.unsigned_abs()).sum::<u64>();
        }
        Ok(wrong)
    }
}
