-- Set-returning functions in FROM and in the select list.

create table jobs (id bigint primary key, name text, steps int[]);
insert into jobs (id, name) select unnest('{1,2,3}'::bigint[]), upper(unnest(array['a', 'b']));
update jobs set steps = array[n, n + 1] from (select unnest('{1,3}'::bigint[]) as id, unnest('{10,30}'::int[]) as n) input where jobs.id = input.id;
select * from jobs;
-- 1 A {10,11}
-- 2 B -
-- 3 - {30,31}
select id, unnest(steps) * 2, generate_series(1, id) from jobs;
-- 1 20 1
-- 1 22 -
-- 2 - 1
-- 2 - 2
-- 3 - 3
-- 3 60 1
-- 3 62 2
select id, generate_series(id, generate_series(2, 3)) from jobs;
-- 1 1
-- 1 1
-- 1 2
-- 1 2
-- 1 3
-- 2 2
-- 2 2
-- 2 3
-- 3 3
select id, unnest(steps) as step from jobs order by step desc limit 3;
-- 3 31
-- 3 30
-- 1 11
select count(*), unnest(array_agg(id)) from jobs;
-- 3 1
-- 3 2
-- 3 3
select unnest(steps) % 2 as parity, count(*) from jobs group by 1;
-- 0 2
-- 1 2
select unnest(steps) from jobs group by name;
-- ERROR 42803
select count(*) from (select unnest(steps) from jobs) s;
-- 4
select id from jobs where id in (select unnest('{}'::int[]));
select id from jobs where 31 in (select unnest(steps));
-- 3
select id from jobs where unnest(steps) = 1;
-- ERROR 0A000
select coalesce(unnest(steps), 0) from jobs;
-- ERROR 0A000
select unnest('{1}'::int[]) / 2, unnest('{1}'::numeric[]) / 2;
-- 0 0.50000000000000000000
select id, s.* from jobs left join unnest(steps) with ordinality as s on true;
-- 1 10 1
-- 1 11 2
-- 2 - -
-- 3 30 1
-- 3 31 2
select id, i, steps[i] from jobs, generate_subscripts(steps, 1) i;
-- 1 1 10
-- 1 2 11
-- 3 1 30
-- 3 2 31
select * from unnest(array[4, 5], array['x']) with ordinality as u (n, t, i);
-- 4 x 1
-- 5 - 2
select * from rows from (generate_series(3, 1, -2), unnest(array[true]), abs(-4));
-- 1 - -
-- 3 t 4
select g, n from generate_series(0.5, 1.6, 0.5) g (n);
-- 0.5 0.5
-- 1.0 1.0
-- 1.5 1.5
select * from generate_series(timestamp '2024-01-31', '2024-04-01', '1 month');
-- 2024-01-31 00:00:00
-- 2024-02-29 00:00:00
-- 2024-03-29 00:00:00
select * from generate_series(date '2024-01-02', date '2024-01-01', '-1 day');
-- 2024-01-01 00:00:00+00
-- 2024-01-02 00:00:00+00
select * from generate_series(9223372036854775806, 9223372036854775807);
-- 9223372036854775806
-- 9223372036854775807
select * from generate_series(2, 1, 3);
select generate_series(1, 1000000000000) limit 2;
-- 1
-- 2
select * from generate_series(1, 2, 0);
-- ERROR 22023
select e, value from jsonb_array_elements('[1, "a"]') e;
-- "a" "a"
-- 1 1
select (jsonb_each('{"a": 1}')).*, jsonb_each_text('{"b": 2}');
-- a 1 (b,2)
insert into jobs values (unnest('{3,4,5}'::int[]), default, '{0}') on conflict do nothing returning *;
-- 4 - {0}
-- 5 - {0}
insert into jobs values (unnest('{}'::int[])) returning id;
insert into jobs values (unnest('{6}'::int[])), (7);
-- ERROR 0A000
