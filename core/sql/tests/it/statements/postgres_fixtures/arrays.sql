-- Arrays, ANY and ALL, and records.

create table posts (id int primary key, tags text[], grid int[][], codes varchar(2)[]);
insert into posts values (1, '{red,"dark blue",NULL,"null",""}', '{{1,2},{3,4}}', '{ab}'), (2, array['red'], '[0:1]={7,8}', null), (3, '{}', null, '{}'), (4, null, array[5], null);
select * from posts;
-- 1 {red,"dark blue",NULL,"null",""} {{1,2},{3,4}} {ab}
-- 2 {red} [0:1]={7,8} -
-- 3 {} - {}
-- 4 - {5} -
select '{a,}'::text[];
-- ERROR 22P02
select '{{1},{2,3}}'::int[];
-- ERROR 22P02
select '[1:3]={1,2}'::int[];
-- ERROR 22P02
select '{ a b , \"c\ }'::text[], array[1, 2.5], array[]::date[], array['7', 8]::bigint[];
-- {"a b","\"c "} {1,2.5} {} {7,8}
select array[1, true];
-- ERROR 42804
select array[array[id], array[1, 2]] from posts;
-- ERROR 2202E
select id, tags[2], grid[2][1], grid[0], grid[2:], grid[:][2:9], tags[null] from posts;
-- 1 dark blue 3 - {{3,4}} {{2},{4}} -
-- 2 - - 7 {} {} -
-- 3 - - - - - -
-- 4 - - - {} {} -
select id, cardinality(grid), array_dims(grid), array_length(tags, 1), array_lower(grid, 1) from posts;
-- 1 4 [1:2][1:2] 5 1
-- 2 2 [0:1] 1 0
-- 3 - - - -
-- 4 1 [1:1] - 1
select id, tags || 'x'::text, tags || '{y}', array_prepend('z', tags), grid || array[9, 9] from posts;
-- 1 {red,"dark blue",NULL,"null","",x} {red,"dark blue",NULL,"null","",y} {z,red,"dark blue",NULL,"null",""} {{1,2},{3,4},{9,9}}
-- 2 {red,x} {red,y} {z,red} [0:3]={7,8,9,9}
-- 3 {x} {y} {z} {9,9}
-- 4 {x} {y} {z} {5,9,9}
select id, tags @> '{red}', tags <@ '{red}', tags && array[null, ''] from posts;
-- 1 t f t
-- 2 t t f
-- 3 f t f
-- 4 - - -
select id, array_remove(tags, null), array_position(tags, ''), array_replace(grid, 7, 0) from posts;
-- 1 {red,"dark blue","null",""} 5 {{1,2},{3,4}}
-- 2 {red} - [0:1]={0,8}
-- 3 {} - -
-- 4 - - {5}
select array_to_string(tags, '/', '?'), string_to_array('a:b:' || id, ':', 'b') from posts;
--  {a,NULL,3}
-- - {a,NULL,4}
-- red {a,NULL,2}
-- red/dark blue/?/null/ {a,NULL,1}
select array_append(null::bigint[], 4) = '{4}', array_fill(true, '{1,2}'), trim_array(array[4, 5, 6], 1);
-- t {{t,t}} {4,5}
select id from posts order by grid desc;
-- 3
-- 2
-- 4
-- 1
select array[1, null] > array[1, 9], array[1, null] = array[1, null];
-- t t
select id, array(select p.id from posts p where p.id < posts.id order by p.id desc) from posts order by id;
-- 1 {}
-- 2 {1}
-- 3 {2,1}
-- 4 {3,2,1}
select id from posts where id = any('{1,3,null}');
-- 1
-- 3
select id from posts where id <> all(array[1, 3]::bigint[]);
-- 2
-- 4
select id from posts where id = any('{}') or id <> all(null::int[]);
select id from posts where id = any((select grid from posts where id = 1)::int[]);
-- 1
-- 2
-- 3
-- 4
select id, 'red' = any(tags), 'x' <> all(tags), id < some(grid), 'RED' ilike any(tags) from posts;
-- 1 t - t t
-- 2 t t t t
-- 3 f t - f
-- 4 - - t -
select id, id >= all(select id from posts), id > any(select nullif(p.id, 1) from posts p where p.id <> posts.id) from posts;
-- 1 f f
-- 2 f -
-- 3 f t
-- 4 t t
select 1 = any(id) from posts;
-- ERROR 42809
update posts set tags[3] = 'c', tags[0] = 'z', grid[2:3] = '{6,6}' where id > 1 returning *;
-- 2 [0:3]={z,red,NULL,c} [0:3]={7,8,6,6} -
-- 3 [0:3]={z,NULL,NULL,c} [2:3]={6,6} {}
-- 4 [0:3]={z,NULL,NULL,c} {5,6,6} -
update posts set grid[3][1] = 0 where id = 1;
-- ERROR 2202E
update posts set codes[1] = 'abc';
-- ERROR 22001
insert into posts values (2, '{new}') on conflict (id) do update set tags[1] = excluded.tags[1] returning tags;
-- [0:3]={z,new,NULL,c}
create type mood as enum ('sad', 'ok');
select 'ok'::mood > any('{sad}'), array['ok', 'sad']::mood[], 'sad' = any(array['ok'::mood]);
-- t {ok,sad} f
select row(1, null, 'a "b"', ''), (row(4, 5)).f2, row(null, null) is null, (1, null) is not null;
-- (1,,"a ""b""","") 5 t f
select p, (p).id, row(p.*, 0) from posts p where id = 1;
-- (1,"{red,""dark blue"",NULL,""null"",""""}","{{1,2},{3,4}}",{ab}) 1 (1,"{red,""dark blue"",NULL,""null"",""""}","{{1,2},{3,4}}",{ab},0)
select a.id, b::text, b is null from posts a left join posts b on b.id = a.id + 3;
-- 1 (4,"[0:3]={z,NULL,NULL,c}","{5,6,6}",) f
-- 2 - t
-- 3 - t
-- 4 - t
select count(distinct (id % 2, id % 2)), count(p.*) from posts p;
-- 2 4
select r = (1, 2), r in ((1, 2), (3, 4)), r < (1, 3) from (select (id, 2) as r from posts) s;
-- f f f
-- f f f
-- f f f
-- t t t
select a = a, a in (select p from posts p), (1, 2) in (select 1, 2) from posts a where id = 4;
-- t t t
create table flags (id int primary key, state varchar(5) check (state::text = any(array['on'::varchar, 'off'::varchar]::text[])), seen _int4 default array[]::int[]);
insert into flags values (1, 'dim');
-- ERROR 23514
insert into flags values (1, 'on') returning *;
-- 1 on {}
prepare pick as select id from posts where id = any($1) and id in (select unnest($2::int[])) and id = any(array[$3, 9]);
execute pick('{1,2}', array[2, 3], 2);
-- 2
select (1, 2) between (0, 0) and (1, null), (1, date '2020-01-01') is distinct from (1, '2020-01-01'), ((1, null::int), 2) = ((1, null::int), 2);
-- - f t
