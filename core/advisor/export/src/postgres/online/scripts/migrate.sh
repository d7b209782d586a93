#!/bin/bash
# Runs one step of the online migration, as in `bash migrate.sh copy`. runbook.md explains the
# steps. Each one can be interrupted at any moment, and continues when it is run again.
#
# This script only installs the files `migration-*.sql` in the schema `shardlab` of each server,
# and calls their routines. Of all these files, only `migration-plan.sql` depends on the schema.
set -euo pipefail
cd "$(dirname "$0")"

: "${SOURCE:?must be the URI of the present database}"
: "${TARGET:?must be the URI of the coordinator}"
: "${SHARDS:?must list the URIs of the shards, separated by spaces}"
read -r -d '' -a shards <<< "$SHARDS" || true
export SOURCE TARGET SHARDS="${shards[*]}" SHARD_PASSWORD="${SHARD_PASSWORD:-}"
read -r -d '' -a lost <<< "${LOST:-}" || true
export LOST="${lost[*]:-}" LEAVE_BEHIND="${LEAVE_BEHIND:-}" REVIEWED="${REVIEWED:-}"
export PGCLIENTENCODING=UTF8 PGAPPNAME=shardlab_migration
export PGCONNECT_TIMEOUT="${PGCONNECT_TIMEOUT:-10}"
export PAUSE_LIMIT_MS="${PAUSE_LIMIT_MS:-1500}" BATCH_PAGES="${BATCH_PAGES:-50}"
export BATCH_DELAY_MS="${BATCH_DELAY_MS:-10}" KEYS_QUIET_SECONDS="${KEYS_QUIET_SECONDS:-600}"

# Checksums are computed from text, so every server must print a value in the same way.
# migration-common.sql explains the search path.
export SESSION_SETTINGS="SET search_path = pg_catalog, pg_temp;
    SET standard_conforming_strings = on;
    SET statement_timeout = 0; SET lock_timeout = 0; SET idle_session_timeout = 0;
    SET idle_in_transaction_session_timeout = 0; SET synchronous_commit = on; SET jit = off;
    SET default_transaction_isolation = 'read committed'; SET row_security = off;
    SET timezone = 'UTC'; SET datestyle = ISO; SET intervalstyle = postgres;
    SET extra_float_digits = 3; SET bytea_output = hex; SET client_min_messages = warning;
    SET client_connection_check_interval = '1s'; SET shardlab.allow_ddl = on"

# The sessions of an interrupted run may still be working, and must end before the next run starts.
export EXCLUDE_OTHER_RUNS="DO \$\$ BEGIN
    SET LOCAL lock_timeout = '1min';
    PERFORM pg_advisory_lock(hashtextextended('shardlab migration', 0));
EXCEPTION WHEN lock_not_available THEN
    RAISE object_in_use USING MESSAGE = 'another step of the migration is still running; if it '
        'hangs, terminate the sessions whose application_name is shardlab_migration';
END \$\$"

# CREATE USER MAPPING contains SHARD_PASSWORD, which must stay out of logs and statistics.
HIDE_STATEMENTS="SET log_statement = none; SET log_min_error_statement = panic;
    SET log_min_duration_statement = -1; SET log_min_duration_sample = -1;
    SET pg_stat_statements.track_utility = off"

fail() { echo "migrate.sh: $1" >&2; exit 1; }

[[ $KEYS_QUIET_SECONDS =~ ^[0-9]+$ ]] || fail "KEYS_QUIET_SECONDS must be a whole number"

# A URI appears in the list of processes, in the servers' logs and in their subscriptions.
URI_WITH_PASSWORD='://[^/@:]*:[^/@]*@|[?& ]password *='
for uri in "$SOURCE" "$TARGET" "${shards[@]}"; do
    [[ ! " $uri" =~ $URI_WITH_PASSWORD ]] || fail "move the passwords from the URIs to .pgpass"
done

# The servers' names and URIs, in the order of the clean-up.
names=(source) uris=("$SOURCE" "${shards[@]}" "$TARGET")
for n in "${!shards[@]}"; do names+=("shard_$n"); done
names+=(coordinator)

is_lost() { [[ " $LOST " == *" $1 "* ]]; }

for name in $LOST; do
    [[ " ${names[*]} " == *" $name "* ]] || fail "LOST must name some of: ${names[*]}"
done

# Usage: on_survivors COMMAND. Calls it with the URI and the name of each server that is not lost.
on_survivors() {
    local n
    for n in "${!names[@]}"; do
        is_lost "${names[n]}" || "$1" "${uris[n]}" "${names[n]}"
    done
}

# Usage: session URI [OPTION...]
session() {
    psql -XqAtw -v ON_ERROR_STOP=1 -v VERBOSITY="${VERBOSITY:-terse}" -d "$1" \
        -c "$SESSION_SETTINGS" "${@:2}"
}

exclusive_session() { session "$1" -c "$EXCLUDE_OTHER_RUNS" "${@:2}"; }

# Usage: holds URI CONDITION. A server that cannot answer ends the script.
holds() {
    local answer
    answer=$(exclusive_session "$1" -c "SELECT $2") || exit
    [ "$answer" = t ]
}

is_installed() { holds "$1" "to_regnamespace('shardlab') IS NOT NULL"; }

require_answer() {
    session "$1" || fail "$2 does not answer; if it is lost for good, see LOST in runbook.md"
}

check_version() {
    local version
    version=$(psql -XAtw -d "$1" -c "SHOW server_version_num")
    [ "$version" -ge 150000 ] || fail "row filters need PostgreSQL 15 or later on every server"
}

# Usage: install URI CHECK. The routines stay only if the statement CHECK succeeds. It may use
# the user's lists as variables of psql.
install() {
    local plan part files=()
    check_version "$1"
    plan="plan $(cksum < migration-plan.sql)"
    if is_installed "$1"; then
        holds "$1" "shardlab.is_done('$plan') AND NOT shardlab.is_done('clean-up')" ||
            fail "a server holds another migration, or one that has been cleaned up"
        return
    fi
    for part in common plan coverage partitions checks fence triggers keys backfill sequences \
        behavior replication servers missing-keys conflicts stalls control switch compare repair \
        force integrity clean-up; do
        files+=(-f "migration-$part.sql")
    done
    exclusive_session "$1" --single-transaction "${files[@]}" \
        -c "CALL shardlab.check_server(${#shards[@]})" -f - -c "CALL shardlab.record('$plan')" \
        <<< "\\getenv leave_behind LEAVE_BEHIND
            \\getenv reviewed REVIEWED
            $2"
}

# Usage: once URI NAME OPTION... Runs files in one transaction, unless that has committed before.
once() {
    holds "$1" "shardlab.is_done('$2')" ||
        exclusive_session "$1" --single-transaction --output /dev/null \
            -c "CALL shardlab.use_public_schema()" "${@:3}" -c "CALL shardlab.record('$2')"
}

# Calls a procedure on the server that controls the step, once that has connected to all servers.
control() {
    local controller=coordinator uri=$TARGET
    ! is_lost coordinator || controller=source uri=$SOURCE
    is_installed "$uri" || fail "the $controller has not been prepared, or has been cleaned up"
    session "$uri" -v controller="$controller" -f - -c "CALL shardlab.$1()" <<'EOF_SQL'
CREATE EXTENSION IF NOT EXISTS dblink SCHEMA shardlab;
\getenv source SOURCE
\getenv target TARGET
\getenv shards SHARDS
\getenv lost LOST
\getenv leave_behind LEAVE_BEHIND
\getenv settings SESSION_SETTINGS
\getenv exclusion EXCLUDE_OTHER_RUNS
\getenv pause_limit PAUSE_LIMIT_MS
\getenv keys_quiet KEYS_QUIET_SECONDS
SET shardlab.source = :'source'; SET shardlab.target = :'target'; SET shardlab.shards = :'shards';
SET shardlab.session_settings = :'settings'; SET shardlab.pause_limit_ms = :'pause_limit';
SET shardlab.lost = :'lost'; SET shardlab.leave_behind = :'leave_behind';
SET shardlab.controller = :'controller'; SET shardlab.keys_quiet_seconds = :'keys_quiet';
CALL shardlab.connect(:'exclusion');
EOF_SQL
}

step_backfill() {
    install "$SOURCE" "CALL shardlab.check_source(:'leave_behind', :'reviewed')"
    exclusive_session "$SOURCE" -v pages="$BATCH_PAGES" -v delay="$BATCH_DELAY_MS" -f - <<'EOF_SQL'
SET shardlab.batch_pages = :'pages'; SET shardlab.batch_delay_ms = :'delay';
CALL shardlab.prepare_source();
CALL shardlab.fill_source();
SELECT shardlab.row_id_index_statements() \gexec
CALL shardlab.finish_source();
EOF_SQL
}

step_create() {
    local uri n address addresses=() parameters=""
    for uri in "${shards[@]}" "$TARGET"; do
        install "$uri" "CALL shardlab.check_empty()"
        once "$uri" types -f types.sql
    done
    for n in "${!shards[@]}"; do
        echo "Creating the tables of shard $n"
        once "${shards[n]}" tables -f "shard-$n.sql" \
            -c "CALL shardlab.guard_target(is_shard => true)" -c "CALL shardlab.record('shard_$n')"
        address=$(session "${shards[n]}" -c '\echo :HOST' -c '\echo :PORT' -c '\echo :DBNAME' \
            -c '\echo :USER')
        { read -r host; read -r port; read -r database; read -r user; } <<< "$address"
        addresses+=(-v "host_$n=$host" -v "port_$n=$port" -v "database_$n=$database"
            -v "user_$n=$user" -v "uri_$n=${shards[n]}")
        parameters+="CALL shardlab.copy_uri_parameters('shard_$n', :'uri_$n');"
    done
    echo "Creating the tables of the coordinator"
    once "$TARGET" tables "${addresses[@]}" -c "$HIDE_STATEMENTS" \
        -c '\getenv password SHARD_PASSWORD' -f coordinator.sql -f <(echo "$parameters") \
        -c "CALL shardlab.mark_connections(true)" -c "CALL shardlab.check_user_mappings()" \
        -c "CALL shardlab.guard_target(is_shard => false)"
}

# Usage: after_load URI SERVER FILE. Replication rests meanwhile, since the two could deadlock.
after_load() {
    holds "$1" "shardlab.is_done('after-load')" && return
    echo "Adding the foreign keys of $2"
    # A refusal must not leave the subscription disabled.
    session "$1" -c "CALL shardlab.use_public_schema()"
    exclusive_session "$1" -c "ALTER SUBSCRIPTION shardlab_forward_$2 DISABLE"
    once "$1" after-load -f "$3" -c "CALL shardlab.analyze_tables()"
    exclusive_session "$1" -c "ALTER SUBSCRIPTION shardlab_forward_$2 ENABLE"
}

step_copy() {
    local n
    control copy_rows
    for n in "${!shards[@]}"; do
        after_load "${shards[n]}" "shard_$n" "shard-$n-after-load.sql"
    done
    after_load "$TARGET" coordinator after-load.sql
}

# REDIRECT names an optional program that points the application at the side that takes writes.
redirect() { [ -z "${REDIRECT:-}" ] || "$REDIRECT" "$1"; }

# A server may be named as lost although it answers, for example if only its slot is lost.
close_lost_servers() {
    local n
    for n in "${!names[@]}"; do
        if is_lost "${names[n]}" && ! session "${uris[n]}" -v pairing="$1" -f - &> /dev/null \
            <<< "SELECT 'CALL shardlab.close_gate()' WHERE shardlab.is_done(:'pairing') \\gexec"
        then
            echo "${names[n]} could not be closed; keep all clients away from it if it returns"
        fi
    done
}

check_integrity() { exclusive_session "$SOURCE" -c "CALL shardlab.check_integrity()"; }

# Usage: step_go_back [--accept-data-loss]
step_go_back() {
    ! is_lost source || fail "there is no way back without the source"
    [ -n "$LOST" ] || [ -z "$1" ] || fail "$1 needs the names of the lost servers in LOST"
    on_survivors require_answer
    if [ -z "$LOST" ]; then
        control go_back
    elif [ -z "$1" ]; then
        control describe_losses
        fail "nothing has changed; to go back at this cost, add --accept-data-loss"
    else
        control force_back
    fi
    redirect source
    [ -z "$LOST" ] || close_lost_servers "$(session "$SOURCE" -c "SELECT shardlab.pairing()")"
    control end_way_back
    check_integrity
}

clean_up_server() {
    if is_installed "$1"; then
        exclusive_session "$1" -c "CALL shardlab.clean_up()"
    fi
}

step_clean_up() {
    on_survivors require_answer
    if is_lost coordinator; then
        ! is_installed "$SOURCE" || control end_replication
    elif is_installed "$TARGET" && holds "$TARGET" "shardlab.is_done('tables')"; then
        control end_replication
    fi
    if ! is_lost source && is_installed "$SOURCE"; then
        check_integrity
    fi
    on_survivors clean_up_server
}

# A server that does not answer must not hide the state of the others.
show_status() {
    session "$1" -v name="$2" -f migration-status.sql || { echo "$2 does not answer"; status=1; }
}

[[ -z $LOST || ${1:-} =~ ^(go-back|clean-up|status)$ ]] ||
    fail "only go-back, clean-up and status can run with LOST"
case "$*" in
    backfill) step_backfill ;;
    create) step_create ;;
    copy) step_copy ;;
    compare) control compare ;;
    switch) control switch; redirect target; control replicate_back ;;
    go-back | "go-back --accept-data-loss") step_go_back "${2:-}" ;;
    repair) control repair ;;
    clean-up) step_clean_up ;;
    status) status=0; on_survivors show_status; exit $status ;;
    *)
        fail "expected backfill, create, copy, compare, switch, go-back, repair, clean-up or status"
        ;;
esac
