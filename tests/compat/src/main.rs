//! Lists the statements on which Shardlab and PostgreSQL differ.

use shardlab_compat::grade::Grade;
use shardlab_compat::{Result, applications, regress};
use std::collections::BTreeMap;
use std::path::Path;

const USAGE: &str = "usage: compat script FILE... | regress DIR NAME... | apps DIR NAME..., \
                     with a connection string in SHARDLAB_POSTGRES";

fn main() -> Result<()> {
    let server = std::env::var("SHARDLAB_POSTGRES").map_err(|_| USAGE)?;
    let args: Vec<_> = std::env::args().skip(1).collect();
    let (command, directory, names) = match &args[..] {
        [command, files @ ..] if command == "script" => (command, Path::new(""), files),
        [command, directory, names @ ..] => (command, Path::new(directory), names),
        _ => return Err(USAGE.into()),
    };
    for name in names {
        let results = match command.as_str() {
            "script" => regress::run_script(&server, Path::new(name))?,
            "regress" => regress::run_file(&server, directory, name)?,
            "apps" => applications::run(&server, &directory.join(name))?,
            _ => return Err(USAGE.into()),
        };
        let mut counts = BTreeMap::new();
        for result in &results {
            *counts.entry(result.grade).or_insert(0) += 1;
            let quiet = [Grade::Right, Grade::SameError, Grade::Dependent, Grade::Unchecked];
            if !quiet.contains(&result.grade) {
                println!("{name}\t{result}");
            }
        }
        let with_rows = results.iter().filter(|result| result.has_rows).count();
        println!("{name}\tTotal\t{counts:?}, {with_rows} with rows");
    }
    Ok(())
}
