-- JSON and JSONB.

CREATE TABLE doc (id INTEGER PRIMARY KEY, b JSONB, j JSON DEFAULT '{ }');
INSERT INTO doc VALUES (1, '{"tags": ["x", "y"], "n": 1.50, "n": 2.50, "o": {"k": null}}', '{"z": 1e2,  "z": [1 , "\u00e9"]}'), (2, '[3, "x", [4]]', ' "s" '), (3, '[]', 'null'), (4, 'null', NULL);
INSERT INTO doc (id, b) VALUES (5, '10.0'), (6, '1e1'), (7, '"x"'), (8, NULL);
SELECT id, j, b FROM doc ORDER BY b, id;
-- 3 null []
-- 4 - null
-- 7 { } "x"
-- 5 { } 10.0
-- 6 { } 10
-- 2  "s"  [3, "x", [4]]
-- 1 {"z": 1e2,  "z": [1 , "\u00e9"]} {"n": 2.50, "o": {"k": null}, "tags": ["x", "y"]}
-- 8 { } -
SELECT count(DISTINCT b) FROM doc;
-- 6
SELECT x.id, y.id FROM doc x JOIN doc y ON x.b = y.b AND x.id < y.id;
-- 5 6
SELECT b -> 'tags' ->> -1, b ->> 0, b #> '{o,k}', b #>> '{o,k}', j -> 'z', j #>> '{z,1}', json_typeof(j), jsonb_typeof(b) FROM doc ORDER BY id;
-- y - null - [1 , "\u00e9"] é object object
-- - 3 - - - - string array
-- - - - - - - null array
-- - - - - - - - null
-- - 10.0 - - - - object number
-- - 10 - - - - object number
-- - x - - - - object string
-- - - - - - - object -
SELECT b @> '{"tags": ["y"]}', b @> '"x"', b @> '[4]', b <@ '[10]', b ? 'x', b ?| '{n,q}', b ?& '{n,q}' FROM doc ORDER BY id;
-- t f f f f t f
-- f t f f t f f
-- f f f t f f f
-- f f f f f f f
-- f f f t f f f
-- f f f t f f f
-- f t f f t f f
-- - - - - - - -
SELECT b || '{"n": 0}', b - 'x', b - '{o,tags}'::text[], b #- '{2,0}' FROM doc WHERE id < 4 ORDER BY id;
-- {"n": 0, "o": {"k": null}, "tags": ["x", "y"]} {"n": 2.50, "o": {"k": null}, "tags": ["x", "y"]} {"n": 2.50} {"n": 2.50, "o": {"k": null}, "tags": ["x", "y"]}
-- [3, "x", [4], {"n": 0}] [3, [4]] [3, "x", [4]] [3, "x", []]
-- [{"n": 0}] [] [] []
SELECT jsonb_set(b, '{tags,-9}', '0'), jsonb_set(b, '{new}', '0', false), jsonb_insert(b, '{tags,0}', '0', true), jsonb_strip_nulls(b) FROM doc WHERE id = 1;
-- {"n": 2.50, "o": {"k": null}, "tags": [0, "x", "y"]} {"n": 2.50, "o": {"k": null}, "tags": ["x", "y"]} {"n": 2.50, "o": {"k": null}, "tags": ["x", 0, "y"]} {"n": 2.50, "o": {}, "tags": ["x", "y"]}
SELECT (b -> 'n')::int, (b -> 'n')::numeric, j::jsonb, b::json, replace(jsonb_pretty(b), E'\n', '/') FROM doc WHERE id = 1;
-- 3 2.50 {"z": [1, "é"]} {"n": 2.50, "o": {"k": null}, "tags": ["x", "y"]} {/    "n": 2.50,/    "o": {/        "k": null/    },/    "tags": [/        "x",/        "y"/    ]/}
SELECT json_build_object('j', j, 2, '{}', 't', TIMESTAMPTZ '2031-05-06 07:08+01'), jsonb_build_array(j, NULL, 'nan'::float8, true), to_json('ab'::char(3)) FROM doc WHERE id = 1;
-- {"j" : {"z": 1e2,  "z": [1 , "\u00e9"]}, "2" : "{}", "t" : "2031-05-06T06:08:00+00:00"} [{"z": [1, "é"]}, null, "NaN", true] "ab "
SELECT row_to_json(doc), to_jsonb(ARRAY[[1, 2], [3, NULL]]), json_object('{k,v}') FROM doc WHERE id = 1;
-- {"id":1,"b":{"n": 2.50, "o": {"k": null}, "tags": ["x", "y"]},"j":{"z": 1e2,  "z": [1 , "\u00e9"]}} [[1, 2], [3, null]] {"k" : "v"}
SELECT json_agg(j ORDER BY id), jsonb_object_agg(id, b) FROM doc WHERE id IN (2, 3, 4);
-- [ "s" , null, null] {"2": [3, "x", [4]], "3": [], "4": null}
SELECT key, value FROM doc, jsonb_each_text(b) WHERE id = 1 ORDER BY key;
-- n 2.50
-- o {"k": null}
-- tags ["x", "y"]
SELECT json_array_elements(j -> 'z'), json_object_keys(j) FROM doc WHERE id = 1;
-- "\u00e9" z
-- 1 z
SELECT b['tags'][1], b[2]['0'], b[NULL] FROM doc WHERE id < 3 ORDER BY id;
-- "y" - -
-- - 4 -
UPDATE doc SET b['p'][2]['q'] = '1' WHERE id IN (1, 8);
UPDATE doc SET b[1] = NULL WHERE id = 3;
SELECT b FROM doc WHERE id IN (1, 3, 8) ORDER BY id;
-- {"n": 2.50, "o": {"k": null}, "p": [null, null, {"q": 1}], "tags": ["x", "y"]}
-- [null, null]
-- {"p": [null, null, {"q": 1}]}
UPDATE doc SET b['p'] = '1' WHERE id = 7;
-- ERROR 22023
INSERT INTO doc (id, j) VALUES (9, '{"a": 01}');
-- ERROR 22P02
SELECT '"\u0000"'::jsonb;
-- ERROR 22P05
SELECT b::int FROM doc WHERE id = 7;
-- ERROR 22023
SELECT j = j FROM doc;
-- ERROR 42883
SELECT j FROM doc ORDER BY j;
-- ERROR 42883
SELECT DISTINCT j FROM doc;
-- ERROR 42883
SELECT count(*) FROM doc GROUP BY j;
-- ERROR 42883
SELECT j FROM doc UNION SELECT j FROM doc;
-- ERROR 42883
SELECT * FROM jsonb_to_recordset('[{"n": "4", "tags": [["a"], [null]], "o": "s"}, {"at": "2031-05-06"}]') AS r (n INTEGER, tags TEXT[], o JSONB, at DATE);
-- - - - 2031-05-06
-- 4 {{a},{NULL}} "s" -
SELECT r.* FROM doc, json_to_record(j) AS r (z TEXT) WHERE id = 1;
-- [1 , "\u00e9"]
SELECT * FROM json_to_record('{"s": "long"}') AS r (s VARCHAR(2));
-- ERROR 22001
