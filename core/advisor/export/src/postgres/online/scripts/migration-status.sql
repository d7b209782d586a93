-- Shows the state of one server. The script takes no lock, so it can run beside any step.

SELECT format('%s: database %s on %s, port %s%s', :'name', current_database(), :'HOST', :'PORT',
    CASE WHEN to_regclass('shardlab.closed') IS NOT NULL THEN ', refuses writes' END);

SELECT format('  slot %s is %s, lags by %s and retains %s of WAL (%s)', slot_name,
    CASE WHEN active THEN 'active' ELSE 'inactive' END,
    pg_size_pretty(pg_current_wal_lsn() - confirmed_flush_lsn),
    pg_size_pretty(pg_current_wal_lsn() - restart_lsn), wal_status)
FROM pg_replication_slots
WHERE database = current_database() AND starts_with(slot_name, 'shardlab_');

SELECT format('  subscription %s has copied %s of %s tables, with %s errors', subname,
    count(*) FILTER (WHERE srsubstate = 'r'), count(*), max(apply_error_count + sync_error_count))
FROM pg_stat_subscription_stats JOIN pg_subscription_rel ON srsubid = subid
WHERE starts_with(subname, 'shardlab_')
GROUP BY subname;

SELECT to_regclass('shardlab.conflicts') IS NOT NULL AS is_installed \gset
\if :is_installed
    SELECT format('  subscription %s is STOPPED, because %s', stream, reason)
    FROM shardlab.stalls();
    SELECT DISTINCT format('  a handover needs another comparison, because %s', reason)
    FROM shardlab.unverified_writes;
    SELECT '  the application has written to ' || description FROM shardlab.missing_keys
    WHERE to_regclass('shardlab.closed') IS NULL ORDER BY id;
\endif
