//! Compares our model of each DBMS with the results published by Hermitage.
//!
//! The anomaly matrix in its `README.md` is compared cell by cell, and the listings of each DBMS
//! statement by statement.

use std::path::Path;

use shardlab::LABS;
use shardlab::labs::transactions::Process;
use shardlab::labs::transactions::fact::{DatabaseFact, database};
use shardlab::labs::transactions::hermitage::{ANOMALIES, cell, reason};
use shardlab::labs::transactions::level::{BOOKS, LEVELS};
use shardlab::session::Session;

use super::{IsolationError, listing};
use crate::fs;
use crate::scenario::report::aligned;

/// Hermitage's product names and the corresponding scenario keywords.
const PRODUCTS: [(&str, &str); 8] = [
    ("PostgreSQL", "postgres"),
    ("MySQL/InnoDB", "mysql"),
    ("Oracle DB", "oracle"),
    ("MS SQL Server", "sqlserver"),
    ("FDB SQL Layer", "foundationdb"),
    ("CockroachDB", "cockroachdb"),
    ("YugabyteDB", "yugabytedb"),
    ("Memgraph", "memgraph"),
];

/// Returns the final database state, or `None` if the scenario is invalid.
#[must_use]
pub fn played(text: &str) -> Option<DatabaseFact> {
    let mut session = Session::open(LABS, text);
    while !session.compute(100_000) {}
    session.seek(session.end());
    let fact = session.views::<Process>().find_map(database);
    fact.filter(|_| session.diagnostics().is_empty())
}

fn published(table: &str, book: &str, level: &str) -> Option<Vec<String>> {
    let (product, _) = PRODUCTS.iter().find(|(_, own)| *own == book)?;
    let mut of = "";
    table.lines().filter(|line| line.starts_with("| ")).find_map(|line| {
        let cells: Vec<&str> = line.trim_matches('|').split('|').map(str::trim).collect();
        let [name, called, _, marks @ ..] = cells.as_slice() else { return None };
        of = if name.is_empty() { of } else { name };
        let (_, rest) = called.split_once('"')?;
        let (word, rest) = rest.split_once('"')?;
        let each = if rest.contains("(snapshot)") { "-snapshot" } else { "" };
        let known = of == *product
            && format!("{}{each}", word.trim_end_matches(" isolation").replace(' ', "-")) == level;
        // `R/O` means prevented only in read-only transactions.
        let mark =
            |mark: &&str| if *mark == "R/O" { "some".to_owned() } else { (*mark).to_owned() };
        known.then(|| marks.iter().map(mark).collect())
    })
}

/// A difference from what was published, and its reason if that is known.
type Difference = (String, Option<&'static str>);

fn table(readme: &str, differences: &mut Vec<Difference>) -> Result<(), IsolationError> {
    let head = ["", "level"].into_iter().chain(ANOMALIES).map(str::to_owned).collect();
    let (mut lines, mut compared): (Vec<Vec<String>>, _) = (vec![head], 0);
    for (book, level, (word, _)) in LEVELS {
        let known = published(readme, book.word(), word).unwrap_or_default();
        let mut line = vec![book.word().to_owned(), (*word).to_owned()];
        for (column, anomaly) in ANOMALIES.into_iter().enumerate() {
            let name = format!("{} {word} {anomaly}", book.word());
            let own = cell(*level, column, played)
                .ok_or_else(|| IsolationError::InvalidCase(name.clone()))?;
            let known = known.get(column).map(String::as_str);
            compared += usize::from(known.is_some());
            if known.is_some() && known != own.published {
                differences.push((format!("{name}: the page quotes another mark"), None));
            }
            line.push(match known.filter(|known| *known != own.mark.sign()) {
                Some(known) => {
                    differences.push((name, reason(*level, anomaly)));
                    format!("{} ({known})", own.mark.sign())
                }
                None => own.mark.sign().to_owned(),
            });
        }
        lines.push(line);
    }
    print!("{}", aligned(&lines));
    println!("  ✓ prevented, — not prevented, some: prevented only in some interleavings");
    println!(
        "  {} of {compared} cells differ from what was published, which stands in brackets",
        differences.len()
    );
    Ok(())
}

/// Runs a Hermitage checkout. Returns whether every difference has a known explanation.
pub fn isolation(folder: &Path) -> Result<bool, IsolationError> {
    let mut differences = Vec::new();
    table(&fs::read(&folder.join("README.md"))?, &mut differences)?;
    for (book, (word, _)) in BOOKS {
        let file = folder.join(word).with_extension("md");
        if !file.exists() {
            continue;
        }
        let located = |source| IsolationError::Listing { path: file.clone(), source };
        let listings = listing::read(&fs::read(&file)?, *book).map_err(located)?;
        let before = differences.len();
        for listing in &listings {
            if let Some((line, what)) = listing.difference().map_err(located)? {
                differences.push((format!("{word}.md:{line}: {what}"), listing.reason(&what)));
            }
        }
        println!("{word}.md: {} of {} listings differ", differences.len() - before, listings.len());
    }
    for (what, why) in &differences {
        println!("{what}\n  {}", why.unwrap_or("NO REASON IS KNOWN"));
    }
    Ok(differences.iter().all(|(_, why)| why.is_some()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_row_of_the_table_is_found() {
        let table = "| DBMS | level | actual | G0 |\n| MS SQL Server | \"read committed\" (locking) ★ | x | ✓ |\n\
            |    | \"read committed\" (snapshot) | x | R/O |\n";
        let find = |level| published(table, "sqlserver", level);
        assert_eq!(find("read-committed"), Some(vec!["✓".to_owned()]));
        assert_eq!(find("read-committed-snapshot"), Some(vec!["some".to_owned()]));
        assert_eq!(find("serializable"), None);
    }
}
