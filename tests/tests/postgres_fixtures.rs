//! Checks the expected results of the SQL engine's unit tests against PostgreSQL.

use std::io::Write;
use std::process::{Command, Stdio};

use harness::paths;
use harness::postgres::Server;

const RESULT_DELIMITER: &str = "~~";

/// A fixture file without its recorded results.
struct Fixture {
    header: String,
    statements: Vec<String>,
}

/// Splits a fixture into its header comment and statements, dropping the recorded results.
fn statements(text: &str) -> Fixture {
    let header: Vec<&str> = text.lines().take_while(|line| line.starts_with("--")).collect();
    let sql: Vec<&str> = text.lines().filter(|line| !line.starts_with("--")).collect();
    let sql = sql.join("\n") + "\n";
    let parts = sql.split(";\n").map(|part| part.trim().to_owned());
    Fixture {
        header: header.join("\n"),
        statements: parts.filter(|part| !part.is_empty()).collect(),
    }
}

/// Runs the statements in an empty schema and returns the output lines of each.
fn query_postgres(server: &Server, statements: &[String]) -> Vec<Vec<String>> {
    let mut psql = Command::new("psql");
    // No psqlrc, quiet, unaligned, rows only; fields separated by a space and NULL shown as `-`.
    psql.args([
        "-X", "-q", "-A", "-t", "-F", " ", "-P", "null=-", "-U", "postgres", "-d", "postgres",
    ]);
    psql.env("PGHOST", server.dir()).stdin(Stdio::piped()).stdout(Stdio::piped());
    let mut process = psql.stderr(Stdio::null()).spawn().expect("psql starts");
    let mut text = String::from(
        "set client_min_messages = error; drop schema public cascade; create schema public;\n",
    );
    for statement in statements {
        text += &format!(
            "{statement};\n\\if :ERROR\n\\echo ERROR :SQLSTATE\n\\endif\n\\echo {RESULT_DELIMITER}\n"
        );
    }
    let mut input = process.stdin.take().expect("stdin is piped");
    // Write from another thread, or psql could deadlock on a full output pipe.
    let writer = std::thread::spawn(move || input.write_all(text.as_bytes()));
    let output = process.wait_with_output().expect("psql ends");
    writer.join().expect("the thread ends").expect("failed to write to psql");
    let mut results = vec![Vec::new()];
    for line in String::from_utf8_lossy(&output.stdout).lines() {
        match line {
            RESULT_DELIMITER => results.push(Vec::new()),
            line => results.last_mut().expect("`results` is never empty").push(line.to_owned()),
        }
    }
    results.truncate(statements.len());
    results
}

#[test]
#[ignore = "full tier: needs PostgreSQL"]
fn fixtures_match_postgres() {
    let Some(server) = Server::start_or_skip() else { return };
    let files = paths::files(&paths::root().join("core/sql/tests/it/statements/postgres_fixtures"));
    assert!(files.len() >= 5, "{files:?}");
    for path in files {
        let text = paths::read(&path).expect("the file can be read");
        let Fixture { header, statements } = statements(&text);
        let mut output = format!("{header}\n\n");
        for (statement, mut rows) in statements.iter().zip(query_postgres(&server, &statements)) {
            if !statement.to_lowercase().contains("order by") {
                rows.sort();
            }
            output += &format!("{statement};\n");
            output.extend(rows.iter().map(|row| format!("-- {row}\n")));
        }
        // The fixture, rebuilt with PostgreSQL's results, must equal the checked-in file.
        crate::assert_recorded(&path, &output);
    }
}
