-- The operand and result types of operators, alternatives, typed NULLs and domains.

CREATE TABLE m (id int PRIMARY KEY, n numeric, r real, v varchar(5), y bytea, b bool, j json);
INSERT INTO m VALUES (1, 2.50, 0.1, 'ab ', '\x61', true, '1'), (2, 1, 0.2, 'x', '\xff', NULL, '2');
SELECT nullif(1, 2.0) / 2, nullif(id, 2.0) / 2, nullif(n, r), nullif('1', 2.5) / 2 FROM m;
-- 0.50000000000000000000 - 1 0.50000000000000000000
-- 0.50000000000000000000 0.50000000000000000000 2.5 0.50000000000000000000
SELECT pg_typeof(nullif(id, r)), pg_typeof(nullif(r, n)), pg_typeof(nullif(id, 1::bigint)), pg_typeof(nullif(v, v)), pg_typeof(nullif(NULL, 1::smallint)), pg_typeof(nullif('a', 'b')) FROM m;
-- double precision real integer text smallint text
-- double precision real integer text smallint text
SELECT '\xff'::bytea || '5A'::text, '\xff'::bytea || '5A', v || y, y || y || v || y FROM m;
-- \xff5A \xff3541 ab \x61 \x6161ab \x61
-- \xff5A \xff3541 x\xff \xffffx\xff
SELECT ARRAY[1] || '2'::text;
-- ERROR 42883
SELECT v || ARRAY[1] FROM m;
-- ERROR 42883
SELECT y || id FROM m;
-- ERROR 42883
SELECT ARRAY[1] || 2.5, ARRAY[1] || '{2}', ARRAY['a'] || v FROM m;
-- {1,2.5} {1,2} {a,"ab "}
-- {1,2.5} {1,2} {a,x}
SELECT pg_typeof(ROW(1, NULL) = ROW(1, NULL)), pg_typeof((1, NULL) IN ((1, 2))), pg_typeof((SELECT 1 = NULL)), pg_typeof((SELECT NULL LIKE 'a'));
-- boolean boolean boolean boolean
SELECT 1 WHERE coalesce(1 = NULL::int, NULL);
SELECT 1 = NULL UNION SELECT 1;
-- ERROR 42804
SELECT coalesce(1 + NULL, '2') / 4, coalesce(1.0 + NULL, 2) / 4, coalesce(-NULL::float8, 2) / 4;
-- 0 0.50000000000000000000 0.5
SELECT pg_typeof(x), pg_typeof(y) FROM (SELECT now() + NULL x, now() - NULL y) q;
-- timestamp with time zone interval
SELECT NULL::text IN (1, 2);
-- ERROR 42883
SELECT NULL::date = 1;
-- ERROR 42883
SELECT '7' / 2 * 1.0, 7 / '2' * 1.0, 7.0 / '2', pg_typeof(3::smallint + '1');
-- 3.0 3.0 3.5000000000000000 smallint
SELECT 32767::smallint + '1';
-- ERROR 22003
SELECT r IN (0.1, 0.3), r IN (0.1), '1.5' IN (1, 1.5), id IN ('1.0', 2.5) FROM m;
-- f f t f
-- t f t t
SELECT '1' BETWEEN 0 AND 1.5, 9007199254740993 BETWEEN 1::float8 AND 9007199254740992;
-- t f
SELECT n + 1e-20 NOT BETWEEN 0::float8 AND 1 FROM m;
-- t
-- t
SELECT pg_typeof(coalesce(3::smallint, '1')), pg_typeof(CASE WHEN b THEN v ELSE 'a'::text END), pg_typeof(greatest(id, n, r)) FROM m;
-- smallint text real
-- smallint text real
VALUES (date '2020-01-01'), (timestamp '2020-01-02'), (timestamptz '2020-01-03');
-- 2020-01-01 00:00:00+00
-- 2020-01-02 00:00:00+00
-- 2020-01-03 00:00:00+00
SELECT pg_typeof(max(v)), pg_typeof(ntile(2) OVER ()), abs('-1') FROM m;
-- text integer 1
SELECT max(b) FROM m;
-- ERROR 42883
SELECT min(y) FROM m;
-- ERROR 42883
SELECT string_agg(id, ',') FROM m;
-- ERROR 42883
SELECT count(DISTINCT j) FROM m;
-- ERROR 42883
SELECT greatest(j, j) FROM m;
-- ERROR 42883
SELECT ~n FROM m;
-- ERROR 42883
SELECT -v FROM m WHERE false;
-- ERROR 42883
SELECT NULL::int IS TRUE;
-- ERROR 42804
SELECT ntile(n) OVER () FROM m;
-- ERROR 42883
SELECT id FROM m ORDER BY 'x';
-- ERROR 42601
SELECT count(*) FROM m GROUP BY 1.5;
-- ERROR 42601
SELECT 'a' LIKE 'a\', 'ab' LIKE 'b\', 'a\' LIKE 'a\\';
-- f f t
SELECT 'ab' LIKE 'a\';
-- ERROR 22025
SELECT v LIKE '%!' ESCAPE '!' FROM m;
-- ERROR 22025
SELECT v LIKE ANY (ARRAY['\']) FROM m;
-- ERROR 22025
SELECT 'a' LIKE 'a' ESCAPE 'xy';
-- ERROR 22025
SELECT id FROM m ORDER BY id FETCH FIRST ROW ONLY;
-- 1
CREATE DOMAIN positive AS int DEFAULT 5 CHECK (VALUE > 0);
CREATE TABLE d (p positive);
INSERT INTO d VALUES (1);
SELECT pg_typeof(CASE WHEN p > 0 THEN p ELSE 2::positive END), pg_typeof(CASE WHEN p > 0 THEN p END), pg_typeof((SELECT p)), pg_typeof(nullif(p, p)), pg_typeof(ARRAY[p]), pg_typeof((ARRAY[p])[1]), pg_typeof(lag(p) OVER ()) FROM d;
-- positive integer positive integer positive[] positive positive
SELECT pg_typeof(max(p)), pg_typeof(array_agg(p)) FROM d;
-- integer positive[]
SELECT pg_typeof(x), pg_typeof(y) FROM (SELECT 1::positive x, p y FROM d UNION ALL SELECT p, 1 FROM d) u;
-- positive integer
-- positive integer
SELECT pg_typeof(column1) FROM (VALUES (1::positive)) q;
-- positive
CREATE TABLE copied AS SELECT p, 2::positive q FROM d;
INSERT INTO copied VALUES (-1, 1);
-- ERROR 23514
INSERT INTO copied VALUES (1, -1);
-- ERROR 23514
INSERT INTO copied DEFAULT VALUES;
TABLE copied;
-- 1 2
-- 5 5
