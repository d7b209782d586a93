//! Combines the contents of all files into one `Input`.
//!
//! Files other than migrations may be given in any order, but their contents depend on each other.
//! The schema is built first, because everything else refers to its tables. Sizes and rows follow,
//! and then the statistics, whose relative counts of distinct values need the row counts. The
//! workloads are merged last. A file that names no table of the schema is refused, since it
//! probably describes another database.

use super::formats::{Contents, ReportedStats};
use super::rows::{CsvFile, TableRows, infer_table, match_header, table_of_file};
use super::scanner::scan;
use super::schema::Catalog;
use super::statement::{created_name, table_name};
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
    /// The position of each table in `schema`, by name.
    positions: BTreeMap<String, usize>,
    /// The rows found so far, by the position of their table.
    rows: BTreeMap<usize, TableRows>,
}

/// The table to which a name in a file refers.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct TableMatch {
    /// Index into `Schema::tables`.
    position: usize,
    /// Whether the name refers to a partition of the table instead of the whole.
    is_partition: bool,
}

/// A sum of reported sizes. A field is `None` if no report gave it.
#[derive(Default)]
struct TotalSize {
    rows: Option<u64>,
    bytes: Option<u64>,
}

pub(super) fn assemble(mut files: Vec<Contents>) -> Result<Input> {
    let catalog = read_definitions(&mut files);
    let has_queries = files.iter().any(|file| !file.recorder.recording.templates.is_empty());
    // One of several rotated logs may well be idle, so this fails only if no file has a query.
    if !has_queries && let Some(log) = files.iter().find(|file| file.recorder.recording.is_traced) {
        return in_file(&log.source.name, Err(IDLE_LOG.into()));
    }
    let mut schema = catalog.schema();
    if schema.tables.is_empty() {
        schema.tables = tables_from_rows(&files)?;
    }

    let positions = schema.tables.iter().map(|table| table.name.clone()).zip(0..).collect();
    let mut assembler = Assembler { catalog, schema, positions, rows: BTreeMap::new() };
    for_each_file(&mut files, |file| check_workload(&assembler.schema, file))?;
    for_each_file(&mut files, |file| assembler.add_sizes(file))?;
    for_each_file(&mut files, |file| assembler.add_rows(file))?;
    for (position, rows) in take(&mut assembler.rows) {
        rows.store(&mut assembler.schema.tables[position]);
    }
    // Reported statistics come last, and so replace those that were computed from the rows.
    for_each_file(&mut files, |file| assembler.add_stats(file))?;

    let mut workload = merge::merge(&mut files);
    residue::remove(&assembler.schema, &mut workload);
    let sources = files.into_iter().map(|file| file.source).collect();
    Ok(Input { schema: assembler.schema, workload, sources })
}

/// Applies `step` to every file, and names the file in any error.
fn for_each_file(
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
    // The literals of a definition reach the exports, which those of a log must not.
    if files.iter().any(|file| !file.is_query_log && creates_table(&file.ddl)) {
        for log in files.iter_mut().filter(|file| file.is_query_log && !file.ddl.is_empty()) {
            log.ddl.clear();
            log.warn(
                "The file is read as a query log, so its CREATE, ALTER and DROP statements are \
                ignored. If they belong to the schema, move them to a file without queries.",
            );
        }
    }
    let mut catalog = Catalog::default();
    for file in files.iter_mut().filter(|file| !file.is_query_log) {
        for change in take(&mut file.unexported) {
            change.apply(&mut catalog.unexported);
        }
    }
    let mut scripts: Vec<_> = files.iter_mut().filter(|file| !file.ddl.is_empty()).collect();
    // Migrations must keep their order, but a file that only adds indexes or constraints cannot be
    // read before the tables exist. Such files before the first table therefore move to the end.
    let first_with_tables = scripts.iter().position(|file| creates_table(&file.ddl));
    let is_about_types =
        |ddl: &str| has_command(ddl, &["create", "alter", "drop"], &["type", "domain"]);
    let postponed: Vec<_> = scripts
        .extract_if(..first_with_tables.unwrap_or(0), |file| !is_about_types(&file.ddl))
        .collect();
    scripts.extend(postponed);
    for file in &mut scripts {
        catalog.read(&take(&mut file.ddl), file);
    }
    if let Some(last) = scripts.pop() {
        catalog.warn_of_omissions(last);
    }
    if catalog.is_empty() {
        for file in files.iter_mut().filter(|file| !file.recorder.logged_ddl.is_empty()) {
            catalog.read(&take(&mut file.recorder.logged_ddl), file);
            file.warn("No schema was given, so only the tables that this log creates are known.");
        }
    }
    catalog
}

fn creates_table(ddl: &str) -> bool {
    has_command(ddl, &["create", "unlogged"], &["table"])
}

/// Whether `ddl` has one of the `keywords` directly before one of these `kinds` of object.
fn has_command(ddl: &str, keywords: &[&str], kinds: &[&str]) -> bool {
    let mut adjacent_tokens = scan(ddl).zip(scan(ddl).skip(1));
    adjacent_tokens.any(|(first, kind)| first.is_any(keywords) && kind.is_any(kinds))
}

/// Infers tables from CSV rows, for an input that has no schema.
fn tables_from_rows(files: &[Contents]) -> Result<Vec<Table>> {
    let mut tables: BTreeMap<String, Vec<CsvFile<'_>>> = BTreeMap::new();
    for file in files {
        let csv_rows = file.rows.by_source.iter().filter(|(source, _)| source.table.is_none());
        for (source, rows) in csv_rows {
            let csv = CsvFile { name: &file.source.name, header: &source.columns, rows };
            tables.entry(table_of_file(csv.name)).or_default().push(csv);
        }
    }
    if tables.is_empty() {
        return Err(missing_schema_error(files));
    }
    tables.into_iter().map(|(name, parts)| infer_table(name, &parts)).collect()
}

/// Lists what each file was taken for, in case the user meant one of them to be the schema.
fn missing_schema_error(files: &[Contents]) -> String {
    let describe = |file: &Contents| {
        let details = format!("{}, {}", file.source.format, file.source.summary);
        format!("{} ({})", file.source.name, details.trim_end_matches(", "))
    };
    let files: Vec<_> = files.iter().map(describe).collect();
    let place = if files.is_empty() { "the input".into() } else { files.join(", ") };
    format!(
        "no CREATE TABLE in {place}; add the schema from `pg_dump --schema-only` or \
        `mysqldump --no-data`"
    )
}

/// Fails if a file has statements, but none of them mentions a table or a view of the schema.
fn check_workload(schema: &Schema, file: &Contents) -> Result<()> {
    let templates = &file.recorder.recording.templates;
    if templates.is_empty() {
        return Ok(());
    }
    let tables = schema.tables.iter().map(|table| table.name.clone());
    let views = schema.views.iter().filter_map(|sql| created_name(sql));
    let known: BTreeSet<_> = tables.chain(views).map(|name| name.to_lowercase()).collect();
    let tokens = templates.iter().flat_map(|template| scan(&template.sql));
    let mut mentioned = tokens.filter_map(|token| token.name());
    if mentioned.any(|name| known.contains(&name.to_lowercase())) {
        Ok(())
    } else {
        Err(OTHER_DATABASE.into())
    }
}

/// Notes in a file's summary that `matched` of its `total` items belong to known tables, and warns
/// of the others. Fails if none matched and the file has contributed nothing else.
fn report_matches(file: &mut Contents, matched: u64, total: u64, noun: &str) -> Result<()> {
    if total == 0 {
        return Ok(());
    }
    // Each contribution adds a phrase to the summary.
    let has_contributed = !file.source.summary.is_empty();
    if matched == 0 && !has_contributed {
        return Err(OTHER_DATABASE.into());
    }
    file.summarize(&count(matched, noun));
    if matched < total {
        let ignored = count(total - matched, noun);
        file.warn(&format!("Ignored {ignored} that the schema does not describe."));
    }
    Ok(())
}

fn add_if_known(total: &mut Option<u64>, part: Option<u64>) {
    if let Some(part) = part {
        *total = Some(total.unwrap_or(0).saturating_add(part));
    }
}

impl Assembler {
    fn find_table(&self, path: &QualifiedName) -> Option<TableMatch> {
        let look_up = |path: &QualifiedName| {
            if self.catalog.is_in_other_schema(path) {
                return None;
            }
            let root = self.catalog.root_table(path);
            let position = *self.positions.get(root.name)?;
            Some(TableMatch { position, is_partition: root.is_via_partition })
        };
        // A report may spell the name as SQL does, for example as `public."Orders"`.
        look_up(path).or_else(|| {
            let QualifiedName { schema, name } = table_name(&mut scan(&path.name))?;
            look_up(&QualifiedName { schema: schema.or_else(|| path.schema.clone()), name })
        })
    }

    /// Whether `paths` name one table in several schemas. That can happen if its definition names
    /// no schema, as in MySQL's dumps.
    fn has_namesakes<'a>(&self, paths: impl Iterator<Item = &'a QualifiedName>) -> bool {
        let mut schemas = BTreeMap::new();
        for path in paths {
            if let Some(TableMatch { position, is_partition: false }) = self.find_table(path)
                && **schemas.entry(position).or_insert(&path.schema) != path.schema
            {
                return true;
            }
        }
        false
    }

    fn add_sizes(&mut self, file: &mut Contents) -> Result<()> {
        if self.has_namesakes(file.sizes.iter().map(|size| &size.table)) {
            file.warn("A table is listed in several schemas, and its sizes are added up.");
        }
        let mut totals: BTreeMap<TableMatch, TotalSize> = BTreeMap::new();
        let mut matched = 0;
        for size in &file.sizes {
            let Some(found) = self.find_table(&size.table) else { continue };
            let total = totals.entry(found).or_default();
            add_if_known(&mut total.rows, size.rows);
            add_if_known(&mut total.bytes, size.bytes);
            matched += 1;
        }
        // A partitioned table has two totals: its own, and the sum of its partitions. Its own may
        // or may not include the partitions, so the larger one is taken.
        for (found, total) in totals {
            let table = &mut self.schema.tables[found.position];
            table.rows = table.rows.max(total.rows);
            table.bytes = table.bytes.max(total.bytes);
        }
        report_matches(file, matched, file.sizes.len() as u64, "table")
    }

    fn add_rows(&mut self, file: &mut Contents) -> Result<()> {
        let (mut matched, mut total) = (0, 0);
        for (source, rows) in take(&mut file.rows.by_source) {
            total += rows.count;
            let position = match source.table.clone() {
                Some(name) => {
                    let path = QualifiedName { schema: source.schema.clone(), name };
                    self.find_table(&path).map(|found| found.position)
                }
                None => Some(self.match_csv(file, &source.columns)?),
            };
            let Some(position) = position else { continue };
            matched += rows.count;
            let table = &self.schema.tables[position];
            self.rows.entry(position).or_default().append(table, &source, rows);
        }
        report_matches(file, matched, total, "row")
    }

    /// The position of the table to which the rows of a CSV file belong.
    fn match_csv(&self, file: &mut Contents, header: &[String]) -> Result<usize> {
        let position = match_header(&self.schema.tables, &file.source.name, header)?;
        let table = &self.schema.tables[position];
        file.summarize(&format!("table {}", table.name));
        let named = table_of_file(&file.source.name);
        if named != table.name && self.positions.contains_key(&named) {
            file.warn(&format!(
                "The file is named after table {named}, but is read as rows of {}.",
                table.name
            ));
        }
        if table.rows.is_none() {
            file.warn(
                "The rows are taken to be the whole table. If they are a sample, add the table \
                sizes.",
            );
        }
        Ok(position)
    }

    fn add_stats(&mut self, file: &mut Contents) -> Result<()> {
        let reported = take(&mut file.stats);
        if self.has_namesakes(reported.iter().map(|column| &column.table)) {
            file.warn("A table is listed in several schemas, and its last statistics are used.");
        }
        let mut matched = 0;
        for columns in reported.chunk_by(|left, right| left.table == right.table) {
            let Some(found) = self.find_table(&columns[0].table) else { continue };
            let table = &mut self.schema.tables[found.position];
            for ReportedStats { column, stats, .. } in columns {
                let Some(position) = table.position(column) else { continue };
                matched += 1;
                if found.is_partition {
                    file.warn(
                        "Statistics of single partitions are not used. ANALYZE the parent table to \
                        get its own.",
                    );
                    continue;
                }
                let mut stats = stats.clone();
                stats.distinct = absolute_distinct(stats.distinct, table.rows, file);
                table.columns[position].stats = Some(stats);
            }
        }
        report_matches(file, matched, reported.len() as u64, "column")
    }
}

/// Converts `n_distinct` to a count. In `pg_stats`, a negative value is a share of the rows: -1
/// means that all values are distinct, and -0.5 that each occurs twice on average.
fn absolute_distinct(n_distinct: f64, table_rows: Option<u64>, file: &mut Contents) -> f64 {
    if n_distinct >= 0.0 {
        return n_distinct;
    }
    let rows = table_rows.filter(|rows| *rows > 0).unwrap_or_else(|| {
        file.warn(&format!(
            "Distinct counts assume {ASSUMED_ROWS} rows in tables of unknown size. Add the table \
            sizes."
        ));
        ASSUMED_ROWS
    });
    libm::round(-n_distinct * rows as f64).max(1.0)
}
