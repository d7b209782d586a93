-- String and BYTEA functions, and the forms of string literals.

create table s (id int primary key, t text);
insert into s values (1, 'north-east by north'), (2, 'größe'), (3, ''), (4, null);
select left(t, 3), left(t, -3), right(t, 2), right(t, -2), reverse(t), initcap(t), upper(t), id from s;
--        3
-- - - - - - - - 4
-- grö gr ße öße eßörg Größe GRÖßE 2
-- nor north-east by no th rth-east by north htron yb tsae-htron North-East By North NORTH-EAST BY NORTH 1
select lpad(t, 8, '<>'), rpad(t, 8), split_part(t, ' ', -1), translate(t, 'röt', 'Ro'), ascii(t) from s;
-- - - - - -
-- <><><><>            0
-- <><größe größe    größe gRoße 103
-- north-ea north-ea north noRh-eas by noRh 110
select substring(t for 4), overlay(t placing '**' from 2 for 3), position('e' in t), octet_length(t) from s;
--  ** 0 0
-- - - - -
-- größ g**e 5 7
-- nort n**h-east by north 7 19
select trim(leading 'nog' from t), trim(trailing from t || ' '), trim('nh' from t), t ^@ 'gr' from s;
--    f
-- - - - -
-- rth-east by north north-east by north orth-east by nort f
-- röße größe größe t
select format('%2$-4s/%1$L/%%/%3$*2$I', t, id, 'order'), concat_ws(':', id, t), quote_nullable(t) from s;
-- 1   /'north-east by north'/%/"order" 1:north-east by north 'north-east by north'
-- 2   /'größe'/%/"order" 2:größe 'größe'
-- 3   /''/%/"order" 3: ''
-- 4   /NULL/%/"order" 4 NULL
select md5(t), encode(sha256(convert_to(t, 'UTF8')), 'base64'), encode(convert_to(t, 'UTF8'), 'escape') from s;
-- - - -
-- 8f0a3c50f9e1376abc76b80243f6f346 hLqDtc0Nuhswee/QN3pXiA3IIDrLUzKIjxdeI+MBvt0= north-east by north
-- d41d8cd98f00b204e9800998ecf8427e 47DEQpj8HBSa+/TImW+5JCeuQeRkm5NMpJWZG3hSuFU= 
-- fdbb3a56280acfa9031707622c599ccb 01OiZxtnr/8JQa5Fblx26TlL1leXdK51QqYYX7mEM4Q= gr\303\266\303\237e
select decode('c2hhcmQ=', 'base64'), decode('00ff', 'hex'), substr('\x010203'::bytea, 2), set_bit('\x00'::bytea, 3, 1);
-- \x7368617264 \x00ff \x0203 \x08
select quote_ident('plain'), quote_ident('Mixed'), quote_literal('it''s \'), to_hex(-2), chr(955), repeat('ab', 2);
-- plain "Mixed" E'it''s \\' fffffffe λ abab
select E'\u0061', E'\x41', E'\101', E'\xc3\xa9\'', E'\uD83D\uDE00', U&'\03bb\+0000e9', U&'#0041' uescape '#', $q$'$$'$q$;
-- a A A é' 😀 λé A '$$'
select 'con'
  'tinued';
-- continued
select t from s where id < 3 order by t collate "C";
-- größe
-- north-east by north
select E'\xff';
-- ERROR 22021
select format('%s %s', 1);
-- ERROR 22023
select split_part('a', ',', 0);
-- ERROR 22023
select get_byte('\x00'::bytea, 1);
-- ERROR 2202E
select lower(id) from s;
-- ERROR 42883
