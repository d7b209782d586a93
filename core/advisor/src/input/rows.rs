//! Counts and samples the user's rows, and assigns them to tables.
//!
//! Rows arrive from dumps and CSV files, possibly before the schema, so they are first collected by
//! `RowSource`. Once the tables are known, `TableRows` puts the cells in column order, combines the
//! files and computes the column statistics.
//!
//! A dump names the table of its rows, but a CSV file does not. `match_header` assigns it to the
//! table that has all columns of its header, and lets the file's name break a tie. For example,
//! `users.csv` with the header `id,name` goes to `users` even if `teams` has those columns too. If
//! there is no schema at all, `infer_table` makes up a table for the file.

use super::sampler::Sampler;
use super::statistics::column_stats;
use super::type_inference::{InferredType, infer_type};
use super::{Result, in_file};
use crate::model::{Cell, Column, Kind, Table};
use alloc::collections::BTreeMap;
use alloc::collections::BTreeSet;
use alloc::format;
use alloc::string::String;
use alloc::vec;
use alloc::vec::Vec;
use core::cmp::Reverse;
use core::hash::Hash;
use shardlab_base::hash::StableHasher;

/// The limit on the sampled rows of one table.
const MAX_SAMPLED_ROWS: usize = 10_000;
/// The memory budget for the sample of one table.
const MAX_TABLE_BYTES: usize = 4 << 20;
/// The memory budget for all samples of one file.
const MAX_FILE_BYTES: usize = 128 << 20;
/// The estimated memory of a cell besides its text. It is fixed instead of measured, so that all
/// platforms draw the same sample.
const CELL_OVERHEAD_BYTES: usize = 24;

/// The table and columns that a file names for its rows, not yet resolved against the schema.
#[derive(Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct RowSource {
    pub(super) schema: Option<String>,
    /// `None` for a CSV file.
    pub(super) table: Option<String>,
    /// Empty if the rows have all columns in order.
    pub(super) columns: Vec<String>,
}

/// The exact number of rows from one source, and a uniform sample of them.
pub(super) struct RowSet {
    pub(super) count: u64,
    sample: Sampler<Vec<Cell>>,
    /// The positions at which some sampled row has NULL in place of a value that is not known, such
    /// as that of an expression or a default.
    pub(super) unknown_positions: BTreeSet<usize>,
    /// For a CSV file, the positions at which any row has NULL, whether it is sampled or not.
    pub(super) null_positions: BTreeSet<usize>,
}

impl Default for RowSet {
    fn default() -> Self {
        Self {
            count: 0,
            sample: Sampler::new(MAX_SAMPLED_ROWS, MAX_TABLE_BYTES),
            unknown_positions: BTreeSet::new(),
            null_positions: BTreeSet::new(),
        }
    }
}

/// All rows of one file, by source. The samples share one memory budget.
#[derive(Default)]
pub(super) struct RowSets {
    pub(super) by_source: BTreeMap<RowSource, RowSet>,
}

impl RowSets {
    pub(super) fn is_empty(&self) -> bool {
        self.by_source.is_empty()
    }

    /// Counts a row. `row` is called only if the hash of the unparsed `text` puts it in the sample.
    pub(super) fn add(
        &mut self,
        source: &RowSource,
        text: &(impl Hash + ?Sized),
        row: impl FnOnce() -> Vec<Cell>,
    ) {
        let Some(set) = self.by_source.get_mut(source) else {
            self.open(source);
            return self.add(source, text, row);
        };
        set.count += 1;
        if let Some(priority) = set.sample.draw(StableHasher::of(text)) {
            let row = row();
            let cell_bytes =
                |cell: &Cell| CELL_OVERHEAD_BYTES + cell.as_ref().map_or(0, String::len);
            let bytes = row.iter().map(cell_bytes).sum();
            set.sample.insert(priority, bytes, row);
        }
    }

    /// Adds a source, and divides the file's memory budget anew.
    ///
    /// The number of sources is rounded up to a power of two, so that the existing samples shrink
    /// only when that number doubles, and not for every new table of a large dump. For example, up
    /// to 32 sources get 4 MB each, and the 33rd lowers the limit of all to 2 MB.
    fn open(&mut self, source: &RowSource) {
        let existing_sources = self.by_source.len();
        let parts = (existing_sources + 1).next_power_of_two();
        let budget = MAX_TABLE_BYTES.min(MAX_FILE_BYTES / parts);
        let have_parts_doubled = existing_sources.is_power_of_two();
        if have_parts_doubled {
            for set in self.by_source.values_mut() {
                set.sample.shrink_to(budget);
            }
        }
        self.by_source.entry(source.clone()).or_default().sample.shrink_to(budget);
    }
}

/// Folds a file name or header as an unquoted identifier.
fn identifier(text: &str) -> String {
    text.to_lowercase().replace(|symbol: char| !symbol.is_alphanumeric(), "_")
}

/// Finds a column by its exact name, or else by a header's spelling, such as `Shop ID`.
fn column_position(table: &Table, name: &str) -> Option<usize> {
    table.position(name).or_else(|| {
        let name = identifier(name);
        table.columns.iter().position(|column| column.name.eq_ignore_ascii_case(&name))
    })
}

/// How well a CSV file fits a table that has all of its columns. Greater is better.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Fit {
    /// The length of the table's name, if the file's name contains it. Thus `order_lines.csv` fits
    /// `order_lines` better than `lines`.
    name_length: Option<usize>,
    has_every_column: bool,
}

/// The position of the table that has all columns of a CSV header. The file's name decides among
/// several.
pub(super) fn match_header(tables: &[Table], file: &str, header: &[String]) -> Result<usize> {
    // The underscores make a table's name match only whole words of the file's name.
    let file = format!("_{}_", identifier(file));
    let fit = |table: &Table| {
        let is_named = file.contains(&format!("_{}_", identifier(&table.name)));
        Fit {
            name_length: is_named.then_some(table.name.len()),
            has_every_column: table.columns.len() == header.len(),
        }
    };
    let has_header =
        |table: &Table| header.iter().all(|name| column_position(table, name).is_some());
    let mut matches: Vec<usize> =
        (0..tables.len()).filter(|position| has_header(&tables[*position])).collect();
    matches.sort_by_cached_key(|position| Reverse(fit(&tables[*position])));
    match matches[..] {
        [] => {
            // The error does not quote the fields: in a file without a header, they are data.
            let is_unknown =
                |name| tables.iter().all(|table| column_position(table, name).is_none());
            let subject = match header.iter().position(|name| is_unknown(name.as_str())) {
                Some(field) => format!("a column named as field {}", field + 1),
                None => "all the columns".into(),
            };
            Err(format!("read as CSV rows, but no table has {subject} of the first line"))
        }
        [first, second, ..] if fit(&tables[first]) == fit(&tables[second]) => Err(format!(
            "the rows fit both {} and {}; name the file after its table",
            tables[first].name, tables[second].name
        )),
        [best, ..] => check_distinct_columns(&tables[best], header).map(|()| best),
    }
}

/// Fails if two fields of a header, such as `Shop ID` and `shop-id`, would fill the same column.
fn check_distinct_columns(table: &Table, header: &[String]) -> Result<()> {
    let mut fields = BTreeMap::new();
    for (name, field) in header.iter().zip(1_usize..) {
        if let Some(earlier) = fields.insert(column_position(table, name), field) {
            return Err(format!("fields {earlier} and {field} name the same column; rename one"));
        }
    }
    Ok(())
}

/// The name of the table that a file's name suggests, such as `users` for `users.2.csv`.
pub(super) fn table_of_file(file: &str) -> String {
    identifier(file.split('.').find(|part| part.contains(char::is_alphabetic)).unwrap_or("data"))
}

/// A CSV file of rows.
pub(super) struct CsvFile<'a> {
    pub(super) name: &'a str,
    pub(super) header: &'a [String],
    pub(super) rows: &'a RowSet,
}

/// Defines a table for CSV files that come without a schema. The first file names the columns,
/// whose types must hold the values of all files.
pub(super) fn infer_table(name: String, files: &[CsvFile<'_>]) -> Result<Table> {
    let header = files.iter().take(1).flat_map(|file| file.header);
    let columns = header.map(|field| infer_column(identifier(field), files)).collect();
    let table = Table { name, columns, ..Table::default() };
    for file in files {
        if file.header.iter().any(|field| column_position(&table, field).is_none()) {
            let problem = format!(
                "another file gives table {} different columns; start each file's name with that \
                of its table",
                table.name
            );
            return in_file(file.name, Err(problem));
        }
    }
    Ok(table)
}

fn infer_column(name: String, files: &[CsvFile<'_>]) -> Column {
    let mut values: Vec<&str> = Vec::new();
    let mut not_null = true;
    for file in files {
        let Some(position) = file.header.iter().position(|field| identifier(field) == name) else {
            not_null = false;
            continue;
        };
        values.extend(file.rows.sample.items().filter_map(|row| row[position].as_deref()));
        not_null &= !file.rows.null_positions.contains(&position);
    }
    let InferredType { sql_type, kind } = infer_type(&values);
    Column { name, sql_type: sql_type.into(), kind, not_null, ..Column::default() }
}

/// The rows of one table from all files, in the order of its columns.
#[derive(Default)]
pub(super) struct TableRows {
    rows: RowSet,
    /// The positions of the columns for which some file has values. The others get no statistics.
    given_columns: BTreeSet<usize>,
}

impl TableRows {
    /// Adds rows whose cells belong to the columns of `source`.
    pub(super) fn append(&mut self, table: &Table, source: &RowSource, rows: RowSet) {
        let is_csv_file = source.table.is_none();
        // For each cell of a row, the position of its column, or `None` if the table lacks it.
        let positions: Vec<Option<usize>> = match &source.columns[..] {
            [] => (0..table.columns.len()).map(Some).collect(),
            names => names.iter().map(|name| column_position(table, name)).collect(),
        };
        self.given_columns.extend(positions.iter().flatten());
        self.rows.count += rows.count;
        // Without a list of columns, an INSERT may leave out the last ones.
        let width = rows.sample.items().map(Vec::len).min().unwrap_or(positions.len());
        for (position, column) in table.columns.iter().enumerate() {
            let cell = positions.iter().take(width).position(|given| *given == Some(position));
            let is_unknown = match cell {
                Some(cell) => rows.unknown_positions.contains(&cell),
                None => column.default.is_some() || column.generated.is_some(),
            };
            if is_unknown {
                self.rows.unknown_positions.insert(position);
            }
        }
        self.rows.sample.append(rows.sample, |cells| {
            let mut row = vec![None; table.columns.len()];
            for (cell, position) in cells.into_iter().zip(&positions) {
                let Some(position) = *position else { continue };
                let column = &table.columns[position];
                // An empty CSV field is either NULL or an empty string. In a text column that is
                // NOT NULL, it must be the string. A dump yields NULL there only for an expression.
                let is_empty_string = is_csv_file && column.not_null && column.kind == Kind::Text;
                row[position] = cell.or_else(|| is_empty_string.then(String::new));
            }
            row
        });
    }

    /// Writes the row count, the column statistics and the sample into `table`.
    pub(super) fn store(self, table: &mut Table) {
        let rows = table.rows.unwrap_or(0).max(self.rows.count);
        let sample = self.rows.sample.into_items();
        let mut is_loadable = true;
        for (position, column) in table.columns.iter_mut().enumerate() {
            let values: Vec<_> = sample.iter().map(|row| row[position].as_deref()).collect();
            // NULL in a NOT NULL column also shows that the real value is not known.
            let has_unknown_values = self.rows.unknown_positions.contains(&position)
                || (column.not_null && values.contains(&None));
            if has_unknown_values {
                // Unless the database computes the column, loading the rows would store false
                // NULLs. The sample then serves only for the statistics of the other columns.
                is_loadable &= column.generated.is_some();
            } else if self.given_columns.contains(&position) {
                column.stats = column_stats(&values, column.kind, rows);
            }
        }
        if is_loadable {
            table.sample = sample;
        }
        table.rows = Some(rows);
    }
}
