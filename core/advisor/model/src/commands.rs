//! The shell commands that produce the advisor's inputs.

/// Pairs of title and command, for a database named `mydb`.
pub const COMMANDS: [(&str, &str); 9] = [
    ("PostgreSQL schema", "pg_dump --schema-only mydb > schema.sql"),
    (
        "PostgreSQL statements (needs the pg_stat_statements extension)",
        r#"psql mydb --csv -c "SELECT query, calls, total_exec_time, rows
  FROM pg_stat_statements JOIN pg_database d ON d.oid = dbid
  WHERE datname = current_database()" > pg_stat_statements.csv"#,
    ),
    (
        "PostgreSQL table sizes",
        r#"psql mydb --csv -c "SELECT schemaname, c.relname, reltuples::bigint,
  pg_table_size(relid) AS table_bytes, pg_indexes_size(relid) AS index_bytes
  FROM pg_stat_user_tables JOIN pg_class c ON c.oid = relid" > sizes.csv"#,
    ),
    (
        "PostgreSQL column statistics (contain values)",
        r#"psql mydb --csv -c "SELECT * FROM pg_stats
  WHERE schemaname NOT IN ('pg_catalog', 'information_schema')" > pg_stats.csv"#,
    ),
    (
        "PostgreSQL log of one minute (needs logging_collector = on; slows a busy server)",
        r#"psql mydb -c "ALTER SYSTEM SET log_destination = 'stderr,csvlog'" \
  -c "ALTER SYSTEM SET log_min_duration_statement = 0" -c "SELECT pg_reload_conf()"
sleep 60
psql mydb -c "SELECT pg_current_logfile('csvlog')" -c "ALTER SYSTEM RESET log_destination" \
  -c "ALTER SYSTEM RESET log_min_duration_statement" -c "SELECT pg_reload_conf()""#,
    ),
    (
        "PostgreSQL rows of a table",
        r#"psql mydb -c "COPY (TABLE orders) TO STDOUT CSV HEADER" | gzip > orders.csv.gz"#,
    ),
    ("MySQL schema", "mysqldump --no-data mydb > schema.sql"),
    (
        "MySQL table sizes",
        r#"mysql mydb --batch -e "SELECT table_name, table_rows, data_length, index_length
  FROM information_schema.tables WHERE table_schema = DATABASE()" > sizes.tsv"#,
    ),
    (
        "MySQL log of one minute (slows a busy server)",
        r#"mysql -e "SET GLOBAL general_log = ON; DO SLEEP(60);
  SET GLOBAL general_log = OFF; SELECT @@general_log_file""#,
    ),
];
