-- Regular expressions. Several results differ from those under Perl's rules.

create table r (id int primary key, t text, p text);
insert into r values (1, 'sharding', 'sh|shard'), (2, 'node-42', '^(.*?)(\d+)'), (3, 'replicas', '(re|rep)(plica|licas)'), (4, 'x,y,z', '(\w,?)*'), (5, 'log', '(a)|(o)'), (6, null, 'a');
select id, regexp_match(t, p), substring(t from p), regexp_replace(t, p, '<\2\&>', 'g') from r;
-- 1 {shard} shard <shard>ing
-- 2 {node-,4} node- <4node-4>2
-- 3 {rep,licas} rep <licasreplicas>
-- 4 {z} z <x,y,z><>
-- 5 {NULL,o} - l<oo>g
-- 6 - - -
select id, t ~ '^[[:alpha:]]+$', t ~* 'NODE', t !~ '\my\M', t similar to '%(ing|[0-9]{2})', t not similar to 'l_g' from r;
-- 1 t f t t t
-- 2 f t t t t
-- 3 t f t f t
-- 4 f f f f t
-- 5 t f t f f
-- 6 - - - - -
select regexp_split_to_array(t, ',*'), regexp_count(t, '[aeiou]', 3), regexp_instr(t, '[a-i]', 1, 2, 1), regexp_substr(t, '.(.)', 2, 2, '', 1) from r;
-- - - - -
-- {l,o,g} 0 0 -
-- {n,o,d,e,-,4,2} 1 5 -
-- {r,e,p,l,i,c,a,s} 2 6 i
-- {s,h,a,r,d,i,n,g} 2 4 d
-- {x,y,z} 0 0 z
select regexp_replace('größe', 'x*', '-', 'g'), regexp_replace('a a a', 'a', 'b', 1, 2), 'Ö' ~* 'ö';
-- -g-r-ö-ß-e- a b a t
select E'a\nb' ~ 'a.b', E'a\nb' ~ '(?n)a.b', E'a\nb' ~ '^b', regexp_like(E'a\nb', '^ b # end', 'nx');
-- t f f t
select substring('key=value' similar '%=!"v%!"e' escape '!'), 'a.c' similar to 'a.c', 'abc' similar to 'a.c';
-- valu t f
select regexp_matches('k1=a k2=b', '(\w+)=(\w)', 'g');
-- {k1,a}
-- {k2,b}
select * from regexp_split_to_table('one  two', '\s+');
-- one
-- two
select 'a' ~ '(a';
-- ERROR 2201B
select 'a' ~ 'a**';
-- ERROR 2201B
select 'a' ~ '[z-a]';
-- ERROR 2201B
select regexp_match('a', 'a', 'g');
-- ERROR 22023
