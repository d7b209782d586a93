-- SET, SHOW and the functions that read and write variables.

SET statement_timeout = 60000;
SHOW statement_timeout;
-- 1min
SET lock_timeout = 'soon';
-- ERROR 22023
SELECT current_setting('app.tenant', true);
-- -
SELECT current_setting('app.tenant');
-- ERROR 42704
SET app.tenant = 'One';
BEGIN ISOLATION LEVEL REPEATABLE READ;
SHOW TRANSACTION ISOLATION LEVEL;
-- repeatable read
SELECT set_config('app.tenant', '2', true);
-- 2
SAVEPOINT s;
SET app.tenant = 3;
ROLLBACK TO s;
SELECT current_setting('app.tenant')::int + 1;
-- 3
COMMIT;
SHOW app.tenant;
-- One
BEGIN;
SET app.tenant = 4;
DISCARD ALL;
-- ERROR 25001
COMMIT;
SHOW app.tenant;
-- One
SET SESSION CHARACTERISTICS AS TRANSACTION ISOLATION LEVEL SERIALIZABLE;
CREATE TABLE t (id int PRIMARY KEY);
INSERT INTO t VALUES (1), (2), (3) RETURNING current_setting('transaction_isolation');
-- serializable
-- serializable
-- serializable
RESET ALL;
SELECT current_setting('transaction_isolation'), current_setting('app.tenant') = '', current_schema;
-- read committed t public
SET session.tenant = +1;
SET local.tenant = 2;
SET role.tenant = local;
SELECT current_setting('session.tenant'), current_setting('local.tenant'), current_setting('role.tenant');
-- 1 2 local
