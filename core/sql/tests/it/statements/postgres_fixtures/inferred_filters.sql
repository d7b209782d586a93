-- Cases in which inferring a filter, or simplifying one, could lose rows.

create table t (k int, n int);
create table u (k bigint, n int);
insert into t values (1, 0), (2, 1), (3, 1), (null, 2);
insert into u values (1, 1), (2, 0), (4, 1), (null, 2);
select t.k, u.k from t left join u on u.k = t.k and u.k = 1 order by 1;
-- 1 1
-- 2 -
-- 3 -
-- - -
select t.k, u.k from t left join u on u.k = t.k and t.k in (1, 3) order by 1;
-- 1 1
-- 2 -
-- 3 -
-- - -
select t.k, u.k from t left join u on (t.k = 1 and u.k = 2) or (t.k = 2 and u.k = 4) order by 1;
-- 1 2
-- 2 4
-- 3 -
-- - -
select t.k from t left join u on u.k = t.k where (t.n = 1 and u.k is null) or (t.n = 0 and u.n = 1) order by 1;
-- 1
-- 3
select t.k, x.k from t full join (values (1), (9)) x (k) on x.k = t.k order by 1, 2;
-- 1 1
-- 2 -
-- 3 -
-- - 9
-- - -
select t.k, u.k from t left join u on null::int = 1 order by 1;
-- 1 -
-- 2 -
-- 3 -
-- - -
select count(*) from t where k = 3 and k not in (select k from u);
-- 0
select k in (select k from u) from t where k = 3;
-- -
select count(*) from t where not exists (select 1 from u where u.k = t.k and u.k = 1);
-- 3
select count(*) from t where exists (select count(*) from u where u.k = t.k and u.k = 1);
-- 4
select count(*) from t where k = 2 and k in (select k from u order by k limit 1);
-- 0
select c from (select k, count(*) over (partition by n) c from t) x where k = 2;
-- 2
select count(*) from (select distinct on (n) k from t order by n, k) x where k = 3;
-- 0
select count(*) from t where not (k = 1 or null::boolean);
-- 0
select count(*) from t where k is not distinct from null::int;
-- 1
select count(*) from t where (k, n) in ((1, 0), (null, 2), (2, 0));
-- 1
select count(*) from t where k in (null, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16, 17, 18, 19, 20, 21, 22, 23, 24, 25, 26, 27, 28, 29, 30, 31, 32, 33, 34, 35, 36);
-- 1
select count(*) from t where k not in (3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16, 17, 18, 19, 20, 21, 22, 23, 24, 25, 26, 27, 28, 29, 30, 31, 32, 33, 34, 35, 36);
-- 2
select count(*) from t where k not in (null, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16, 17, 18, 19, 20, 21, 22, 23, 24, 25, 26, 27, 28, 29, 30, 31, 32, 33, 34, 35, 36);
-- 0
analyze t, u (k);
analyze missing;
-- ERROR 42P01
