//! Runs an application's statements on its schema, each on freshly generated rows.
//!
//! An application is a directory with `schema.sql` and `statements.csv`, whose columns are `calls`,
//! `query` (with parameters) and `example` (with values; empty if `query` has no parameters).

use crate::engines::{self, Answer, Database, Rows};
use crate::grade::{Grade, Graded};
use crate::rows::Generator;
use crate::{Result, read, script};
use shardlab_sql::{Cluster, Dialect, csv};
use shardlab_sql_import::import_schema;
use std::path::Path;

/// Applications create partitions at run time, and the import reports that it drops triggers.
const ADJUSTMENTS_QUERY: &str = "
    select format('create table %I partition of %I %s', relname || '_rest', relname,
        case partstrat when 'h' then 'for values with (modulus 1, remainder 0)' else 'default' end)
    from pg_partitioned_table join pg_class c on c.oid = partrelid
    union all
    select format('drop trigger %I on %s', tgname, tgrelid::regclass)
    from pg_trigger where not tgisinternal";

const RESET_SEQUENCES: &str = "select setval(seqrelid, seqstart, false) from pg_sequence";

struct Statement {
    calls: u64,
    query: String,
    example: String,
}

pub fn run(server: &str, directory: &Path) -> Result<Vec<Graded>> {
    let schema = read(&directory.join("schema.sql"))?;
    let statements = read_statements(&directory.join("statements.csv"))?;
    let mut cluster = engines::new_cluster();
    cluster.run(&import_schema(&schema).sql).map_err(|error| format!("import: {error}"))?;
    if schema.contains("ENGINE=InnoDB") {
        return Ok(statements
            .iter()
            .map(|statement| run_unchecked(&mut cluster, statement))
            .collect());
    }
    let mut database = Database::create(server)?;
    script::split(&schema).iter().for_each(|sql| _ = database.run(sql));
    database.client.batch_execute("reset all")?;
    for row in database.client.query(ADJUSTMENTS_QUERY, &[])? {
        _ = (database.run(row.get(0)), cluster.run(row.get(0)));
    }
    let generator = Generator::new(&mut database)?;
    let grade = |statement: &Statement| {
        database
            .client
            .batch_execute(&format!("rollback; deallocate all; begin; {RESET_SEQUENCES}"))?;
        // Our statements commit one by one, so their deferred constraints are checked at once too.
        database.client.batch_execute("set constraints all immediate")?;
        let mut graded = compare(&mut cluster.clone(), &mut database, &generator, statement)?;
        graded.calls = statement.calls;
        Ok(graded)
    };
    statements.iter().map(grade).collect()
}

/// How many of an application's calls were executed, and how many it has in all.
pub struct CallCounts {
    pub executed: u64,
    pub calls: u64,
}

/// The number of calls that we execute, and the number of all calls.
#[must_use]
pub fn executed_calls(results: &[Graded]) -> CallCounts {
    let grades = [Grade::Right, Grade::Undetermined, Grade::SameError, Grade::Unchecked];
    let executed = results.iter().filter(|result| grades.contains(&result.grade));
    CallCounts {
        executed: executed.map(|result| result.calls).sum(),
        calls: results.iter().map(|result| result.calls).sum(),
    }
}

fn read_statements(path: &Path) -> Result<Vec<Statement>> {
    let mut statements = Vec::new();
    csv::read(&read(path)?, &mut |record| {
        let [calls, query, example] = [0, 1, 2].map(|index| {
            record.get(index).map_or_default(|value| value.to_text(Dialect::Postgres))
        });
        let example = if example.is_empty() { query.clone() } else { example };
        statements.extend(calls.parse().map(|calls| Statement { calls, query, example }));
        Ok(())
    })
    .map_err(|error| error.to_string())?;
    Ok(statements)
}

/// Runs a MySQL statement on empty tables, where a foreign key violation is a proper outcome.
fn run_unchecked(cluster: &mut Cluster, statement: &Statement) -> Graded {
    let answer = engines::run(cluster, &statement.example);
    let mut graded = Graded::new(&statement.example, &answer, &Ok(Rows::default()));
    // SQLSTATE 23503 is `foreign_key_violation`.
    if answer.err().is_none_or(|failure| failure.code == "23503") {
        graded.grade = Grade::Unchecked;
    }
    graded
}

/// Compares the preparation of the statement, its result, and the tables that it leaves.
fn compare(
    cluster: &mut Cluster,
    database: &mut Database,
    generator: &Generator,
    statement: &Statement,
) -> Result<Graded> {
    let sql = &statement.example;
    database.share_clock(cluster)?;
    let mut setup = Vec::new();
    for candidates in generator.inserts(sql) {
        setup.extend(
            candidates.into_iter().find(|insert| matches!(database.attempt(insert), Ok(Ok(_)))),
        );
    }
    let prepare = format!("prepare p as {}", statement.query);
    setup.extend(database.attempt(&prepare)?.map(|_| prepare));
    if let Some(failure) = setup.iter().map(|step| engines::run(cluster, step)).find(Answer::is_err)
    {
        return Ok(Graded::new(sql, &failure, &Ok(Rows::default())));
    }
    let mut grade = |query: &str| -> Result<Graded> {
        let (ours, expected) = (engines::run(cluster, query), database.attempt(query)?);
        let mut graded = Graded::new(query, &mask_random_uuids(ours), &mask_random_uuids(expected));
        graded.sql.clone_from(sql);
        Ok(graded)
    };
    let graded = grade(sql)?;
    if graded.grade == Grade::Right {
        for table in generator.tables_of(sql) {
            let contents = grade(&format!("select * from \"{table}\""))?;
            if contents.grade != Grade::Right {
                return Ok(contents);
            }
        }
    }
    Ok(graded)
}

/// The UUIDs in generated rows and examples start with zeros; all others are random.
fn mask_random_uuids(mut answer: Answer) -> Answer {
    for cell in answer.iter_mut().flat_map(|result| &mut result.rows).flatten().flatten() {
        if !cell.starts_with("00000000") && regex!(r"^\w{8}(-\w{4}){3}-\w{12}$").is_match(cell) {
            *cell = "random UUID".into();
        }
    }
    answer
}
