-- Aggregates that depend on the order of their input, and statistics.

create table laps (id int primary key, team text, seconds int);
insert into laps values (1, 'b', 61), (2, 'a', 58), (3, 'b', null), (4, 'a', 61), (5, null, 70), (6, 'a', 58);
select array_agg(seconds), string_agg(team, id::text) from laps;
-- {61,58,NULL,61,70,58} b2a3b4a6a
select team, array_agg(id order by seconds desc, id) from laps group by team order by team;
-- a {4,2,6}
-- b {3,1}
-- - {5}
select array_agg(distinct seconds), string_agg(distinct team, '+' order by team desc) from laps;
-- {58,61,70,NULL} b+a
select array_agg(distinct team order by id) from laps;
-- ERROR 42P10
select array_agg(id) filter (where id > 9), array_agg(array[id, seconds]) filter (where id < 3) from laps;
-- - {{1,61},{2,58}}
select array_agg(seconds) over (order by id rows 1 preceding) from laps order by id;
-- {61}
-- {61,58}
-- {58,NULL}
-- {NULL,61}
-- {61,70}
-- {70,58}
select json_agg(team order by id), jsonb_agg(distinct id * 3), jsonb_agg(laps) filter (where id = 3) from laps;
-- ["b", "a", "b", "a", null, "a"] [3, 6, 9, 12, 15, 18] [{"id": 3, "team": "b", "seconds": null}]
select json_object_agg(id, team), jsonb_object_agg(coalesce(team, 'none'), seconds order by id desc) from laps;
-- { "1" : "b", "2" : "a", "3" : "b", "4" : "a", "5" : null, "6" : "a" } {"a": 58, "b": 61, "none": 70}
select jsonb_object_agg(team, id) from laps;
-- ERROR 22023
select bit_and(seconds), bit_or(seconds), bit_xor(seconds) from laps;
-- 0 127 70
select percentile_cont(0.4) within group (order by seconds), percentile_disc(array[0, 0.5, null]) within group (order by team desc), mode() within group (order by seconds) from laps;
-- 59.8 {b,a,NULL} 58
select percentile_cont(0.5) within group (order by id * interval '1 minute') from laps;
-- 00:03:30
select percentile_disc(2) within group (order by id) from laps;
-- ERROR 22003
select corr(seconds, id), covar_samp(seconds, id), regr_intercept(seconds, id), regr_count(seconds, id) from laps;
-- 0.2494610901255934 2.55 59.46511627906976 5
select var_pop(x) from unnest('{2,infinity}'::float8[]) x;
-- NaN
select var_pop(x), stddev(x) from unnest('{300000001,300000002,300000004,300000005}'::float8[]) x;
-- 2.5 1.8257418583505538
select sum(seconds::real / 4::real), avg(seconds::real) from laps;
-- 77 61.6
select array_agg(id) over (order by date '2024-01-01' + id * id range '8 days' preceding) from laps order by id;
-- {1}
-- {1,2}
-- {1,2,3}
-- {3,4}
-- {5}
-- {6}
select count(*) over (order by time '00:00' + id * interval '1 hour' desc range between current row and '2 hours' following) from laps order by id;
-- 1
-- 2
-- 3
-- 3
-- 3
-- 3
select x, count(*) over (order by x range 'infinity' preceding) from unnest('{1,infinity,NaN}'::float8[]) x order by x;
-- 1 1
-- Infinity 2
-- NaN 1
select count(*) over (order by id * interval '1 day' range '-1 day' preceding) from laps;
-- ERROR 22013
