-- Row-valued subqueries, grouping sets and less common query syntax.

create table t (id int primary key, a int, b text, values int);
insert into t values (1, 1, 'x', 5), (2, 1, 'y', 6), (3, 2, null, 7), (4, null, 'x', 8);
select id, (a, b) in (select a, b from t where id in (1, 3)), (a, b) not in (select 2.0, 'q') from t;
-- 1 t t
-- 2 f t
-- 3 - -
-- 4 - t
select id, (a, b) in (select a, b from t u where u.id < t.id), (a, id) = any (select id, id from t) from t;
-- 1 f t
-- 2 f f
-- 3 f f
-- 4 - -
select (1, 2) in (select 1);
-- ERROR 42601
select id, (a, b) > (select a, b from t where id = 1), (a, b) = (select a, b from t where false) from t;
-- 1 f -
-- 2 t -
-- 3 t -
-- 4 - -
update t set (a, b) = (select a + 1, b from t u where u.id = t.id + 1) where id in (1, 4) returning *;
-- 1 2 y 5
-- 4 - - 8
update t set (a, b) = (select a, b from t);
-- ERROR 21000
update t set (a, b) = (select 1, 'x', 2);
-- ERROR 42601
select a, b, grouping(a, b), sum(values) from t group by rollup (a, b);
-- - - 0 8
-- - - 1 8
-- - - 3 26
-- 1 - 1 6
-- 1 y 0 6
-- 2 - 0 7
-- 2 - 1 12
-- 2 y 0 5
select a + 1, b, count(*) from t group by cube (a + 1, b) having grouping(b) = 1;
-- - - 1
-- - - 4
-- 2 - 1
-- 3 - 2
select a, count(*) from t where false group by grouping sets (a, (), ());
-- - 0
-- - 0
select id, count(*) from t where id = 1 group by rollup (id) having id is null;
-- - 1
select s.id, u.id from (select id from t where id = 1 group by rollup (id)) s left join t u using (id);
-- - -
-- 1 1
select a, grouping(a) from t group by (a, b);
-- - 0
-- 1 0
-- 2 0
-- 2 0
select b from t group by rollup (id);
-- ERROR 42803
select grouping(b) from t group by a;
-- ERROR 42803
select public.t.id, t.values from public.t order by id using > fetch first row only;
-- 4 8
select s.order from (select 1 as order) s;
-- 1
select count(*) from (select from t union select from t) s;
-- 1
select id from t where exists (select from t u where u.a = t.id);
-- 1
-- 2
select ((select 1) union select 1), 2 in ((select 1), (select 2)), (((select 1) + 1));
-- 1 t 2
select j.k from (t join (table t) u using (id)) j (k);
-- 1
-- 2
-- 3
-- 4
select t.id, v.id from t left join t u join t v on v.id = u.a on u.id = t.id;
-- 1 2
-- 2 1
-- 3 2
-- 4 -
select (with c as (select t.id * 2 as d) select d from c) from t;
-- 2
-- 4
-- 6
-- 8
select s.id from t, lateral (select t.*) s;
-- 1
-- 2
-- 3
-- 4
with recursive a as (select n + 1 from b), b (n) as (values (1)) table a;
-- 2
with a as (select 1), a as (select 2) table a;
-- ERROR 42712
select id from t order by id limit '2' offset 0.6;
-- 2
-- 3
with recursive r (n) as (select 1 union all (with p as (table r) select a.n + b.n from p a, p b where a.n < 8)) table r;
-- 1
-- 2
-- 4
-- 8
select count(*) from (select order by 1 + 1) no_columns;
-- 1
