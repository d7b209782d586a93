insert into stock select w, i, 10 + (i * 31 + w) % 91, 0, 0, 0, 'data', 'a', 'b', 'c', 'd', 'e', 'f', 'g', 'h', 'i', 'j'
  from :warehouses, generate_series(1, 1000) as i where :unloaded;
insert into district select w, d, 'd' || d, d / 100.0, 100, 11 from :districts where :unloaded;
insert into customer select w, d, c, 'first ' || c, 'OE', 'last ' || c % 4, case c when 3 then 'BC' else 'GC' end,
  50000, c / 100.0, -10, 10, 1, 0, 'data', timestamptz '2024-01-01'
  from :districts, generate_series(1, 10) as c where :unloaded;
insert into history select w, d, w, d, c, timestamptz '2024-01-01', 10, 'data', -10 * d - c
  from :districts, generate_series(1, 10) as c where :unloaded;
insert into orders select w, d, o, o * 7 % 10 + 1, timestamptz '2024-01-01', case when o <= 7 then d end, 5 + (o + d) % 5, 1
  from :districts, generate_series(1, 10) as o where :unloaded;
insert into new_order select w, d, o from :districts, generate_series(8, 10) as o where :unloaded;
insert into order_line select w, d, o, n, (o * 131 + d * 17 + n * 53) % 1000 + 1, w,
  case when o <= 7 then timestamptz '2024-01-01' end, 5, case when o <= 7 then 0 else n * 12.5 end, 'a'
  from :districts, generate_series(1, 10) as o, generate_series(1, 9) as n where n <= 5 + (o + d) % 5 and :unloaded;
insert into warehouse select w, 'w' || w, w * 7 % 20 / 100.0, 1000 from :warehouses where :unloaded;
