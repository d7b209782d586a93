//! Regenerates the results in `docs/compatibility.md`.

use std::path::{Path, PathBuf};

use shardlab_compat::grade::{Grade, Graded, count};
use shardlab_compat::{Result, applications, regress};
use shardlab_conformance::isolation::{Backend, LoadedSpec, load_spec, run_spec};

use crate::paths;
use crate::postgres::Server;

const MARKER: &str = "<!-- Everything below is generated. -->\n";
const VALID_HEADER: &str = "Valid | Right | Refused | Failed | Dependent | Undetermined | Wrong";
const INVALID_HEADER: &str = "Invalid | Same error | Other error | Accepted";

/// The locations of the outside test data that is measured.
#[derive(Debug, clap::Args)]
pub struct Options {
    /// A directory of applications, each with `schema.sql` and `statements.csv`.
    applications: PathBuf,
    /// `src/test/regress` in PostgreSQL's source.
    regress: PathBuf,
    /// `src/test/isolation` in PostgreSQL's source, or a part of it.
    isolation: PathBuf,
}

pub fn update(options: &Options) -> Result<()> {
    let path = paths::root().join("docs/compatibility.md");
    let page = paths::read(&path)?;
    let (introduction, _) = page.split_once(MARKER).ok_or("the page has no marker")?;
    let server = Server::start()?;
    let sections = [
        application_table(&server.connection_string(), &options.applications)?,
        regression_table(&server.connection_string(), &options.regress)?,
        isolation_table(&options.isolation)?,
    ];
    Ok(paths::write(&path, [introduction, MARKER, &sections.concat()].concat())?)
}

/// The subdirectories that have statements.
#[must_use]
pub fn application_directories(directory: &Path) -> Vec<PathBuf> {
    let files = paths::files(directory).into_iter().filter(|file| file.ends_with("statements.csv"));
    files.filter_map(|file| Some(file.parent()?.into())).collect()
}

fn table(title: &str, header: &str, rows: &[String]) -> String {
    let rule = " --: |".repeat(header.matches('|').count());
    format!("\n## {title}\n\n| {header} |\n| --- |{rule}\n| {} |\n", rows.join(" |\n| "))
}

fn name(path: &Path) -> String {
    path.file_stem().unwrap_or_default().to_string_lossy().into()
}

/// Rounds down, so that 100 % means all.
fn percentage(part: u64, whole: u64) -> String {
    format!("{:.1} %", (part * 1000 / whole.max(1)) as f64 / 10.0)
}

/// The cells under `VALID_HEADER` and `INVALID_HEADER`.
fn grade_cells(results: &[Graded]) -> String {
    let groups = [&Grade::VALID[..], &Grade::INVALID];
    let columns = groups.into_iter().flat_map(|all| [all].into_iter().chain(all.chunks(1)));
    columns.map(|grades| count(results, grades).to_string()).collect::<Vec<_>>().join(" | ")
}

fn application_table(server: &str, directory: &Path) -> Result<String> {
    let mut rows = Vec::new();
    for directory in application_directories(directory) {
        let results = applications::run(server, &directory)?;
        let applications::CallCounts { executed, calls } = applications::executed_calls(&results);
        let with_rows =
            results.iter().filter(|result| result.grade == Grade::Right && result.has_rows).count();
        rows.push(format!(
            "{} | {executed} of {calls} ({}) | {} | {} | {} | {with_rows}",
            name(&directory),
            percentage(executed, calls),
            results.len(),
            grade_cells(&results),
            count(&results, &[Grade::Unchecked]),
        ));
    }
    let header = format!(
        "Application | Calls executed | Statements | {VALID_HEADER} | {INVALID_HEADER} | Unchecked \
         | Right, with rows"
    );
    Ok(table("Applications", &header, &rows))
}

fn regression_table(server: &str, directory: &Path) -> Result<String> {
    let row = |name: &str, results: &[Graded]| {
        let [right, valid] =
            [&[Grade::Right][..], &Grade::VALID].map(|grades| count(results, grades) as u64);
        format!("{name} | {} | {}", percentage(right, valid), grade_cells(results))
    };
    let (mut rows, mut all) = (Vec::new(), Vec::new());
    for (group, files) in regress::GROUPS {
        let (group_row, first_result) = (rows.len(), all.len());
        for file in files.split_whitespace() {
            let results = regress::run_file(server, directory, file)?;
            rows.push(row(file, &results));
            all.extend(results);
        }
        rows.insert(group_row, row(&format!("**{group}**"), &all[first_result..]));
    }
    rows.insert(0, row("**All**", &all));
    let header = format!("File | Right of valid | {VALID_HEADER} | {INVALID_HEADER}");
    Ok(table("PostgreSQL's regression files", &header, &rows))
}

fn isolation_table(directory: &Path) -> Result<String> {
    let mut rows = Vec::new();
    for path in paths::files(&directory.join("specs")) {
        let LoadedSpec { spec, permutations } = load_spec(&path, &name(&path))?;
        let [one, three] = [1, 3]
            .map(|shards| run_spec(&spec, &permutations, Backend { shards, replicated: false }));
        let counts = [
            permutations.len(),
            one.matched,
            three.matched,
            three.different_abort + three.extra_abort,
            three.mismatches.len(),
            three.skipped(),
        ];
        rows.push(format!(
            "{} | {}",
            name(&path),
            counts.map(|count| count.to_string()).join(" | ")
        ));
    }
    let header = "Spec | Permutations | Same on 1 shard | Same on 3 shards | Other abort | Different | Refused";
    Ok(table("PostgreSQL's isolation specs", header, &rows))
}
