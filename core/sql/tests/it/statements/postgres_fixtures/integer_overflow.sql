-- Numeric edge cases: integer overflow, NaN and infinities.

SELECT 2147483647 + 1;
-- ERROR 22003
SELECT 2147483647 + 1 - 1;
-- ERROR 22003
SELECT 2147483647::bigint + 1, 1 + 1 + 2147483647::bigint;
-- 2147483648 2147483649
SELECT 2147483647 + 1 + 1::bigint;
-- ERROR 22003
SELECT (1::bigint + 1) * 2147483647;
-- 4294967294
SELECT 32767::smallint + 1::smallint;
-- ERROR 22003
SELECT 32767::smallint + 1, 2147483648, -2147483648 - 1;
-- ERROR 22003
SELECT -(-2147483648);
-- 2147483648
SELECT -((-2147483648)::int);
-- ERROR 22003
SELECT abs((-2147483648)::int);
-- ERROR 22003
SELECT 1 << 31, 1 << 10, 1::bigint << 31;
-- -2147483648 1024 2147483648
SELECT 50000 * 50000;
-- ERROR 22003
SELECT (-2147483648)::int / -1;
-- ERROR 22003
SELECT count(*) * 2147483647 FROM generate_series(1, 3);
-- 6442450941
SELECT sum(a), avg(a) FROM (VALUES (2147483647), (2147483647)) AS v(a);
-- 4294967294 2147483647.00000000
SELECT sum(a * 2) FROM (VALUES (1073741824)) AS v(a);
-- ERROR 22003
CREATE TABLE n (id INTEGER PRIMARY KEY, small SMALLINT, big BIGINT, x DOUBLE PRECISION);
INSERT INTO n VALUES (1, 32767, 1, 'NaN'), (2, 2, 2147483647, 'Infinity'), (3, 3, 3, '-inf'), (4, 4, 4, 1.5), (5, 5, 5, 'NaN'), (6, 6, 6, NULL);
SELECT id + 2147483640 FROM n WHERE id < 6 ORDER BY id;
-- 2147483641
-- 2147483642
-- 2147483643
-- 2147483644
-- 2147483645
SELECT id + 2147483642 FROM n;
-- ERROR 22003
SELECT small + small FROM n;
-- ERROR 22003
SELECT id + big + 2147483640 FROM n ORDER BY id;
-- 2147483642
-- 4294967289
-- 2147483646
-- 2147483648
-- 2147483650
-- 2147483652
SELECT id FROM n WHERE id = 3::bigint OR id = 4::smallint ORDER BY id;
-- 3
-- 4
UPDATE n SET id = id * 1000000000;
-- ERROR 22003
UPDATE n SET small = small + 1;
-- ERROR 22003
INSERT INTO n VALUES (2147483648, 1, 1, 1);
-- ERROR 22003
SELECT id, x FROM n ORDER BY x, id;
-- 3 -Infinity
-- 4 1.5
-- 2 Infinity
-- 1 NaN
-- 5 NaN
-- 6 -
SELECT x, count(*) FROM n GROUP BY x ORDER BY x;
-- -Infinity 1
-- 1.5 1
-- Infinity 1
-- NaN 2
-- - 1
SELECT sum(x), avg(x), min(x), max(x) FROM n;
-- NaN NaN -Infinity NaN
SELECT sum(x), avg(x), min(x), max(x) FROM n WHERE id IN (2, 3);
-- NaN NaN -Infinity Infinity
SELECT id, x * 2, x - 1, -x, x / 0.5 FROM n ORDER BY id;
-- 1 NaN NaN NaN NaN
-- 2 Infinity Infinity -Infinity Infinity
-- 3 -Infinity -Infinity Infinity -Infinity
-- 4 3 0.5 -1.5 3
-- 5 NaN NaN NaN NaN
-- 6 - - - -
SELECT a.id, b.id FROM n a JOIN n b ON a.x = b.x ORDER BY a.id, b.id;
-- 1 1
-- 1 5
-- 2 2
-- 3 3
-- 4 4
-- 5 1
-- 5 5
SELECT id FROM n WHERE x > 1e308 ORDER BY id;
-- 1
-- 2
-- 5
SELECT 'Infinity'::float8 - 'Infinity'::float8, 'Infinity'::float8 * 0, 'NaN'::float8 / 0, 1 / 'Infinity'::float8;
-- NaN NaN NaN 0
SELECT 'NaN'::float8 = 'NaN', 'NaN'::float8 > 'Infinity', 5 < 'NaN'::float8;
-- t t t
SELECT floor('Infinity'::float8), ceil('-Infinity'::float8), abs('-Infinity'::float8), sign('NaN'::float8);
-- Infinity -Infinity Infinity 0
SELECT '1e400'::float8;
-- ERROR 22003
SELECT '1e-400'::float8;
-- ERROR 22003
SELECT 1e300::float8 * 1e300::float8;
-- ERROR 22003
SELECT 1e-300::float8 * 1e-300::float8;
-- ERROR 22003
SELECT 'Infinity'::float8::int;
-- ERROR 22003
SELECT round(1.5::float8, 1);
-- ERROR 42883
SELECT trunc(1.5::float8, 1);
-- ERROR 42883
SELECT round(1.25, 1), round(5, 1), round(2.5::float8);
-- 1.3 5.0 2
SELECT a, lag(a, 1, 0.5) OVER (ORDER BY a) FROM (VALUES (1), (2)) AS v(a) ORDER BY a;
-- 1 0.5
-- 2 1
SELECT a, lead(a, 1, 7) OVER (ORDER BY a) FROM (VALUES (1.5), (2.25)) AS v(a) ORDER BY a;
-- 1.5 2.25
-- 2.25 7
SELECT a, lag(a, 1, '2020-01-01') OVER (ORDER BY a) FROM (VALUES (DATE '2021-01-01'), ('2022-01-01')) AS v(a) ORDER BY a;
-- 2021-01-01 2020-01-01
-- 2022-01-01 2021-01-01
SELECT lead(a, 1, 'q') OVER (ORDER BY a) FROM (VALUES (1), (2)) AS v(a);
-- ERROR 22P02
