-- Dates, timestamps and intervals.

CREATE TABLE e (id INTEGER PRIMARY KEY, d DATE, t TIMESTAMP, i INTERVAL);
INSERT INTO e VALUES (1, '2024-01-31', '2024-01-31 10:30', '1 day'), (2, DATE '2023-12-31', '2024-02-29 23:59:59.5', '1 month 2 days 03:04:05'), (3, '2000-02-29', '1999-12-31', '-3 hours'), (4, NULL, NULL, NULL), (5, '2024-01-31', '2024-03-01 00:00:00', '30 days');
SELECT * FROM e ORDER BY id;
-- 1 2024-01-31 2024-01-31 10:30:00 1 day
-- 2 2023-12-31 2024-02-29 23:59:59.5 1 mon 2 days 03:04:05
-- 3 2000-02-29 1999-12-31 00:00:00 -03:00:00
-- 4 - - -
-- 5 2024-01-31 2024-03-01 00:00:00 30 days
SELECT id, d + 1, d - 31, d + i, t + i, t - i, t - d, d - DATE '2024-01-01' FROM e ORDER BY id;
-- 1 2024-02-01 2023-12-31 2024-02-01 00:00:00 2024-02-01 10:30:00 2024-01-30 10:30:00 10:30:00 30
-- 2 2024-01-01 2023-11-30 2024-02-02 03:04:05 2024-04-01 03:04:04.5 2024-01-27 20:55:54.5 60 days 23:59:59.5 -1
-- 3 2000-03-01 2000-01-29 2000-02-28 21:00:00 1999-12-30 21:00:00 1999-12-31 03:00:00 -60 days -8707
-- 4 - - - - - - -
-- 5 2024-02-01 2023-12-31 2024-03-01 00:00:00 2024-03-31 00:00:00 2024-01-31 00:00:00 30 days 30
SELECT id, i + i, i * 2, i / 2, -i, 1.5 * i FROM e ORDER BY id;
-- 1 2 days 2 days 12:00:00 -1 days 1 day 12:00:00
-- 2 2 mons 4 days 06:08:10 2 mons 4 days 06:08:10 16 days 01:32:02.5 -1 mons -2 days -03:04:05 1 mon 18 days 04:36:07.5
-- 3 -06:00:00 -06:00:00 -01:30:00 03:00:00 -04:30:00
-- 4 - - - - -
-- 5 60 days 60 days 15 days -30 days 45 days
SELECT id FROM e WHERE d = '2024-01-31' ORDER BY id;
-- 1
-- 5
SELECT id FROM e WHERE d IN ('2024-01-31', '2000-02-29') AND t > '2000-01-01' ORDER BY id;
-- 1
-- 5
SELECT id FROM e WHERE d BETWEEN '2023-01-01' AND '2024-01-30' OR i > '1 day' ORDER BY id;
-- 2
-- 5
SELECT id FROM e WHERE t >= DATE '2024-02-29' ORDER BY t DESC;
-- 5
-- 2
SELECT a.id, b.id FROM e a JOIN e b ON a.d = b.d ORDER BY 1, 2;
-- 1 1
-- 1 5
-- 2 2
-- 3 3
-- 5 1
-- 5 5
SELECT a.id, b.id FROM e a JOIN e b ON a.t > b.d ORDER BY 1, 2;
-- 1 1
-- 1 2
-- 1 3
-- 1 5
-- 2 1
-- 2 2
-- 2 3
-- 2 5
-- 5 1
-- 5 2
-- 5 3
-- 5 5
SELECT d, count(*), max(t), min(i) FROM e GROUP BY d ORDER BY d;
-- 2000-02-29 1 1999-12-31 00:00:00 -03:00:00
-- 2023-12-31 1 2024-02-29 23:59:59.5 1 mon 2 days 03:04:05
-- 2024-01-31 2 2024-03-01 00:00:00 1 day
-- - 1 - -
SELECT sum(i), avg(i), min(d), max(t), count(DISTINCT d) FROM e;
-- 1 mon 33 days 00:04:05 15 days 18:01:01.25 2000-02-29 2024-03-01 00:00:00 3
SELECT sum(i), avg(i) FROM e WHERE id > 9;
-- - -
SELECT d, sum(i), avg(i) FROM e GROUP BY d ORDER BY d;
-- 2000-02-29 -03:00:00 -03:00:00
-- 2023-12-31 1 mon 2 days 03:04:05 1 mon 2 days 03:04:05
-- 2024-01-31 31 days 15 days 12:00:00
-- - - -
SELECT id, sum(i) OVER (ORDER BY id), lag(d) OVER (ORDER BY id) FROM e ORDER BY id;
-- 1 1 day -
-- 2 1 mon 3 days 03:04:05 2024-01-31
-- 3 1 mon 3 days 00:04:05 2023-12-31
-- 4 1 mon 3 days 00:04:05 2000-02-29
-- 5 1 mon 33 days 00:04:05 -
SELECT date_part('year', d), date_part('month', d), date_part('day', d), date_part('dow', d), date_part('isodow', d), date_part('doy', d), date_part('week', d), date_part('isoyear', d), date_part('quarter', d), date_part('century', d), date_part('decade', d), date_part('epoch', d) FROM e WHERE id <> 4 ORDER BY id;
-- 2024 1 31 3 3 31 5 2024 1 21 202 1706659200
-- 2023 12 31 0 7 365 52 2023 4 21 202 1703980800
-- 2000 2 29 2 2 60 9 2000 1 20 200 951782400
-- 2024 1 31 3 3 31 5 2024 1 21 202 1706659200
SELECT date_part('hour', t), date_part('minute', t), date_part('second', t), date_part('milliseconds', t), date_part('epoch', t) FROM e WHERE id <> 4 ORDER BY id;
-- 10 30 0 0 1706697000
-- 23 59 59.5 59500 1709251199.5
-- 0 0 0 0 946598400
-- 0 0 0 0 1709251200
SELECT date_part('year', i), date_part('month', i), date_part('day', i), date_part('hour', i), date_part('minute', i), date_part('epoch', i), date_part('quarter', i) FROM e WHERE id <> 4 ORDER BY id;
-- 0 0 1 0 0 86400 1
-- 0 1 2 3 4 2775845 1
-- 0 0 0 -3 0 -10800 1
-- 0 0 30 0 0 2592000 1
SELECT extract(year FROM d), EXTRACT(MONTH FROM d), extract('day' FROM t), extract(dow FROM t), extract(hour FROM i) FROM e ORDER BY id;
-- 2024 1 31 3 0
-- 2023 12 29 4 3
-- 2000 2 31 5 -3
-- - - - - -
-- 2024 1 1 5 0
SELECT date_trunc('year', t), date_trunc('quarter', t), date_trunc('month', t), date_trunc('week', t), date_trunc('day', t), date_trunc('hour', t), date_trunc('second', t) FROM e ORDER BY id;
-- 2024-01-01 00:00:00 2024-01-01 00:00:00 2024-01-01 00:00:00 2024-01-29 00:00:00 2024-01-31 00:00:00 2024-01-31 10:00:00 2024-01-31 10:30:00
-- 2024-01-01 00:00:00 2024-01-01 00:00:00 2024-02-01 00:00:00 2024-02-26 00:00:00 2024-02-29 00:00:00 2024-02-29 23:00:00 2024-02-29 23:59:59
-- 1999-01-01 00:00:00 1999-10-01 00:00:00 1999-12-01 00:00:00 1999-12-27 00:00:00 1999-12-31 00:00:00 1999-12-31 00:00:00 1999-12-31 00:00:00
-- - - - - - - -
-- 2024-01-01 00:00:00 2024-01-01 00:00:00 2024-03-01 00:00:00 2024-02-26 00:00:00 2024-03-01 00:00:00 2024-03-01 00:00:00 2024-03-01 00:00:00
SELECT t::date, d::timestamp, d::text || '!', i::text, '2024-02-03'::date, CAST('1 day' AS interval), t::date = d FROM e ORDER BY id;
-- 2024-01-31 2024-01-31 00:00:00 2024-01-31! 1 day 2024-02-03 1 day t
-- 2024-02-29 2023-12-31 00:00:00 2023-12-31! 1 mon 2 days 03:04:05 2024-02-03 1 day f
-- 1999-12-31 2000-02-29 00:00:00 2000-02-29! -03:00:00 2024-02-03 1 day f
-- - - - - 2024-02-03 1 day -
-- 2024-03-01 2024-01-31 00:00:00 2024-01-31! 30 days 2024-02-03 1 day f
SELECT DATE '2024-2-3', DATE '20240203', DATE '2024-02-03 10:00', DATE '2024/02/03', TIMESTAMP '2024-02-03T10:11:12.1234567', TIMESTAMP '2024-02-03 24:00:00', make_date(2024, 2, 3);
-- 2024-02-03 2024-02-03 2024-02-03 2024-02-03 2024-02-03 10:11:12.123457 2024-02-04 00:00:00 2024-02-03
SELECT INTERVAL '3' MONTH, INTERVAL '1.5 months', INTERVAL '1.5 years 2.5 days', INTERVAL '-1 day 02:03', INTERVAL '1 day ago', INTERVAL '90', INTERVAL '2 weeks 1h 30m', INTERVAL '1 year -13 months', INTERVAL '0';
-- 3 mons 1 mon 15 days 1 year 6 mons 2 days 12:00:00 -1 days +02:03:00 -1 days 00:01:30 14 days 01:30:00 -1 mons 00:00:00
SELECT INTERVAL '1 month 3 days' / 2, INTERVAL '1 year' * 0.3, -INTERVAL '1 day 1 hour', INTERVAL '10 days' / 3, INTERVAL '1 month' / 7, INTERVAL '-1 month 5 days' * 1.7;
-- 16 days 12:00:00 3 mons 18 days -1 days -01:00:00 3 days 08:00:00 4 days 06:51:25.6896 -1 mons -13 days +12:00:00
SELECT INTERVAL '1 month' = INTERVAL '30 days', INTERVAL '24 hours' = INTERVAL '1 day', INTERVAL '1 year' > INTERVAL '360 days', INTERVAL '1 year' > INTERVAL '359 days';
-- t t f t
SELECT DATE '2024-01-31' + INTERVAL '1 month', DATE '2024-03-31' - INTERVAL '1 month', TIMESTAMP '2024-02-29 12:00' + INTERVAL '1 year', TIMESTAMP '2024-01-01' - INTERVAL '1 second';
-- 2024-02-29 00:00:00 2024-02-29 00:00:00 2025-02-28 12:00:00 2023-12-31 23:59:59
SELECT DATE '2001-09-28' - '2001-09-01', TIMESTAMP '2001-09-28 10:00' + '1 day', TIMESTAMP '2001-09-28 10:00' - '2001-09-27', INTERVAL '1 day' + '2 hours', INTERVAL '1 day' * '2';
-- 27 2001-09-29 10:00:00 1 day 10:00:00 1 day 02:00:00 2 days
SELECT DATE '2024-01-31' = '2024-01-31 10:00', TIMESTAMP '2024-01-31 10:00' > DATE '2024-01-31', DATE '2024-01-31' = TIMESTAMP '2024-01-31';
-- t t t
SELECT d FROM e UNION SELECT t::date FROM e ORDER BY 1;
-- 1999-12-31
-- 2000-02-29
-- 2023-12-31
-- 2024-01-31
-- 2024-02-29
-- 2024-03-01
-- -
SELECT coalesce(d, '1999-01-01'), greatest(d, DATE '2024-01-01'), CASE WHEN d IS NULL THEN DATE '2024-01-01' ELSE d END FROM e ORDER BY id;
-- 2024-01-31 2024-01-31 2024-01-31
-- 2023-12-31 2024-01-01 2023-12-31
-- 2000-02-29 2024-01-01 2000-02-29
-- 1999-01-01 2024-01-01 2024-01-01
-- 2024-01-31 2024-01-31 2024-01-31
WITH RECURSIVE day AS (SELECT DATE '2024-02-27' AS d UNION ALL SELECT d + 1 FROM day WHERE d < '2024-03-02') SELECT d FROM day ORDER BY d;
-- 2024-02-27
-- 2024-02-28
-- 2024-02-29
-- 2024-03-01
-- 2024-03-02
UPDATE e SET d = d + 365, t = t + INTERVAL '1 hour' WHERE id < 3 RETURNING id, d, t;
-- 1 2025-01-30 2024-01-31 11:30:00
-- 2 2024-12-30 2024-03-01 00:59:59.5
SELECT DATE '2001-09-28' + '1 day';
-- ERROR 42725
SELECT DATE '2024-02-30';
-- ERROR 22008
SELECT DATE 'soon';
-- ERROR 22007
SELECT TIMESTAMP '2024-02-03 25:00';
-- ERROR 22008
SELECT INTERVAL '3 moons';
-- ERROR 22007
SELECT DATE '2024-02-03' * 2;
-- ERROR 42883
SELECT DATE '2024-02-03' + DATE '2024-02-03';
-- ERROR 42883
SELECT INTERVAL '1 day' / 0;
-- ERROR 22012
SELECT DATE '2024-02-03' = 5;
-- ERROR 42883
SELECT 5::date;
-- ERROR 42846
SELECT id FROM e WHERE d;
-- ERROR 42804
SELECT sum(d) FROM e;
-- ERROR 42883
SELECT date_part('hours of it', t) FROM e;
-- ERROR 22023
SELECT make_date(2024, 2, 30);
-- ERROR 22008
INSERT INTO e VALUES (9, '2024-13-01', NULL, NULL);
-- ERROR 22008
SELECT id, greatest(d, '2024-01-01'), least('2001-01-01', d), nullif(d, '2024-01-31'), CASE WHEN id > 3 THEN '2020-02-02' ELSE d END FROM e WHERE id <> 1 ORDER BY id;
-- 2 2024-12-30 2001-01-01 2024-12-30 2024-12-30
-- 3 2024-01-01 2000-02-29 2000-02-29 2000-02-29
-- 4 2024-01-01 2001-01-01 - 2020-02-02
-- 5 2024-01-31 2001-01-01 - 2020-02-02
SELECT DATE '2024-02-03 24:00:00', TIMESTAMP '2024-02-03 24:00:00';
-- 2024-02-03 2024-02-04 00:00:00
SELECT coalesce(d, 'never') FROM e;
-- ERROR 22007
SELECT TIME '040506-08', INTERVAL '1-2 ago', INTERVAL '-2147483648 days' * 1;
-- 04:05:06 -1 years -2 mons -2147483648 days
SELECT to_timestamp('2000 900 900000', 'YYYY MS US');
-- ERROR 22008
