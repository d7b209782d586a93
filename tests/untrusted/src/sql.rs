//! SQL statements, and the dumps of other databases.

use shardlab::sql::parse::{self, ParsedStatement, statement::Statement};
use shardlab::sql::{Cluster, Dialect, Reply, Settings, SqlResult, SqlState};
use shardlab::sql_import::{import_files, needs_import};

/// These limits are far below the defaults, so that the fuzzer spends little time on one input.
const WORK_LIMIT: u64 = 5_000;
const MEMORY_LIMIT: u64 = 4 << 20;

/// A script that contains one of these fragments can observe the order of rows, or their placement.
/// Its results may then rightly depend on the number of shards.
const PLACEMENT_DEPENDENT: [&str; 19] = [
    "_agg",
    "async",
    "ctid",
    "distinct on",
    "explain",
    "fetch",
    "group_concat",
    "identity",
    "limit",
    "nextval",
    "offset",
    "over",
    "pg_",
    "random",
    "rowid",
    "serial",
    "shards",
    "shard_",
    "show",
];

const ROW_GENERATORS: [&str; 2] = ["generate_series", "recursive"];

/// An empty cluster with tight resource limits.
pub(crate) fn cluster(shards: usize, dialect: Dialect) -> Cluster {
    Cluster::new(Settings {
        shards,
        dialect,
        work_limit: WORK_LIMIT,
        memory_limit: MEMORY_LIMIT,
        ..Settings::default()
    })
}

/// No statement causes an internal error, and a statement returns or changes as many rows on three
/// shards as on one. A script that begins with `-- sqlite` is in that dialect.
pub fn sql(input: &[u8]) {
    let Ok(text) = str::from_utf8(input) else { return };
    let dialect = if text.starts_with("-- sqlite") { Dialect::Sqlite } else { Dialect::Postgres };
    let (mut single, mut sharded) = (cluster(1, dialect), cluster(3, dialect));
    let mut is_comparable = true;
    // Each line that ends a statement ends a batch, so that a syntax error does not hide the rest.
    for batch in text.split_inclusive(";\n") {
        let lowercase = batch.to_lowercase();
        is_comparable &= !PLACEMENT_DEPENDENT.iter().any(|fragment| lowercase.contains(fragment));
        for statement in parse_checked(batch, dialect) {
            let reply = run_checked(&mut sharded, statement.clone(), batch);
            if !is_comparable {
                continue;
            }
            match (run_checked(&mut single, statement, batch), reply) {
                (Ok(expected), Ok(reply)) => {
                    assert_eq!(reply.command_tag, expected.command_tag, "{batch}");
                    assert_eq!(reply.rows.len(), expected.rows.len(), "{batch}");
                }
                (Err(_), Err(_)) => {}
                // Limits apply per node, and a plan may skip the row on which an expression fails.
                // The clusters may hold different data from now on.
                _ => is_comparable = false,
            }
        }
    }
}

/// The statements of a text, or none if it has a syntax error.
fn parse_checked(text: &str, dialect: Dialect) -> Vec<Statement> {
    drop(parse::normalize(text, dialect));
    let statements = parse::parse(text, dialect).map_err(|error| error.render(text));
    let check_span = |ParsedStatement { statement, span, .. }| {
        assert!(text.get(span.start as usize..span.end as usize).is_some(), "{span:?} in {text}");
        statement
    };
    statements.unwrap_or_default().into_iter().map(check_span).collect()
}

fn run_checked(cluster: &mut Cluster, statement: Statement, text: &str) -> SqlResult<Reply> {
    let reply = cluster.run_statement(statement).inspect_err(|error| {
        let rendered = error.render(text);
        assert_ne!(error.state, SqlState::InternalError, "{rendered}");
    })?;
    for row in &reply.rows {
        assert_eq!(row.len(), reply.columns.len(), "{text}");
        row.iter().for_each(|value| drop(value.to_text(Dialect::Postgres)));
    }
    Ok(reply)
}

/// Any files can be imported, and the result is a script that parses and causes no internal error.
pub fn dump(input: &[u8]) {
    let texts: Result<Vec<_>, _> = crate::parts(input).into_iter().map(str::from_utf8).collect();
    let Ok(texts) = texts else { return };
    // The importer runs statements under the engine's default limits, which allow minutes of work.
    let generates_rows = |text: &&str| ROW_GENERATORS.iter().any(|word| text.contains(word));
    if texts.iter().any(generates_rows) {
        return;
    }
    let _ = needs_import(texts[0]);
    let script = import_files(&texts).sql;
    let statements = parse::parse(&script, Dialect::Postgres)
        .unwrap_or_else(|error| panic!("the import is invalid: {}", error.render(&script)));
    let mut cluster = cluster(3, Dialect::Postgres);
    for parsed in statements {
        drop(run_checked(&mut cluster, parsed.statement, &script));
    }
}
