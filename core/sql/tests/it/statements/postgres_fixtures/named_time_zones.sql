-- Named time zones around their transitions.

SELECT timestamp '2024-03-31 02:30' AT TIME ZONE 'Europe/Berlin';
-- 2024-03-31 01:30:00+00
SELECT timestamp '2024-10-27 02:30' AT TIME ZONE 'europe/berlin';
-- 2024-10-27 01:30:00+00
SELECT timestamptz '2024-10-27 00:59:59.5+00' AT TIME ZONE 'Europe/Berlin';
-- 2024-10-27 02:59:59.5
SELECT timestamptz '12024-07-01 12:00 America/Chicago', timestamptz '1500-07-01 12:00 Asia/Tokyo';
-- 12024-07-01 17:00:00+00 1500-07-01 02:41:01+00
SELECT date_trunc('hour', timestamptz '2024-10-27 00:30+00', 'Europe/Berlin');
-- 2024-10-27 00:00:00+00
SELECT date_trunc('day', timestamptz '2024-10-27 12:30+00', 'Europe/Berlin');
-- 2024-10-26 22:00:00+00
SELECT timestamptz '2005-07-01 12:00 MSK', timestamptz '2012-07-01 12:00 MSK', timestamptz '2012-07-01 12:00 SGT';
-- 2005-07-01 09:00:00+00 2012-07-01 08:00:00+00 2012-07-01 04:00:00+00
SELECT make_timestamptz(2024, 1, 1, 0, 0, 0, 'Asia/Kathmandu'), timestamp '2024-01-01' AT TIME ZONE 'Etc/GMT+3';
-- 2023-12-31 18:15:00+00 2024-01-01 03:00:00+00
SELECT timestamptz 'infinity' AT TIME ZONE 'Europe/Berlin';
-- infinity
