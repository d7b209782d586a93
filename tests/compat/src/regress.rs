//! Runs scripts, such as PostgreSQL's regression files.
//!
//! Each script runs in two PostgreSQL databases. The *reference* gets every statement, and decides
//! which are valid. The *mirror* skips those that we refused, so it holds the data that we should
//! hold. A statement is right only if all three agree.

use crate::engines::{self, Database};
use crate::grade::{Grade, Graded};
use crate::{Result, read, script};
use shardlab_sql::Cluster;
use std::path::Path;

/// The regression files that are measured, by group.
pub const GROUPS: [(&str, &str); 4] = [
    (
        "Queries",
        "select select_distinct select_distinct_on select_implicit select_having subselect union \
         case join aggregates groupingsets window with limit",
    ),
    ("DML", "insert insert_conflict update delete returning truncate"),
    (
        "Basic types",
        "boolean char varchar text strings int2 int4 int8 float4 float8 numeric uuid date time \
         timestamp timestamptz interval",
    ),
    ("Other types", "arrays enum domain json jsonb sequence identity"),
];

struct Session {
    cluster: Cluster,
    reference: Database,
    mirror: Database,
}

impl Session {
    fn open(server: &str) -> Result<Self> {
        let (mut cluster, mut mirror) = (engines::new_cluster(), Database::create(server)?);
        mirror.share_clock(&mut cluster)?;
        Ok(Self { cluster, mirror, reference: Database::create(server)? })
    }

    fn run(&mut self, sql: &str) -> Graded {
        let open_transaction = (!self.cluster.is_idle()).then(|| self.cluster.clone());
        let (ours, reference) = (engines::run(&mut self.cluster, sql), self.reference.run(sql));
        let mut graded = Graded::new(sql, &ours, &reference);
        match graded.grade {
            Grade::Refused | Grade::Failed => {
                if graded.grade == Grade::Failed
                    && self.fails_in_mirror(sql, open_transaction.is_some())
                {
                    graded.grade = Grade::Dependent;
                }
                if let Some(cluster) = open_transaction {
                    self.cluster = cluster;
                }
            }
            // Aborts the mirror's transaction, if there is one.
            Grade::OtherError => _ = self.mirror.run("select 1/0"),
            // The reference may refuse because of an object that the mirror lacks.
            Grade::SameError if ours.as_ref().is_err_and(|failure| failure.code == "0A000") => {
                _ = self.mirror.run("select 1/0");
            }
            Grade::Right | Grade::SameError => _ = self.mirror.run(sql),
            _ => match Graded::new(sql, &ours, &self.mirror.run(sql)) {
                Graded { grade: Grade::Right, .. } => graded.grade = Grade::Dependent,
                mirrored if ours.is_ok() => graded = mirrored,
                _ => {}
            },
        }
        graded
    }

    /// Tries a statement and rolls it back.
    fn fails_in_mirror(&mut self, sql: &str, in_transaction: bool) -> bool {
        let (begin, rollback) = if in_transaction {
            ("savepoint probe", "rollback to probe")
        } else {
            ("begin", "rollback")
        };
        let fails = self.mirror.run(begin).and_then(|_| self.mirror.run(sql)).is_err();
        _ = self.mirror.run(rollback);
        fails
    }

    fn run_all(&mut self, statements: &[String]) -> Vec<Graded> {
        // Plans are not comparable, COPY TO needs another protocol, and roles outlive a database.
        let excluded = regex!(r"(?i)^(explain|copy|(create|drop|alter)\s+(role|user))\b");
        statements.iter().filter(|sql| !excluded.is_match(sql)).map(|sql| self.run(sql)).collect()
    }
}

pub fn run_script(server: &str, path: &Path) -> Result<Vec<Graded>> {
    Ok(Session::open(server)?.run_all(&script::split(&read(path)?)))
}

/// Runs one file of `directory`, which is `src/test/regress` in PostgreSQL's source.
pub fn run_file(server: &str, directory: &Path, name: &str) -> Result<Vec<Graded>> {
    let statements = load(directory, name)?;
    let mut setup = load(directory, "test_setup")?;
    // The suite creates these indexes in a file that is not measured.
    for table in ["onek", "tenk1", "tenk2"] {
        let columns = ["unique1", "unique2", "hundred", "thousand"];
        setup.extend(
            columns.map(|column| format!("create index {table}_{column} on {table} ({column})")),
        );
    }
    for large_table in ["tenk", "onek", "road"] {
        if !statements.iter().any(|sql| sql.contains(large_table)) {
            setup.retain(|sql| !sql.contains(large_table));
        }
    }
    let mut session = Session::open(server)?;
    session.run_all(&setup);
    Ok(session.run_all(&statements))
}

/// Reads a file's statements, with the data files that it copies inlined.
fn load(directory: &Path, name: &str) -> Result<Vec<String>> {
    let text = read(&directory.join(format!("sql/{name}.sql")))?;
    let mut files = regex!(r"\\set filename :abs_srcdir '/(.*)'").captures_iter(&text);
    let mut statements = script::split(&text);
    for statement in &mut statements {
        if let Some(copy) = regex!(r"(?i)^copy (\w+) from :'filename'").captures(statement)
            && let Some(file) = files.next()
        {
            *statement = script::insert(&copy[1], read(&directory.join(&file[1]))?.lines());
        }
    }
    Ok(statements)
}
