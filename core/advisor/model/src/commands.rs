//! The shell commands that produce the advisor's inputs.
//!
//! The help of `shardlab advise` and the advisor's page both list them, for the user to copy.

/// A shell command that gets one input file from a database named `mydb`.
#[derive(Clone, Copy, Debug)]
pub struct InputCommand {
    /// Says what the file holds, and what producing it requires or risks.
    pub title: &'static str,
    pub command: &'static str,
}

/// The commands for PostgreSQL, followed by those for MySQL.
pub const COMMANDS: [InputCommand; 9] = [
    InputCommand { title: "PostgreSQL schema", command: "pg_dump --schema-only mydb > schema.sql" },
    InputCommand {
        title: "PostgreSQL statements (needs the pg_stat_statements extension)",
        command: r#"psql mydb --csv -c "SELECT query, calls, total_exec_time, rows
  FROM pg_stat_statements JOIN pg_database d ON d.oid = dbid
  WHERE datname = current_database()" > pg_stat_statements.csv"#,
    },
    InputCommand {
        title: "PostgreSQL table sizes",
        command: r#"psql mydb --csv -c "SELECT schemaname, c.relname, reltuples::bigint,
  pg_table_size(relid) AS table_bytes, pg_indexes_size(relid) AS index_bytes
  FROM pg_stat_user_tables JOIN pg_class c ON c.oid = relid" > sizes.csv"#,
    },
    InputCommand {
        title: "PostgreSQL column statistics (contain values)",
        command: r#"psql mydb --csv -c "SELECT * FROM pg_stats
  WHERE schemaname NOT IN ('pg_catalog', 'information_schema')" > pg_stats.csv"#,
    },
    InputCommand {
        title: "PostgreSQL log of one minute (needs logging_collector = on; slows a busy server)",
        command: r#"psql mydb -c "ALTER SYSTEM SET log_destination = 'stderr,csvlog'" \
  -c "ALTER SYSTEM SET log_min_duration_statement = 0" -c "SELECT pg_reload_conf()"
sleep 60
psql mydb -c "SELECT pg_current_logfile('csvlog')" -c "ALTER SYSTEM RESET log_destination" \
  -c "ALTER SYSTEM RESET log_min_duration_statement" -c "SELECT pg_reload_conf()""#,
    },
    InputCommand {
        title: "PostgreSQL rows of a table",
        command: "psql mydb -c \"COPY (TABLE orders) TO STDOUT CSV HEADER\" \
                  | gzip > orders.csv.gz",
    },
    InputCommand { title: "MySQL schema", command: "mysqldump --no-data mydb > schema.sql" },
    InputCommand {
        title: "MySQL table sizes",
        command: r#"mysql mydb --batch -e "SELECT table_name, table_rows, data_length, index_length
  FROM information_schema.tables WHERE table_schema = DATABASE()" > sizes.tsv"#,
    },
    InputCommand {
        title: "MySQL log of one minute (slows a busy server)",
        command: r#"mysql -e "SET GLOBAL general_log = ON; DO SLEEP(60);
  SET GLOBAL general_log = OFF; SELECT @@general_log_file""#,
    },
];
