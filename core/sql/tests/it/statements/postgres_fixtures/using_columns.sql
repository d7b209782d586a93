-- The merged column of JOIN ... USING, whose side depends on the exact types and their modifiers.

CREATE DOMAIN amount AS numeric;
CREATE DOMAIN price AS numeric(5,2);
CREATE TABLE n (i int, big bigint, plain numeric, two numeric(5,2), three numeric(6,3), a amount, p price);
INSERT INTO n VALUES (1, 1, 1.0, 1, 1, 1.0000, 1);
SELECT k FROM (SELECT 1 k) l JOIN (SELECT 1::numeric(5,2) k) r USING (k);
-- 1
SELECT k FROM (SELECT 1::numeric(5,2) k) l JOIN (SELECT 1 k) r USING (k);
-- 1.00
SELECT k FROM (SELECT 1::numeric(5,2) k) l JOIN (SELECT 1.0 k) r USING (k);
-- 1.0
SELECT k FROM (SELECT 1.0 k) l JOIN (SELECT 1::numeric(5,2) k) r USING (k);
-- 1.0
SELECT k FROM (SELECT 1::numeric(5,2) k) l JOIN (SELECT 1::numeric(6,3) k) r USING (k);
-- 1.00
SELECT k FROM (SELECT 1 k) l JOIN (SELECT 1::numeric(5,2) + 0 k) r USING (k);
-- 1.00
SELECT k FROM (SELECT 1 k) l JOIN (SELECT abs(1::numeric(5,2)) k) r USING (k);
-- 1.00
SELECT k FROM (SELECT 1 k) l JOIN (SELECT (SELECT 1::numeric(5,2)) k) r USING (k);
-- 1
SELECT k FROM (SELECT 1 k) l JOIN (SELECT coalesce(1::numeric(5,2), 1::numeric(5,2)) k) r USING (k);
-- 1
SELECT k FROM (SELECT 1 k) l JOIN (SELECT coalesce(1::numeric(5,2), NULL) k) r USING (k);
-- 1.00
SELECT k FROM (SELECT 1 k) l JOIN (SELECT nullif(1::numeric(5,2), 2) k) r USING (k);
-- 1
SELECT k FROM (SELECT 1 k) l JOIN (SELECT greatest(1::numeric(5,2), 0) k) r USING (k);
-- 1.00
SELECT k FROM (SELECT 1 k) l JOIN (SELECT CASE WHEN true THEN 1::numeric(5,2) END k) r USING (k);
-- 1.00
SELECT k FROM (SELECT 1 k) l JOIN (SELECT CASE WHEN true THEN 1::numeric(5,2) ELSE 1::numeric(5,2) END k) r USING (k);
-- 1
SELECT k FROM (SELECT 1 k) l JOIN (SELECT '1'::numeric(5,2) k) r USING (k);
-- 1
SELECT k FROM (SELECT 1 k) l JOIN (SELECT 1::numeric(5,2)::numeric k) r USING (k);
-- 1.00
SELECT k FROM (SELECT 1 k) l JOIN (SELECT (ARRAY[1::numeric(5,2)])[1] k) r USING (k);
-- 1
SELECT k FROM (SELECT 1 k) l JOIN (SELECT ('{1}'::numeric(5,2)[])[1] k) r USING (k);
-- 1
SELECT k FROM (SELECT '{1}'::numeric(5,2)[] k) l JOIN (SELECT '{1.0}'::numeric[] k) r USING (k);
-- {1.0}
SELECT k FROM (SELECT 'a'::char(3) k) l JOIN (SELECT 'a '::bpchar k) r USING (k);
-- a 
SELECT k FROM (SELECT 'a'::char(3) k) l JOIN (SELECT 'a'::char(5) k) r USING (k);
-- a  
SELECT k FROM (SELECT 'a'::varchar(3) k) l JOIN (SELECT 'a'::char(5) k) r USING (k);
-- a
SELECT k FROM (SELECT i k FROM n) l JOIN (SELECT two k FROM n) r USING (k);
-- 1
SELECT k FROM (SELECT two k FROM n) l JOIN (SELECT plain k FROM n) r USING (k);
-- 1.0
SELECT k FROM (SELECT two k FROM n) l JOIN (SELECT three k FROM n) r USING (k);
-- 1.00
SELECT k FROM (SELECT i k FROM n) l JOIN (SELECT a k FROM n) r USING (k);
-- 1
SELECT k FROM (SELECT a k FROM n) l JOIN (SELECT plain k FROM n) r USING (k);
-- 1.0
SELECT k FROM (SELECT p k FROM n) l JOIN (SELECT two k FROM n) r USING (k);
-- 1.00
SELECT k FROM (SELECT p k FROM n) l JOIN (SELECT plain k FROM n) r USING (k);
-- 1.0
SELECT k FROM (SELECT i k FROM n) l JOIN (SELECT max(two) OVER () k FROM n) r USING (k);
-- 1.00
SELECT k FROM (SELECT i k FROM n) l JOIN (SELECT first_value(two) OVER () k FROM n) r USING (k);
-- 1.00
SELECT k FROM (SELECT i k FROM n) l JOIN (SELECT coalesce(two, 0::numeric(5,2)) k FROM n) r USING (k);
-- 1
SELECT k FROM (SELECT i k FROM n) l JOIN (SELECT CASE WHEN i = 1 THEN two END k FROM n) r USING (k);
-- 1.00
SELECT k FROM (SELECT i k FROM n) l JOIN (SELECT unnest(ARRAY[two]) k FROM n) r USING (k);
-- 1.00
SELECT k FROM (SELECT 1 k) l JOIN (VALUES (1::numeric(5,2))) r (k) USING (k);
-- 1
SELECT k FROM (SELECT 1 k) l JOIN (VALUES (1::numeric(5,2)), (NULL)) r (k) USING (k);
-- 1.00
SELECT k FROM (SELECT 1 k) l JOIN (SELECT 1::numeric(5,2) UNION SELECT 1::numeric(5,2)) r (k) USING (k);
-- 1
SELECT k FROM (SELECT 1 k) l JOIN (SELECT 1::numeric(5,2) UNION SELECT NULL) r (k) USING (k);
-- 1.00
SELECT k FROM (SELECT 1 k) l JOIN (SELECT 1::numeric(5,2) UNION SELECT '2') r (k) USING (k);
-- 1.00
SELECT k FROM (SELECT 1 k) l JOIN (SELECT 1::numeric(5,2) k) r USING (k);
-- 1
SELECT k + 2147483647, pg_typeof(k) FROM (SELECT i k FROM n) l JOIN (SELECT big k FROM n) r USING (k);
-- 2147483648 bigint
SELECT k, pg_typeof(k) FROM (SELECT p k FROM n) l JOIN (SELECT two k FROM n) r USING (k);
-- 1.00 numeric
SELECT k FROM (SELECT two k FROM n) l JOIN (SELECT three k FROM n) r USING (k) JOIN (SELECT 1.0 k) s USING (k);
-- 1.00
SELECT k FROM (SELECT 1 k) l LEFT JOIN (SELECT 1::numeric(5,2) k) r USING (k);
-- 1
SELECT k + 2147483647, pg_typeof(k) FROM (SELECT i k FROM n) l LEFT JOIN (SELECT big k FROM n) r USING (k);
-- 2147483648 bigint
SELECT k, pg_typeof(k) FROM (SELECT p k FROM n) l LEFT JOIN (SELECT two k FROM n) r USING (k);
-- 1.00 numeric
SELECT k FROM (SELECT two k FROM n) l LEFT JOIN (SELECT three k FROM n) r USING (k) JOIN (SELECT 1.0 k) s USING (k);
-- 1.00
SELECT k FROM (SELECT 1 k) l RIGHT JOIN (SELECT 1::numeric(5,2) k) r USING (k);
-- 1.00
SELECT k + 2147483647, pg_typeof(k) FROM (SELECT i k FROM n) l RIGHT JOIN (SELECT big k FROM n) r USING (k);
-- 2147483648 bigint
SELECT k, pg_typeof(k) FROM (SELECT p k FROM n) l RIGHT JOIN (SELECT two k FROM n) r USING (k);
-- 1.00 numeric
SELECT k FROM (SELECT two k FROM n) l RIGHT JOIN (SELECT three k FROM n) r USING (k) JOIN (SELECT 1.0 k) s USING (k);
-- 1.000
SELECT k FROM (SELECT 1 k) l FULL JOIN (SELECT 1::numeric(5,2) k) r USING (k);
-- 1
SELECT k + 2147483647, pg_typeof(k) FROM (SELECT i k FROM n) l FULL JOIN (SELECT big k FROM n) r USING (k);
-- 2147483648 bigint
SELECT k, pg_typeof(k) FROM (SELECT p k FROM n) l FULL JOIN (SELECT two k FROM n) r USING (k);
-- 1.00 numeric
SELECT k FROM (SELECT two k FROM n) l FULL JOIN (SELECT three k FROM n) r USING (k) JOIN (SELECT 1.0 k) s USING (k);
-- 1.00
SELECT k, pg_typeof(k) FROM (SELECT p k FROM n) l JOIN (SELECT p k FROM n) r USING (k);
-- 1.00 price
SELECT * FROM (SELECT 1 k) l NATURAL JOIN (SELECT 1::numeric(5,2) k) r;
-- 1
CREATE TABLE copied AS SELECT 1::numeric(5,2) k;
INSERT INTO copied VALUES (2.345);
SELECT k FROM copied ORDER BY k;
-- 1.00
-- 2.35
CREATE TABLE mixed AS SELECT two k FROM n UNION SELECT '2.345';
SELECT k FROM mixed ORDER BY k;
-- 1.00
-- 2.345
SELECT coalesce(NULL::numeric(5,2), '2.345'), nullif(1.005::numeric(5,2), 1), 1.005::numeric(5,2)::numeric(5,1);
-- 2.345 1.01 1.0
SELECT 1000.00::numeric(5,2);
-- ERROR 22003
SELECT * FROM (SELECT '24 hours'::interval(3) a) x JOIN (SELECT '1 day'::interval a) y USING (a);
-- 1 day
SELECT * FROM (SELECT '24 hours'::interval a) x JOIN (SELECT '1 day'::interval(3) a) y USING (a);
-- 24:00:00
SELECT * FROM (SELECT '24 hours'::interval(3) a) x JOIN (SELECT '1 day'::interval(3) a) y USING (a);
-- 24:00:00
CREATE TABLE rounded AS SELECT '00:00:01.24'::time(1) t;
INSERT INTO rounded VALUES ('00:00:02.26');
SELECT t FROM rounded ORDER BY t;
-- 00:00:01.2
-- 00:00:02.3
