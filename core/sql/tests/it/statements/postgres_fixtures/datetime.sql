-- Input formats, infinite and BC values, TIME and the date functions.

CREATE TABLE ev (id INTEGER PRIMARY KEY, d DATE, ts TIMESTAMPTZ, t TIME);
INSERT INTO ev VALUES (1, 'March 9, 2031', 'Sun, 09 Mar 2031 11:15:30.25 PM EST', '12:05 am'), (2, '0044-03-15 BC', '0044-03-15 12:00 BC', '24:00'), (3, 'infinity', '-infinity', '231500'), (4, '3/4/68', '20310506T070809Z', NULL), (5, '12345-06-07', '2031-12-30 01:00 utc+3', '06:00:00.5+02');
SELECT *, isfinite(d), d + 1, d < ts, ts::time, ts::date, ts + '13 months', t + '2 hours', t - '01:00', d + t FROM ev ORDER BY d;
-- 2 0044-03-15 BC 0044-03-15 12:00:00+00 BC 24:00:00 t 0044-03-16 BC t 12:00:00 0044-03-15 BC 0043-04-15 12:00:00+00 BC 02:00:00 23:00:00 0044-03-16 00:00:00 BC
-- 1 2031-03-09 2031-03-10 04:15:30.25+00 00:05:00 t 2031-03-10 t 04:15:30.25 2031-03-10 2032-04-10 04:15:30.25+00 02:05:00 -00:55:00 2031-03-09 00:05:00
-- 4 2068-03-04 2031-05-06 07:08:09+00 - t 2068-03-05 f 07:08:09 2031-05-06 2032-06-06 07:08:09+00 - - -
-- 5 12345-06-07 2031-12-30 04:00:00+00 06:00:00.5 t 12345-06-08 f 04:00:00 2031-12-30 2033-01-30 04:00:00+00 08:00:00.5 05:00:00.5 12345-06-07 06:00:00.5
-- 3 infinity -infinity 23:15:00 f infinity f - -infinity -infinity 01:15:00 22:15:00 infinity
SELECT min(t), max(t), max(d), min(ts) FROM ev;
-- 00:05:00 24:00:00 infinity -infinity
SELECT date_part('year', d), date_part('hour', d), extract(week FROM ts), date_part('century', ts), extract(epoch FROM t), date_trunc('Decade', ts), date_trunc('week', d) FROM ev ORDER BY id;
-- 2031 0 11 21 300.000000 2030-01-01 00:00:00+00 2031-03-03 00:00:00+00
-- -44 0 11 -1 86400.000000 0051-01-01 00:00:00+00 BC 0044-03-11 00:00:00+00 BC
-- Infinity - - -Infinity 83700.000000 -infinity infinity
-- 2068 0 19 21 - 2030-01-01 00:00:00+00 2068-02-27 00:00:00+00
-- 12345 0 1 21 21600.500000 2030-01-01 00:00:00+00 12345-06-04 00:00:00+00
SELECT to_char(ts, 'FMDay DDth Mon YYYY bc HH12:MI:SS.MS am "week" IW/IYYY DDD Q rm J TZ OF'), to_char(t, 'HH24MI') FROM ev ORDER BY id;
-- Monday 10th Mar 2031 ad 04:15:30.250 am week 11/2031 069 1 iii  2462936 UTC +00 0005
-- Friday 15th Mar 0044 bc 12:00:00.000 pm week 11/0044 074 1 iii  1705428 UTC +00 2400
-- - 2315
-- Tuesday 06th May 2031 ad 07:08:09.000 am week 19/2031 126 2 v    2462993 UTC +00 -
-- Tuesday 30th Dec 2031 ad 04:00:00.000 am week 01/2032 364 4 xii  2463231 UTC +00 0600
SELECT ts AT TIME ZONE 'JST', ts AT TIME ZONE 'UTC' AT TIME ZONE '+05:30', d AT TIME ZONE INTERVAL '-2 hours', date_trunc('day', ts, 'PST'), date_bin('7 minutes', ts, '2040-01-01') FROM ev ORDER BY id;
-- 2031-03-10 13:15:30.25 2031-03-10 09:45:30.25+00 2031-03-08 22:00:00 2031-03-09 08:00:00+00 2031-03-10 04:14:00+00
-- 0044-03-15 21:00:00 BC 0044-03-15 17:30:00+00 BC 0044-03-14 22:00:00 BC 0044-03-15 08:00:00+00 BC 0044-03-15 11:57:00+00 BC
-- -infinity -infinity infinity -infinity -infinity
-- 2031-05-06 16:08:09 2031-05-06 12:38:09+00 2068-03-03 22:00:00 2031-05-05 08:00:00+00 2031-05-06 07:04:00+00
-- 2031-12-30 13:00:00 2031-12-30 09:30:00+00 12345-06-06 22:00:00 2031-12-29 08:00:00+00 2031-12-30 03:55:00+00
SELECT age(ts, d), age(d, ts), extract(julian FROM ts) FROM ev WHERE id <> 3 ORDER BY id;
-- 1 day 04:15:30.25 -1 days -04:15:30.25 2462936.17743344907407407407
-- 12:00:00 -12:00:00 1705428.50000000000000000000
-- -36 years -9 mons -28 days -16:51:51 36 years 9 mons 28 days 16:51:51 2462993.29732638888888888889
-- -10313 years -5 mons -7 days -20:00:00 10313 years 5 mons 7 days 20:00:00 2463231.16666666666666666667
SELECT interval '153722867280.912930117 minutes';
-- 2562047788:00:54.775807
SELECT INTERVAL 'P1Y2.5M3WT4H0.5S', INTERVAL '@ 2 days 3 hrs ago', INTERVAL '-3-4 5 6:07', INTERVAL '7 8:09:10' DAY TO MINUTE, INTERVAL '8:09' MINUTE TO SECOND, INTERVAL '7.777' SECOND(1), INTERVAL '1h30m';
-- 1 year 2 mons 36 days 04:00:00.5 -2 days -03:00:00 -3 years -4 mons +5 days 06:07:00 7 days 08:09:00 00:08:09 00:00:07.8 01:30:00
SELECT justify_hours('2 days -50 hours'), justify_days('2 months -65 days'), justify_interval('3 months -2 hours'), date_trunc('hour', INTERVAL '4 days 05:06');
-- -02:00:00 -5 days 2 mons 29 days 22:00:00 4 days 05:00:00
SELECT make_interval(1, secs => 2.5, weeks => 3), make_date(-7, 2, 3), make_time(4, 5, 6.5), make_timestamptz(2031, 2, 3, 4, 5, 6, '+02'), to_timestamp(1900000000.25);
-- 1 year 21 days 00:00:02.5 0007-02-03 BC 04:05:06.5 2031-02-03 02:05:06+00 2030-03-17 17:46:40.25+00
SELECT to_date('20310309', 'YYYYMMDD'), to_date('2031-10-3', 'IYYY-IW-ID'), to_timestamp('9 mar 31, 7:05:01.5 pm -03', 'DD Mon YY, HH:MI:SS.MS am TZH');
-- 2031-03-09 2031-03-05 2031-03-09 22:05:01.5+00
SELECT (d, INTERVAL '2 days') OVERLAPS (DATE '2031-03-10', DATE '2068-03-04'), (t, NULL::time) OVERLAPS (TIME '05:00', TIME '07:00') FROM ev ORDER BY id;
-- t -
-- f -
-- f -
-- f -
-- f t
SELECT localtimestamp = now(), localtime = transaction_timestamp()::time, current_timestamp(0) = now()::timestamptz(0), age(current_date - 3);
-- t t t 3 days
SELECT d - d FROM ev WHERE id = 3;
-- ERROR 22008
SELECT DATE '300000-01-01'::timestamp;
-- ERROR 22008
SELECT INTERVAL '3 days 4 days';
-- ERROR 22007
SELECT INTERVAL '3000000000 days';
-- ERROR 22015
SELECT to_date('2031-02-29', 'YYYY-MM-DD');
-- ERROR 22008
