//! The CPU time of messages, requests and rows in PostgreSQL, against the simulator's cost model.
//!
//! Machines differ in speed, so only the ratios are tested: each cost as a multiple of the cost of
//! a lookup by key.

use super::{find_or_skip, print_header, print_version};
use postgres::{Client, NoTls};
use shardlab_advisor_cli::Result;
use shardlab_advisor_cli::servers::{Package, Postgres};
use shardlab_lab_sql::system::cpu_costs::{
    MESSAGE_NANOS, READ_NANOS, SCANNED_ROW_NANOS, TRANSFERRED_ROW_NANOS, WRITE_NANOS,
    WRITTEN_ROW_NANOS,
};

const ROWS: u32 = 20_000;
/// Processors and versions of PostgreSQL differ by about this factor in a ratio.
const TOLERANCE: f64 = 2.5;

/// The server's CPU nanoseconds for each of `count` statements. The fastest of several rounds
/// counts, because other work on the machine only adds time.
fn nanos_each(client: &mut Client, count: u32, sql: impl Fn(u32) -> String) -> Result<f64> {
    let mut least = u64::MAX;
    for round in 0..5 {
        let before = Postgres::cpu_nanos(client)?;
        for number in round * count..(round + 1) * count {
            client.batch_execute(&sql(number + 1))?;
        }
        least = least.min(Postgres::cpu_nanos(client)? - before);
    }
    Ok(least as f64 / f64::from(count))
}

#[test]
#[ignore = "full tier: needs PostgreSQL"]
#[cfg(target_os = "linux")]
fn costs_have_the_ratios_of_postgres() -> Result<()> {
    let Some(bin_dir) = find_or_skip(Package::POSTGRES) else { return Ok(()) };
    print_version(&bin_dir.join("postgres"))?;
    let server = Postgres::start(&bin_dir, 1, &["max_parallel_workers_per_gather=0"])?;
    let client = &mut server.config(0).connect(NoTls)?;
    client.batch_execute(&format!(
        "create table users (id int primary key, email text, phone text);
         create table copies (like users including all);
         insert into users select i, 'e' || i, 'p' || i from generate_series(1, {ROWS}) as i;
         analyze"
    ))?;

    let rows = f64::from(ROWS);
    let message = nanos_each(client, 4_000, |_| ";".into())?;
    let read = nanos_each(client, 4_000, |id| format!("select phone from users where id = {id}"))?;
    let scan = nanos_each(client, 20, |_| "select id from users where phone = 'p7'".into())? / rows;
    let send = nanos_each(client, 10, |_| "select * from users".into())? / rows - scan;
    let copy =
        |batch| format!("insert into copies select id + {batch} * {ROWS}, email, phone from users");
    let insert = nanos_each(client, 2, copy)? / rows - scan;
    let update =
        nanos_each(client, 4_000, |id| format!("update users set email = '' where id = {id}"))?;

    let model_read = MESSAGE_NANOS + READ_NANOS;
    print_header(&["Work", "Simulator, µs", "PostgreSQL, µs", "Error of the ratio to a lookup"]);
    for (work, model, real) in [
        ("Lookup by key", model_read, read),
        ("Update by key", MESSAGE_NANOS + WRITE_NANOS, update),
        ("Message (an empty query)", MESSAGE_NANOS, message),
        ("Scanned row", SCANNED_ROW_NANOS, scan),
        ("Returned row", TRANSFERRED_ROW_NANOS, send),
        ("Inserted row", WRITTEN_ROW_NANOS, insert),
    ] {
        let error = (model as f64 / model_read as f64) / (real / read);
        println!("| {work} | {} | {:.2} | {error:.2} × |", model as f64 / 1e3, real / 1e3);
        assert!((1.0 / TOLERANCE..TOLERANCE).contains(&error), "{work}");
    }
    Ok(())
}
