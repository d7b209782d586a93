-- Floating-point aggregates fail on overflow and keep the sign of zero.

CREATE TABLE m (id int PRIMARY KEY, f float8, r real);
INSERT INTO m VALUES (1, 1e308, 3e38), (2, 1e308, 3e38), (3, '-0', '-0'), (4, 'infinity', 0.5);
SELECT sum(f) FROM m WHERE id < 4;
-- ERROR 22003
SELECT sum(r) FROM m;
-- ERROR 22003
SELECT avg(f) FROM m WHERE id < 4;
-- ERROR 22003
SELECT sum(f) OVER (ORDER BY id) FROM m;
-- ERROR 22003
SELECT var_pop(f) FROM m WHERE id IN (1, 3);
-- ERROR 22003
SELECT corr(f, f) FROM m WHERE id IN (1, 3);
-- ERROR 22003
SELECT sum(f), sum(r), avg(f) FROM m WHERE id = 3;
-- -0 -0 0
SELECT sum(f), avg(f), var_pop(f) FROM m WHERE id > 2;
-- Infinity Infinity NaN
SELECT sum((i / 10.0)::real) FROM generate_series(1, 1000) i;
-- 50050
