-- The SQLSTATE of each common kind of error.

create table parent (id int primary key, name text not null, code int unique, check (id > 0));
create table child (id int primary key, parent_id int references parent);
insert into parent values (1, 'a', 1), (2, 'b', 2);
insert into child values (1, 1);
selec 1;
-- ERROR 42601
select * from missing;
-- ERROR 42P01
select missing from parent;
-- ERROR 42703
select missing.id from parent;
-- ERROR 42P01
select missing(1);
-- ERROR 42883
select id from parent, child;
-- ERROR 42702
select 1 from parent, parent;
-- ERROR 42712
select name, count(*) from parent;
-- ERROR 42803
select 1 from parent where count(*) > 0;
-- ERROR 42803
select sum(count(*)) from parent;
-- ERROR 42803
select 1 from parent where row_number() over () = 1;
-- ERROR 42P20
select id from parent order by 2;
-- ERROR 42P10
select id from parent group by 2;
-- ERROR 42P10
select distinct id from parent order by name;
-- ERROR 42P10
select 1 from parent where id;
-- ERROR 42804
select id + name from parent;
-- ERROR 42883
select 1 union select 1, 2;
-- ERROR 42601
select id from parent union select name from parent;
-- ERROR 42804
select (select id from parent);
-- ERROR 21000
select (select id, name from parent);
-- ERROR 42601
select id / 0 from parent;
-- ERROR 22012
select 2147483647 + id from parent;
-- ERROR 22003
select 'x'::int;
-- ERROR 22P02
select '99999999999'::int;
-- ERROR 22003
select 'x'::date;
-- ERROR 22007
select '2026-02-30'::date;
-- ERROR 22008
select 'x'::boolean;
-- ERROR 22P02
select 1::missing;
-- ERROR 42704
select 1000::numeric(3, 1);
-- ERROR 22003
select substr('abc', 1, -1);
-- ERROR 22011
select sqrt(-1);
-- ERROR 2201F
select 1 limit -1;
-- ERROR 2201W
select 1 offset -1;
-- ERROR 2201X
select ntile(0) over () from parent;
-- ERROR 22014
insert into parent values (1, 'c', 3);
-- ERROR 23505
insert into parent values (3, 'c', 1);
-- ERROR 23505
insert into parent values (3, null, 3);
-- ERROR 23502
insert into parent values (-1, 'c', 3);
-- ERROR 23514
insert into parent values (3, 'c', 3, 3);
-- ERROR 42601
insert into parent (missing) values (3);
-- ERROR 42703
insert into parent (id, id) values (3, 3);
-- ERROR 42701
insert into child values (2, 9);
-- ERROR 23503
delete from parent where id = 1;
-- ERROR 23503
update parent set missing = 1;
-- ERROR 42703
create table parent (id int);
-- ERROR 42P07
create table other (id int, id int);
-- ERROR 42701
create table other (a int primary key, b int primary key);
-- ERROR 42P16
create table other (name text references parent (name));
-- ERROR 42830
drop table missing;
-- ERROR 42P01
drop table parent;
-- ERROR 2BP01
drop index missing;
-- ERROR 42704
savepoint a;
-- ERROR 25P01
begin;
rollback to missing;
-- ERROR 3B001
select 1;
-- ERROR 25P02
rollback;
begin read only;
delete from child;
-- ERROR 25006
rollback;
