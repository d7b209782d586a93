-- Whole-row references, ambiguous names, and the types of VALUES and of recursive terms.

create table t (id int primary key, a int);
insert into t values (1, 1), (2, 1), (3, 2);
create table u (id int primary key, c int);
insert into u values (1, 5), (7, 7);
select z::text from (select u.id, u.c from t left join u using (id)) z;
-- (,)
-- (,)
-- (1,5)
select z::text from t left join (select u.id, t.id k from t left join u using (id)) z on k = t.id + 1;
-- (,2)
-- (,3)
-- -
select j::text from (t full join u on t.id = u.id) j;
-- (,,7,7)
-- (1,1,1,5)
-- (2,1,,)
-- (3,2,,)
select * from t join u using (id, id);
-- ERROR 42701
select count(*) from (t join t on true) j;
-- ERROR 42712
select (select t.a from u t limit 1) from t;
-- ERROR 42703
select (z).a from (select 1 a, 2 a) z;
-- ERROR 42702
select a x, id x from t group by x, id;
-- ERROR 42702
select a x, id x from t union select 1, 2 order by x;
-- ERROR 42702
select (select 1 union select 2 order by t.a limit 1) from t;
-- ERROR 0A000
select a from (select id, a from t group by cube (id, a)) z group by id;
-- ERROR 42803
select distinct rank() over (order by a) from t order by rank() over (order by a);
-- 1
-- 3
select 1 where 70000::smallint = 70000;
-- ERROR 22003
select sum(a) over (rows 1 / 0 preceding) from t;
-- ERROR 22012
create table amounts (id int primary key, n numeric);
insert into amounts values (1, 1.123456789), (2, 1::real) returning n;
-- 1
-- 1.123456789
insert into amounts values (3, (select min(x / 2) from (values (1), (2.5)) v (x))) returning n = 0.5;
-- t
with recursive r (n) as (select 1 union all select n + 1 from r where n < 3 group by n) table r;
-- 1
-- 2
-- 3
with recursive r (n) as (select 1 union all select n + 1 from r intersect select 2) table r;
-- 1
-- 2
with recursive r (n) as (select 1 union select max(n) from r, generate_series(1, n)) table r;
-- ERROR 42P19
with recursive r (n) as (select 1 union select n from u left join lateral (select n from r where n = id) x on true) table r;
-- ERROR 42P19
with recursive r (d) as (select date '2020-01-01' union select d + interval '12 hours' from r) table r;
-- ERROR 42804
with recursive r (n, x) as (select 1, 'a' union select 2, n from r) table r;
-- ERROR 22P02
