//! Checks the expected results of the SQL engine's unit tests against PostgreSQL.

use std::io::Write;
use std::process::{Command, Stdio};

use harness::place;
use harness::postgres::Server;
use shardlab_testkit::report_skipped;

const END: &str = "~~";

/// Splits a fixture into its header comment and statements, dropping the recorded results.
fn statements(text: &str) -> (String, Vec<String>) {
    let head: Vec<&str> = text.lines().take_while(|line| line.starts_with("--")).collect();
    let plain: Vec<&str> = text.lines().filter(|line| !line.starts_with("--")).collect();
    let plain = plain.join("\n") + "\n";
    let parts = plain.split(";\n").map(|part| part.trim().to_owned());
    (head.join("\n"), parts.filter(|part| !part.is_empty()).collect())
}

/// Runs the statements in an empty schema and returns the output lines of each.
fn said(server: &Server, statements: &[String]) -> Vec<Vec<String>> {
    let mut psql = Command::new("psql");
    psql.args([
        "-X", "-q", "-A", "-t", "-F", " ", "-P", "null=-", "-U", "postgres", "-d", "postgres",
    ]);
    psql.env("PGHOST", server.folder()).stdin(Stdio::piped()).stdout(Stdio::piped());
    let mut process = psql.stderr(Stdio::null()).spawn().expect("psql starts");
    let mut text = String::from(
        "set client_min_messages = error; drop schema public cascade; create schema public;\n",
    );
    for statement in statements {
        text += &format!("{statement};\n\\if :ERROR\n\\echo !\n\\endif\n\\echo {END}\n");
    }
    let mut input = process.stdin.take().expect("its input");
    // Write from another thread, or psql could deadlock on a full output pipe.
    let feeds = std::thread::spawn(move || input.write_all(text.as_bytes()));
    let output = process.wait_with_output().expect("psql ends");
    feeds.join().expect("the thread ends").expect("psql listens");
    let mut answers = vec![Vec::new()];
    for line in String::from_utf8_lossy(&output.stdout).lines() {
        match line {
            END => answers.push(Vec::new()),
            line => answers.last_mut().expect("there is one").push(line.to_owned()),
        }
    }
    answers.truncate(statements.len());
    answers
}

#[test]
#[ignore = "full tier: needs PostgreSQL"]
fn a_server_gives_the_answers_that_are_written_down() {
    let server = match Server::start("sql") {
        Ok(server) => server,
        Err(why) => {
            report_skipped(format!("PostgreSQL is not available ({why})"));
            return;
        }
    };
    let files = place::files(&place::root().join("core/sql/src/tests/agreed"));
    assert!(files.len() >= 5, "{files:?}");
    for path in files {
        let text = place::read(&path).expect("the file can be read");
        let (head, statements) = statements(&text);
        let mut whole = format!("{head}\n\n");
        for (statement, mut rows) in statements.iter().zip(said(&server, &statements)) {
            if !statement.to_lowercase().contains("order by") {
                rows.sort();
            }
            whole += &format!("{statement};\n");
            whole.extend(rows.iter().map(|row| format!("-- {row}\n")));
        }
        crate::assert_recorded(&path, &whole);
    }
}
