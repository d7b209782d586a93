-- TIMESTAMPTZ with the session time zone set to UTC.

create table e (at timestamp with time zone primary key, plain timestamp);
insert into e values ('2024-03-01 01:30+02', '2024-03-01 01:30+02'), ('2024-03-01T00:00:00Z', '2024-03-01'), ('2024-03-01 10:00:00.25 -0330', null);
insert into e values ('2024-03-01 05:45+05:45', null);
-- ERROR 23505
select * from e order by at;
-- 2024-02-29 23:30:00+00 2024-03-01 01:30:00
-- 2024-03-01 00:00:00+00 2024-03-01 00:00:00
-- 2024-03-01 13:30:00.25+00 -
select at from e where at = '2024-02-29 19:00-5';
-- 2024-03-01 00:00:00+00
select at from e where at = plain;
-- 2024-03-01 00:00:00+00
select at from e where at >= date '2024-03-01' order by 1;
-- 2024-03-01 00:00:00+00
-- 2024-03-01 13:30:00.25+00
select at::date, at::timestamp, plain::timestamptz, at - plain, at + '1 month', extract(epoch from at) from e order by 1, 2;
-- 2024-02-29 2024-02-29 23:30:00 2024-03-01 01:30:00+00 -02:00:00 2024-03-29 23:30:00+00 1709249400.000000
-- 2024-03-01 2024-03-01 00:00:00 2024-03-01 00:00:00+00 00:00:00 2024-04-01 00:00:00+00 1709251200.000000
-- 2024-03-01 2024-03-01 13:30:00.25 - - 2024-04-01 13:30:00.25+00 1709299800.250000
select date_trunc('month', at), date_trunc('year', at::date), coalesce(plain, at) from e order by at;
-- 2024-02-01 00:00:00+00 2024-01-01 00:00:00+00 2024-03-01 01:30:00+00
-- 2024-03-01 00:00:00+00 2024-01-01 00:00:00+00 2024-03-01 00:00:00+00
-- 2024-03-01 00:00:00+00 2024-01-01 00:00:00+00 2024-03-01 13:30:00.25+00
select plain from e union select at from e order by 1;
-- 2024-02-29 23:30:00+00
-- 2024-03-01 00:00:00+00
-- 2024-03-01 01:30:00+00
-- 2024-03-01 13:30:00.25+00
-- -
select timestamp with time zone '2024-01-01 00:00 UTC', timestamp without time zone '2024-01-01 00:00+01';
-- 2024-01-01 00:00:00+00 2024-01-01 00:00:00
select timestamptz '2024-01-01 00:00+16';
-- ERROR 22009
select timestamptz '2024-01-01 00:00+';
-- ERROR 22007
select timestamptz '2024-01-01 00:00+01:60';
-- ERROR 22009
select at + at from e;
-- ERROR 42883
select d + 1 from (select null::date as d) as x union select date '2024-01-01' order by 1;
-- 2024-01-01
-- -
select coalesce(null::numeric, 1) / 2, coalesce(nullif(1.0, 1.0), 1) / 2 limit null::int;
-- 0.50000000000000000000 0.50000000000000000000
create table f (a int, b text default null::text);
