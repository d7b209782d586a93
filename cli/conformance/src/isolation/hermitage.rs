//! Compares our model of each DBMS with Hermitage, Martin Kleppmann's isolation anomaly tests.
//!
//! The transactions lab claims to behave like PostgreSQL, MySQL and others. Hermitage records what
//! those products really did, in two forms, and both are checked:
//!
//! - Its `README.md` has a matrix with a row for each product and level, and a column for each
//!   anomaly. We run each anomaly's test on our model and compare the cell. For example,
//!   PostgreSQL's REPEATABLE READ must prevent a lost update (P4) and allow write skew (G2-item).
//! - One Markdown file per DBMS has the listings, which [`listing`] replays statement by statement.
//!
//! A difference passes only if we have recorded an explanation for it.

use std::path::Path;

use shardlab::LABS;
use shardlab::labs::transactions::Process;
use shardlab::labs::transactions::system::level::{LEVELS, PRODUCTS};
use shardlab::labs::transactions::view::hermitage::{ANOMALIES, cell, known_difference};
use shardlab::labs::transactions::view::inspect::{DatabaseView, database};
use shardlab::session::Session;
use shardlab_cli_support::fs;
use shardlab_cli_support::terminal::format_table;

use super::{IsolationError, listing};

/// Hermitage's product names and the corresponding scenario keywords.
const PRODUCT_KEYWORDS: [(&str, &str); 8] = [
    ("PostgreSQL", "postgres"),
    ("MySQL/InnoDB", "mysql"),
    ("Oracle DB", "oracle"),
    ("MS SQL Server", "sqlserver"),
    ("FDB SQL Layer", "foundationdb"),
    ("CockroachDB", "cockroachdb"),
    ("YugabyteDB", "yugabytedb"),
    ("Memgraph", "memgraph"),
];

/// Runs a scenario of the transactions lab. Returns the final state of its database, or `None` if
/// the scenario is invalid.
#[must_use]
pub fn run_scenario(text: &str) -> Option<DatabaseView> {
    let mut session = Session::open(LABS, text);
    let events_per_call = 100_000;
    while !session.compute(events_per_call) {}
    session.seek(session.end());
    if !session.diagnostics().is_empty() {
        return None;
    }
    // `Process` is the transactions lab's node type, so this finds that lab's first database.
    let mut views = session.lab_views::<Process>();
    views.find_map(database)
}

/// The README's marks (prevented or not, one per anomaly) for one DBMS and isolation level.
fn published_row(table: &str, dbms: &str, level: &str) -> Option<Vec<String>> {
    let (product, _) = PRODUCT_KEYWORDS.iter().find(|(_, keyword)| *keyword == dbms)?;
    let mut current_product = "";
    for line in table.lines().filter(|line| line.starts_with("| ")) {
        let cells: Vec<&str> = line.trim_matches('|').split('|').map(str::trim).collect();
        // Columns: the product (on its first row only), the level's quoted name, the level that it
        // actually provides, and the marks.
        let [name, level_cell, _, marks @ ..] = cells.as_slice() else { continue };
        if !name.is_empty() {
            current_product = *name;
        }
        if current_product == *product && parse_level(level_cell).as_deref() == Some(level) {
            return Some(marks.iter().copied().map(translate_mark).collect());
        }
    }
    None
}

/// The scenario keyword for a cell of the README, such as `read-committed` for `"read committed"`.
fn parse_level(level_cell: &str) -> Option<String> {
    let (_, rest) = level_cell.split_once('"')?;
    let (level_name, rest) = rest.split_once('"')?;
    // SQL Server has a locking and a snapshot variant of "read committed".
    let suffix = if rest.contains("(snapshot)") { "-snapshot" } else { "" };
    Some(level_name.trim_end_matches(" isolation").replace(' ', "-") + suffix)
}

/// `R/O` means prevented only in read-only transactions, which our matrix marks as `some`.
fn translate_mark(mark: &str) -> String {
    if mark == "R/O" { "some".to_owned() } else { mark.to_owned() }
}

/// A difference from the published results.
struct Difference {
    description: String,
    /// Why the difference is acceptable; `None` if it is unexpected.
    explanation: Option<&'static str>,
}

/// Computes and prints our matrix, and adds the cells that differ from the README's.
fn print_matrix(readme: &str, differences: &mut Vec<Difference>) -> Result<(), IsolationError> {
    let header = ["", "level"].into_iter().chain(ANOMALIES).map(str::to_owned).collect();
    let mut lines: Vec<Vec<String>> = vec![header];
    let mut compared = 0;
    for (dbms, level, doc) in LEVELS {
        let level_keyword = doc.keyword;
        let expected = published_row(readme, dbms.keyword(), level_keyword).unwrap_or_default();
        let mut line = vec![dbms.keyword().to_owned(), level_keyword.to_owned()];
        for (column, anomaly) in ANOMALIES.into_iter().enumerate() {
            let name = format!("{} {level_keyword} {anomaly}", dbms.keyword());
            // Holds our model's result (`prevented`) and our copy of Hermitage's (`published`).
            let our_cell = cell(*level, column, run_scenario)
                .ok_or_else(|| IsolationError::InvalidCase(name.clone()))?;
            let expected = expected.get(column).map(String::as_str);
            compared += usize::from(expected.is_some());
            if expected.is_some() && expected != our_cell.published {
                let description =
                    format!("{name}: our copy of the published result is out of date");
                differences.push(Difference { description, explanation: None });
            }
            let our_mark = our_cell.prevented.symbol();
            if let Some(expected) = expected
                && expected != our_mark
            {
                let explanation = known_difference(*level, anomaly);
                differences.push(Difference { description: name, explanation });
                line.push(format!("{our_mark} ({expected})"));
            } else {
                line.push(our_mark.to_owned());
            }
        }
        lines.push(line);
    }
    if compared == 0 {
        return Err(IsolationError::NoPublishedResults);
    }
    print!("{}", format_table(&lines));
    println!("  ✓ prevented, — not prevented, some: prevented only in some interleavings");
    println!(
        "  {} of {compared} cells differ from the published results (shown in parentheses)",
        differences.len()
    );
    Ok(())
}

/// Compares our models with a Hermitage checkout. Returns whether every difference is explained.
pub fn run(checkout: &Path) -> Result<bool, IsolationError> {
    let mut differences = Vec::new();
    print_matrix(&fs::read(&checkout.join("README.md"))?, &mut differences)?;
    for (dbms, doc) in PRODUCTS {
        let dbms_keyword = doc.keyword;
        let file = checkout.join(dbms_keyword).with_extension("md");
        if !file.exists() {
            continue;
        }
        let with_path = |source| IsolationError::Listing { path: file.clone(), source };
        let listings = listing::parse_listings(&fs::read(&file)?, *dbms).map_err(with_path)?;
        let previous_count = differences.len();
        for listing in &listings {
            if let Some(mismatch) = listing.first_mismatch().map_err(with_path)? {
                let description = format!("{dbms_keyword}.md:{}: {mismatch}", mismatch.line);
                let explanation = listing.explain_known_mismatch(&mismatch);
                differences.push(Difference { description, explanation });
            }
        }
        println!(
            "{dbms_keyword}.md: {} of {} listings differ",
            differences.len() - previous_count,
            listings.len()
        );
    }
    for Difference { description, explanation } in &differences {
        println!("{description}\n  {}", explanation.unwrap_or("UNEXPLAINED"));
    }
    Ok(differences.iter().all(|difference| difference.explanation.is_some()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn finds_published_row() {
        let table = "| DBMS | level | actual | G0 |\n| MS SQL Server | \"read committed\" (locking) ★ | x | ✓ |\n\
            |    | \"read committed\" (snapshot) | x | R/O |\n";
        let find = |level| published_row(table, "sqlserver", level);
        assert_eq!(find("read-committed"), Some(vec!["✓".to_owned()]));
        assert_eq!(find("read-committed-snapshot"), Some(vec!["some".to_owned()]));
        assert_eq!(find("serializable"), None);
    }

    #[test]
    fn readme_without_results_is_an_error() {
        let result = print_matrix("# Hermitage", &mut Vec::new());
        assert!(matches!(result, Err(IsolationError::NoPublishedResults)));
    }
}
