-- Enum types and domains.

create type "Priority" as enum ('low', 'normal', 'high');
create type "Priority" as enum ('other');
-- ERROR 42710
create table jobs (id int primary key, p public."Priority" not null default 'normal', seen "Priority"[]);
create index on jobs (p);
insert into jobs values (1, 'high', '{low,high}'), (2, 'low', null), (3, default, array['normal']::"Priority"[]);
insert into jobs values (4, 'urgent');
-- ERROR 22P02
insert into jobs select 4, p::text from jobs;
-- ERROR 42804
update jobs set p = 1;
-- ERROR 42804
select id, p, seen from jobs order by p;
-- 2 low -
-- 3 normal {normal}
-- 1 high {low,high}
select min(p), max(p), max(p::text) from jobs;
-- low high normal
select id from jobs where p > 'low' and p in ('high', 'low');
-- 1
select id from jobs where p = 'urgent';
-- ERROR 22P02
select id from jobs where p = any ('{low,normal}') or 'low' = any (seen);
-- 1
-- 2
-- 3
select id from jobs where p = p::text;
-- ERROR 42883
select id, lower(upper(p::text))::"Priority" < 'high', pg_typeof(p), pg_typeof(seen) from jobs;
-- 1 f "Priority" "Priority"[]
-- 2 t "Priority" "Priority"[]
-- 3 t "Priority" "Priority"[]
select case when id = 1 then 'low' else p end as q from jobs order by q;
-- low
-- low
-- normal
select p from jobs union select 'high' order by 1;
-- low
-- normal
-- high
select p::int from jobs;
-- ERROR 42846
alter type "Priority" add value 'raised' before 'high';
alter type "Priority" add value 'raised';
-- ERROR 42710
alter type "Priority" add value if not exists 'raised';
update jobs set p = 'raised', seen = array_append(seen, 'raised') where id = 2;
select id, seen from jobs order by p desc;
-- 1 {low,high}
-- 2 {raised}
-- 3 {normal}
select enum_range(null::"Priority"), enum_range('raised'::"Priority", null), enum_first("Priority" 'high');
-- {low,normal,raised,high} {raised,high} low
drop type "Priority";
-- ERROR 2BP01
create domain percent as smallint not null default 50 check (value between 0 and 100);
create domain majority as percent constraint over_half check (value >= 50);
create domain code as varchar(3);
create table votes (id int primary key, share majority, country code, history percent[], note text);
insert into votes (id, country) values (1, 'nl');
insert into votes values (2, 101);
-- ERROR 23514
insert into votes values (2, 49);
-- ERROR 23514
insert into votes values (2, null);
-- ERROR 23502
insert into votes values (2, 60, 'long');
-- ERROR 22001
insert into votes values (2, 60, 'de', '{1,200}');
-- ERROR 23514
update votes set share = share - 1 where id = 1;
-- ERROR 23514
select share, pg_typeof(share), pg_typeof(share + 1), pg_typeof(coalesce(share, share)), 'long'::code from votes;
-- 50 majority integer majority lon
select (share * 3)::percent from votes;
-- ERROR 23514
select null::percent;
-- ERROR 23502
alter domain majority drop constraint over_half;
alter domain percent drop not null;
insert into votes values (2, 49), (3, null);
select id, share from votes;
-- 1 50
-- 2 49
-- 3 -
alter table votes drop column history;
alter domain percent set not null;
-- ERROR 23502
alter domain percent add check (value >= 50);
-- ERROR 23514
alter domain percent add check (value >= 40);
insert into votes values (4, 39);
-- ERROR 23514
drop table votes;
drop domain percent;
-- ERROR 2BP01
drop domain percent cascade;
select 1::majority;
-- ERROR 42704
create domain conflicting int not null null;
-- ERROR 42601
create domain conflicting int default 1 default 2;
-- ERROR 42601
