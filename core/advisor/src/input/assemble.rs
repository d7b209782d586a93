//! Combines the contents of all files into one `Input`.
//!
//! Files may be given in any order, but their contents depend on each other. The schema is built
//! first, because everything else refers to its tables. Sizes and rows follow, and then the
//! statistics, whose relative counts of distinct values need the row counts. The workloads are
//! merged last. A file that names no table of the schema is refused, since it probably describes
//! another database.

use super::formats::Contents;
use super::rows::{TableRows, infer_table, match_header};
use super::scanner::scan;
use super::schema::Catalog;
use super::{Result, count, in_file, merge, residue};
use crate::model::{Input, Schema, Table};
use alloc::collections::BTreeMap;
use alloc::collections::BTreeSet;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::mem::take;
use shardlab_sql_import::reader::QualifiedName;

/// Scales the relative `n_distinct` of a table of unknown size. ANALYZE samples this many rows.
const ASSUMED_ROWS: u64 = 30_000;
const IDLE_LOG: &str =
    "the log has no queries on the application's tables; is statement logging on?";
const OTHER_DATABASE: &str =
    "it names no table of the schema; are the files from the same database?";

/// The schema, while sizes, rows and statistics are being attached to its tables.
struct Assembler {
    catalog: Catalog,
    schema: Schema,
    positions: BTreeMap<String, usize>,
    rows: BTreeMap<usize, TableRows>,
}

pub(super) fn assemble(mut files: Vec<Contents>) -> Result<Input> {
    let catalog = read_definitions(&mut files);
    let templates: Vec<_> =
        files.iter().flat_map(|it| &it.recorder.recording.templates).cloned().collect();
    // One of several rotated logs may well be idle.
    if templates.is_empty()
        && let Some(log) = files.iter().find(|it| it.recorder.recording.is_traced)
    {
        return in_file(&log.source.name, Err(IDLE_LOG.into()));
    }
    let mut schema = catalog.schema(&templates);
    if schema.tables.is_empty() {
        schema.tables = tables_from_rows(&files)?;
    }
    let positions = schema.tables.iter().map(|it| it.name.clone()).zip(0..).collect();
    let mut assembler = Assembler { catalog, schema, positions, rows: BTreeMap::new() };
    for_each(&mut files, |it| check_workload(&assembler.schema, it))?;
    for_each(&mut files, |it| assembler.add_sizes(it))?;
    for_each(&mut files, |it| assembler.add_rows(it))?;
    for (table, rows) in take(&mut assembler.rows) {
        rows.store(&mut assembler.schema.tables[table]);
    }
    for_each(&mut files, |it| assembler.add_stats(it))?;
    let mut workload = merge::merge(&mut files);
    residue::remove(&assembler.schema, &mut workload);
    Ok(Input {
        schema: assembler.schema,
        workload,
        sources: files.into_iter().map(|it| it.source).collect(),
    })
}

/// Applies `step` to every file, and names the file in any error.
fn for_each(
    files: &mut [Contents],
    mut step: impl FnMut(&mut Contents) -> Result<()>,
) -> Result<()> {
    files.iter_mut().try_for_each(|file| {
        let result = step(file);
        in_file(&file.source.name, result)
    })
}

/// Reads the DDL of all files. DDL found in logs is used only if there is no other.
fn read_definitions(files: &mut [Contents]) -> Catalog {
    let mut catalog = Catalog::default();
    let mut scripts: Vec<_> = files.iter_mut().filter(|it| !it.ddl.is_empty()).collect();
    // Migrations keep their order, but indexes and constraints cannot come before all tables.
    let first = scripts.iter().position(|it| {
        scan(&it.ddl)
            .zip(scan(&it.ddl).skip(1))
            .any(|(a, b)| a.is("create") && b.is_any(&["table", "type", "domain"]))
    });
    scripts.rotate_left(first.unwrap_or(0));
    for file in scripts {
        catalog.read(&take(&mut file.ddl), file);
    }
    if catalog.is_empty() {
        for file in files.iter_mut().filter(|it| !it.recorder.logged_ddl.is_empty()) {
            catalog.read(&take(&mut file.recorder.logged_ddl), file);
            file.warn("No schema was given, so only the tables that this log creates are known.");
        }
    }
    catalog
}

/// Infers tables from CSV rows, for an input that has no schema.
fn tables_from_rows(files: &[Contents]) -> Result<Vec<Table>> {
    let mut tables = BTreeMap::new();
    for file in files {
        for (source, rows) in file.rows.0.iter().filter(|it| it.0.table.is_none()) {
            let table = infer_table(&file.source.name, &source.columns, rows);
            tables.entry(table.name.clone()).or_insert(table);
        }
    }
    if tables.is_empty() {
        let describe = |it: &Contents| {
            format!(
                "{} ({})",
                it.source.name,
                format!("{}, {}", it.source.format, it.source.summary).trim_end_matches(", ")
            )
        };
        let files: Vec<_> = files.iter().map(describe).collect();
        let place = if files.is_empty() { "the input".into() } else { files.join(", ") };
        return Err(format!(
            "no CREATE TABLE in {place}; add the schema from `pg_dump --schema-only` or `mysqldump --no-data`"
        ));
    }
    Ok(tables.into_values().collect())
}

/// Fails if a file has statements, but none of them mentions a table or a view of the schema.
fn check_workload(schema: &Schema, file: &Contents) -> Result<()> {
    let templates = &file.recorder.recording.templates;
    if templates.is_empty() {
        return Ok(());
    }
    let views = schema.views.iter().filter_map(|it| scan(it).nth(2)?.name());
    let known: BTreeSet<_> = schema
        .tables
        .iter()
        .map(|it| it.name.clone())
        .chain(views)
        .map(|it| it.to_lowercase())
        .collect();
    let mut names = templates.iter().flat_map(|it| scan(&it.sql)).filter_map(|it| it.name());
    if names.any(|it| known.contains(&it.to_lowercase())) {
        Ok(())
    } else {
        Err(OTHER_DATABASE.into())
    }
}

/// Summarizes the items that belong to a known table, and fails if none does.
fn report_matches(file: &mut Contents, matched: u64, total: u64, noun: &str) -> Result<()> {
    match matched {
        _ if total == 0 => {}
        0 if file.source.summary.is_empty() => return Err(OTHER_DATABASE.into()),
        _ => file.summarize(&count(matched, noun)),
    }
    if matched < total {
        file.warn(&format!(
            "Ignored {} that the schema does not describe.",
            count(total - matched, noun)
        ));
    }
    Ok(())
}

fn add(total: &mut Option<u64>, part: Option<u64>) {
    *total = total.iter().copied().chain(part).reduce(u64::saturating_add);
}

impl Assembler {
    /// The position of a table, and whether `path` names only a partition of it.
    fn find(&self, path: &QualifiedName) -> Option<(usize, bool)> {
        let find = |path: &QualifiedName| {
            let (name, is_partition) = self.catalog.resolve(path);
            Some((*self.positions.get(name)?, is_partition))
        };
        // A report may spell the name as SQL does.
        find(path).or_else(|| find(&super::statement::table_name(&mut scan(&path.name))?))
    }

    fn add_sizes(&mut self, file: &mut Contents) -> Result<()> {
        let (mut totals, mut matched) = (BTreeMap::new(), 0);
        for size in &file.sizes {
            let Some(key) = self.find(&size.table) else { continue };
            let (rows, bytes) = totals.entry(key).or_insert((None, None));
            add(rows, size.rows);
            add(bytes, size.bytes);
            matched += 1;
        }
        // The size of a parent may or may not include its partitions.
        for ((position, _), (rows, bytes)) in totals {
            let table = &mut self.schema.tables[position];
            (table.rows, table.bytes) = (table.rows.max(rows), table.bytes.max(bytes));
        }
        report_matches(file, matched, file.sizes.len() as u64, "table")
    }

    fn add_rows(&mut self, file: &mut Contents) -> Result<()> {
        let (mut matched, mut total) = (0, 0);
        for (source, rows) in take(&mut file.rows.0) {
            total += rows.count;
            let position = match source.table {
                Some(name) => {
                    self.find(&QualifiedName { schema: source.schema, name }).map(|it| it.0)
                }
                None => Some(self.match_csv(file, &source.columns)?),
            };
            let Some(position) = position else { continue };
            matched += rows.count;
            self.rows.entry(position).or_default().append(
                &self.schema.tables[position],
                &source.columns,
                rows,
            );
        }
        report_matches(file, matched, total, "row")
    }

    fn match_csv(&self, file: &mut Contents, header: &[String]) -> Result<usize> {
        let position = match_header(&self.schema.tables, &file.source.name, header)?;
        let table = &self.schema.tables[position];
        file.summarize(&format!("table {}", table.name));
        if table.rows.is_none() {
            file.warn("The rows are taken to be the whole table. If they are a sample, add the table sizes.");
        }
        Ok(position)
    }

    fn add_stats(&mut self, file: &mut Contents) -> Result<()> {
        let (all, mut matched) = (take(&mut file.stats), 0);
        for group in all.chunk_by(|a, b| a.0 == b.0) {
            let Some((position, is_partition)) = self.find(&group[0].0) else { continue };
            let table = &mut self.schema.tables[position];
            for (_, name, stats) in group {
                let Some(column) = table.position(name) else { continue };
                matched += 1;
                if is_partition {
                    file.warn("Statistics of single partitions are not used. ANALYZE the parent table to get its own.");
                    continue;
                }
                let stats = table.columns[column].stats.insert(stats.clone());
                // In `pg_stats`, a negative count is a share of the rows: -1 means all distinct.
                if stats.distinct < 0.0 {
                    let rows = table.rows.filter(|it| *it > 0).unwrap_or_else(|| {
                        file.warn(&format!("Distinct counts assume {ASSUMED_ROWS} rows in tables of unknown size. Add the table sizes."));
                        ASSUMED_ROWS
                    });
                    stats.distinct = libm::round(-stats.distinct * rows as f64).max(1.0);
                }
            }
        }
        report_matches(file, matched, all.len() as u64, "column")
    }
}
