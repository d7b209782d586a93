-- Expressions whose literals are equal as values, such as 2 and 2.0, are not interchangeable.

CREATE TABLE s (id int PRIMARY KEY, i int, d timestamp, z timestamptz, f float8, n numeric);
INSERT INTO s VALUES (1, 1, '2020-01-01', NULL, 1, 1.0), (2, 3, '2020-02-01', NULL, 2, 1.00);
SELECT i / 2 FROM s GROUP BY i / 2.0, i;
-- 0
-- 1
SELECT i / 2 FROM s GROUP BY i / 2.0;
-- ERROR 42803
SELECT i * 2.00, i * 2.0, i * 2 FROM s GROUP BY i * 2, i * 2.0, i * 2.00;
-- 2.00 2.0 2
-- 6.00 6.0 6
SELECT sum(i) / 2.0 FROM s GROUP BY id, 2::int;
-- 0.50000000000000000000
-- 1.5000000000000000
SELECT d + interval '30 days' FROM s GROUP BY d + interval '1 month', d;
-- 2020-01-31 00:00:00
-- 2020-03-02 00:00:00
SELECT coalesce(min(z), timestamp '2020-01-01') FROM s GROUP BY id, timestamp '2020-01-01';
-- 2020-01-01 00:00:00+00
-- 2020-01-01 00:00:00+00
SELECT coalesce(min(z), timestamptz '2020-01-01') FROM s GROUP BY id, date '2020-01-01';
-- 2020-01-01 00:00:00+00
-- 2020-01-01 00:00:00+00
SELECT f * '-0'::float8, f * '0'::float8 FROM s GROUP BY f * '0'::float8, f;
-- -0 0
-- -0 0
SELECT ARRAY[1.0], ARRAY[1.00], ARRAY[1] FROM s GROUP BY ARRAY[1.00], id;
-- {1.0} {1.00} {1}
-- {1.0} {1.00} {1}
SELECT '[1.0]'::jsonb, '[1.00]'::jsonb FROM s GROUP BY '[1]'::jsonb;
-- [1.0] [1.00]
SELECT ROW(1.0), ROW(1) FROM s GROUP BY ROW(1.00);
-- (1.0) (1)
SELECT count(*), 'a', NULL::int FROM s GROUP BY 'a'::text, NULL::int;
-- 2 a -
SELECT sum(i) + 1, 1::int FROM s GROUP BY ROLLUP (2);
-- 5 -
-- 5 1
SELECT i / 2, i / 2.0, grouping(i / 2, i / 2.0) FROM s GROUP BY GROUPING SETS ((i / 2), (i / 2.0));
-- - 0.50000000000000000000 2
-- - 1.5000000000000000 2
-- 0 - 1
-- 1 - 1
SELECT grouping(i / 2.0) FROM s GROUP BY ROLLUP (i / 2);
-- ERROR 42803
SELECT sum(i / 2), sum(i / 2.0), sum(i * 1.0), sum(i * 1.00) FROM s;
-- 1 2.00000000000000000000 4.0 4.00
SELECT max(d + interval '1 month'), max(d + interval '30 days') FROM s;
-- 2020-03-01 00:00:00 2020-03-02 00:00:00
SELECT array_agg(DISTINCT i / 2 ORDER BY i / 2.0) FROM s;
-- ERROR 42P10
SELECT sum(i / 2) OVER (), sum(i / 2.0) OVER () FROM s;
-- 1 2.00000000000000000000
-- 1 2.00000000000000000000
SELECT count(*) OVER (ORDER BY d RANGE interval '1 month' PRECEDING), count(*) OVER (ORDER BY d RANGE interval '30 days' PRECEDING) FROM s ORDER BY id;
-- 1 1
-- 2 1
SELECT generate_series(1, 2), generate_series(1.0, 2.0);
-- 1 1.0
-- 2 2.0
SELECT id, i / 4 FROM s ORDER BY i / 4.0 DESC, id;
-- 2 0
-- 1 0
SELECT DISTINCT i / 4 FROM s ORDER BY i / 4.0;
-- ERROR 42P10
SELECT DISTINCT ON (i / 4.0) i / 4, id FROM s;
-- 0 1
-- 0 2
SELECT DISTINCT ON (i / 4) id FROM s ORDER BY i / 4.0;
-- ERROR 42P10
SELECT i / 2 AS x, i / 2.0 AS x FROM s ORDER BY x;
-- ERROR 42702
SELECT i FROM s GROUP BY i, i / 2 HAVING i / 2.0 = 0.5;
-- 1
SELECT a.n, b.n FROM s a JOIN s b ON a.n = b.n WHERE a.n = 1 AND a.id < b.id;
-- 1.0 1.00
SELECT a.x::text, b.x::text FROM (VALUES (interval '1 month')) a (x) JOIN (VALUES (interval '30 days')) b (x) ON a.x = b.x;
-- 1 mon 30 days
SELECT id FROM s WHERE i / 2 = 0 AND id = 1 OR i / 2.0 = 0 AND id = 2;
-- 1
SELECT count(DISTINCT id), sum(DISTINCT i / 4), sum(DISTINCT i / 4.0) FROM s;
-- 2 0 1.00000000000000000000
CREATE TABLE e (id int PRIMARY KEY, i int, d timestamp);
CREATE UNIQUE INDEX ON e ((i / 2));
CREATE UNIQUE INDEX ON e (d) WHERE i / 2 = 1;
INSERT INTO e VALUES (1, 3, '2020-01-01');
INSERT INTO e VALUES (2, 2, NULL) ON CONFLICT ((i / 2.0)) DO NOTHING;
-- ERROR 42P10
INSERT INTO e VALUES (2, 2, NULL) ON CONFLICT ((i / 2)) DO NOTHING;
INSERT INTO e VALUES (2, 2, NULL) ON CONFLICT (d) WHERE i / 2.0 = 1 DO NOTHING;
-- ERROR 42P10
TABLE e;
-- 1 3 2020-01-01 00:00:00
SELECT id + 1 + 2, id + 1 - i FROM s GROUP BY id + 1, i;
-- 4 1
-- 5 0
SELECT id + 1.0 + 2 FROM s GROUP BY id + 1;
-- ERROR 42803
