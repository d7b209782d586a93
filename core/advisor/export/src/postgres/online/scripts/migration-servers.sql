-- Connects a step to all servers of the migration, and checks that they belong together.
--
-- A step runs on the coordinator, or on the source if the coordinator is lost. From there it
-- reaches every server through dblink, including its own. The connections stay open for the whole
-- step, so a pause costs only a few round trips. They close if the step is interrupted, which
-- releases its locks. The calling transaction never writes, because creating a slot waits for all
-- transactions that have.

CREATE VIEW shardlab.all_servers (name, shard, uri) AS
VALUES ('source', NULL::integer, current_setting('shardlab.source')),
    ('coordinator', NULL, current_setting('shardlab.target'))
UNION ALL
SELECT 'shard_' || number - 1, number::integer - 1, uri
FROM string_to_table(current_setting('shardlab.shards'), ' ') WITH ORDINALITY AS s (uri, number);

-- Whether the user has named a server in LOST.
CREATE FUNCTION shardlab.is_lost(server text) RETURNS boolean LANGUAGE sql STABLE
RETURN server = ANY (string_to_array(current_setting('shardlab.lost'), ' '));

CREATE VIEW shardlab.servers AS SELECT * FROM shardlab.all_servers WHERE NOT shardlab.is_lost(name);

-- The servers of the side `source` or `target`, with the coordinator before the shards.
CREATE FUNCTION shardlab.servers_of(side text) RETURNS SETOF text LANGUAGE sql STABLE AS $$
    SELECT name FROM shardlab.servers WHERE (name = 'source') = (side = 'source')
    ORDER BY shard NULLS FIRST
$$;

-- The qualified name of a function of dblink, which the user may have installed in any schema. All
-- calls have arguments of exactly the declared types, so no other function there matches better.
CREATE FUNCTION shardlab.dblink_function(name text) RETURNS text LANGUAGE sql STABLE
RETURN (SELECT format('%s.%I', extnamespace::regnamespace, name) FROM pg_extension
    WHERE extname = 'dblink');

-- Runs a statement on a server, and returns its first value. `server` is the name of a connection,
-- or else a URI. The arguments are those of format().
CREATE FUNCTION shardlab.ask(server text, template text, VARIADIC arguments text[] = '{}')
RETURNS text LANGUAGE plpgsql AS $$
DECLARE
    answer text;
BEGIN
    EXECUTE format('SELECT * FROM %s($1, $2) AS result (answer text)',
        shardlab.dblink_function('dblink'))
        INTO answer USING server, format(template, VARIADIC arguments);
    RETURN answer;
END $$;

-- The advice for a server that cannot connect to another. `reason` is the message of libpq.
CREATE FUNCTION shardlab.connection_problem(client text, server text, reason text) RETURNS text
LANGUAGE sql
RETURN format('%s cannot connect to %s (%s); check the URI, pg_hba.conf, and the .pgpass file of '
    'the account that runs PostgreSQL on %1$s', client, server,
    regexp_replace(reason, '\s+', ' ', 'g'));

CREATE PROCEDURE shardlab.open_connection(connection text, server text) LANGUAGE plpgsql AS $$
DECLARE
    reason text;
    open_connections text[];
BEGIN
    -- A step may pause writes more than once.
    EXECUTE format('SELECT %s()', shardlab.dblink_function('dblink_get_connections'))
        INTO open_connections;
    IF connection = ANY (open_connections) THEN
        RETURN;
    END IF;
    EXECUTE format('SELECT %s($1, $2)', shardlab.dblink_function('dblink_connect'))
        USING connection, (SELECT uri FROM shardlab.servers WHERE name = server);
    PERFORM shardlab.ask(connection, '%s; SET application_name = shardlab_migration',
        current_setting('shardlab.session_settings'));
EXCEPTION WHEN sqlclient_unable_to_establish_sqlconnection THEN
    GET STACKED DIAGNOSTICS reason = PG_EXCEPTION_DETAIL;
    CALL shardlab.fail(
        shardlab.connection_problem(current_setting('shardlab.controller'), server, reason));
END $$;

-- Runs on the source, and fails unless that can connect to a server through dblink.
CREATE PROCEDURE shardlab.check_reach(server text, uri text) LANGUAGE plpgsql AS $$
DECLARE
    reason text;
BEGIN
    CREATE EXTENSION IF NOT EXISTS dblink SCHEMA shardlab;
    PERFORM shardlab.ask(uri, 'SELECT 1');
EXCEPTION WHEN sqlclient_unable_to_establish_sqlconnection THEN
    GET STACKED DIAGNOSTICS reason = PG_EXCEPTION_DETAIL;
    CALL shardlab.fail(shardlab.connection_problem('source', server, reason));
END $$;

CREATE FUNCTION shardlab.exists_on(server text, relation text) RETURNS boolean LANGUAGE sql
RETURN shardlab.ask(server, 'SELECT to_regclass(%L)', relation) IS NOT NULL;

CREATE FUNCTION shardlab.is_open(server text) RETURNS boolean LANGUAGE sql
RETURN NOT shardlab.exists_on(server, 'shardlab.closed');

CREATE FUNCTION shardlab.has_done(server text, step text) RETURNS boolean LANGUAGE sql
RETURN CASE WHEN shardlab.exists_on(server, 'shardlab.steps')
    THEN shardlab.ask(server, 'SELECT shardlab.is_done(%L)', step)::boolean ELSE false END;

CREATE TABLE shardlab.identity AS SELECT gen_random_uuid() AS id;

-- The step that a server records when it joins a coordinator's migration. Streams have the same
-- names in every migration, so another coordinator could otherwise drop them or open the source.
CREATE FUNCTION shardlab.pairing() RETURNS text LANGUAGE sql STABLE
RETURN coalesce((SELECT name FROM shardlab.steps WHERE name ^@ 'paired with'),
    (SELECT 'paired with ' || id FROM shardlab.identity));

CREATE PROCEDURE shardlab.check_membership(server text) LANGUAGE plpgsql AS $$
BEGIN
    IF NOT shardlab.exists_on(server, 'shardlab.steps') THEN
        RETURN;
    END IF;
    IF shardlab.ask(server, 'SELECT name FROM shardlab.steps WHERE name ^@ %L', 'paired with')
        <> shardlab.pairing()
    THEN
        CALL shardlab.fail(format('%s belongs to the migration of another coordinator', server));
    END IF;
    IF starts_with(server, 'shard_') AND NOT shardlab.has_done(server, server) THEN
        CALL shardlab.fail('SHARDS must list the shards in the same order as for `create`');
    END IF;
END $$;

-- Text is hashed as bytes, so routing and checksums need the same encoding everywhere.
CREATE PROCEDURE shardlab.pair_servers() LANGUAGE plpgsql AS $$
BEGIN
    IF (SELECT count(DISTINCT shardlab.ask(name, 'SHOW server_encoding')) FROM shardlab.servers) > 1
    THEN
        CALL shardlab.fail('all databases must have the encoding of the source');
    END IF;
    PERFORM shardlab.ask(name, 'CALL shardlab.record(%L)', shardlab.pairing())
    FROM shardlab.servers;
END $$;

CREATE PROCEDURE shardlab.connect(exclude_other_runs text) LANGUAGE plpgsql AS $$
DECLARE
    server text;
BEGIN
    IF (SELECT count(shard) FROM shardlab.all_servers) <> shardlab.shard_count() THEN
        CALL shardlab.fail(format('SHARDS must list %s URIs', shardlab.shard_count()));
    END IF;
    FOR server IN SELECT name FROM shardlab.servers LOOP
        CALL shardlab.open_connection(server, server);
        PERFORM shardlab.ask(server, '%s', exclude_other_runs);
        CALL shardlab.check_membership(server);
    END LOOP;
END $$;

CREATE PROCEDURE shardlab.require(server text, step text, command text) LANGUAGE plpgsql AS $$
BEGIN
    IF NOT shardlab.has_done(server, step) THEN
        CALL shardlab.fail(format('run `migrate.sh %s` first', command));
    END IF;
END $$;

-- Closed gates prove nothing if the target is a new one, or that of an earlier migration.
CREATE PROCEDURE shardlab.require_copy() LANGUAGE plpgsql AS $$
BEGIN
    IF NOT shardlab.is_lost('coordinator') THEN
        CALL shardlab.require('coordinator', 'after-load', 'copy');
    END IF;
    IF EXISTS (SELECT FROM shardlab.servers WHERE shardlab.has_done(name, 'clean-up')) THEN
        CALL shardlab.fail('this migration has been cleaned up');
    END IF;
    IF NOT shardlab.has_done('source', shardlab.pairing()) THEN
        CALL shardlab.fail('SOURCE is not the database that this target has copied');
    END IF;
END $$;

CREATE FUNCTION shardlab.percent_decoded(encoded text) RETURNS text LANGUAGE sql AS $$
    SELECT convert_from(string_agg(CASE WHEN length(part[1]) = 3
        THEN decode(substr(part[1], 2), 'hex') ELSE convert_to(part[1], 'UTF8') END,
        '' ORDER BY number), 'UTF8')
    FROM regexp_matches(encoded, '%[[:xdigit:]]{2}|.', 'g') WITH ORDINALITY AS parts (part, number)
$$;

-- Gives a foreign server the parameters of its shard's URI. Without them, the application's rows
-- would travel without the protection of a parameter such as `sslmode=verify-full`.
CREATE PROCEDURE shardlab.copy_uri_parameters(server text, uri text) LANGUAGE plpgsql AS $$
DECLARE
    parameter text[];
BEGIN
    FOR parameter IN SELECT regexp_matches(uri, '[?&](\w+)=([^&]+)', 'g') LOOP
        CONTINUE WHEN parameter[1] IN
            ('host', 'port', 'dbname', 'user', 'application_name', 'client_encoding');
        EXECUTE format('ALTER SERVER %I OPTIONS (ADD %I %L)',
            server, parameter[1], shardlab.percent_decoded(parameter[2]));
    END LOOP;
END $$;

-- Adds or removes the option by which a shard recognizes the coordinator's connections. Their
-- application_name would not do, because any session of the coordinator can change it.
CREATE PROCEDURE shardlab.mark_connections(is_marked boolean) LANGUAGE plpgsql AS $$
DECLARE
    mark text := ' -c shardlab.is_from_coordinator=on';
    server text;
    old_options text;
    new_options text;
BEGIN
    FOR server, old_options IN
        SELECT srvname, (SELECT option_value FROM pg_options_to_table(srvoptions)
            WHERE option_name = 'options')
        FROM pg_foreign_server WHERE srvname ~ '^shard_\d+$'
    LOOP
        new_options := concat(replace(old_options, mark, ''), CASE WHEN is_marked THEN mark END);
        CONTINUE WHEN new_options = coalesce(old_options, '');
        EXECUTE format('ALTER SERVER %I OPTIONS (%s)', server, CASE
            WHEN new_options = '' THEN 'DROP options'
            WHEN old_options IS NULL THEN format('ADD options %L', new_options)
            ELSE format('SET options %L', new_options) END);
    END LOOP;
END $$;

-- postgres_fdw connects only when a query needs a shard, which could be after the switch. Importing
-- a table that does not exist makes it connect, and changes nothing.
CREATE PROCEDURE shardlab.check_user_mappings() LANGUAGE plpgsql AS $$
DECLARE
    server text;
    reason text;
BEGIN
    FOR shard IN 0..shardlab.shard_count() - 1 LOOP
        server := 'shard_' || shard;
        EXECUTE format('IMPORT FOREIGN SCHEMA shardlab LIMIT TO (nothing)
            FROM SERVER %I INTO shardlab', server);
    END LOOP;
EXCEPTION WHEN sqlclient_unable_to_establish_sqlconnection THEN
    GET STACKED DIAGNOSTICS reason = PG_EXCEPTION_DETAIL;
    CALL shardlab.fail(shardlab.connection_problem('coordinator', server, reason)
        || ', or the password of the user mapping, which `create` takes from SHARD_PASSWORD');
END $$;
