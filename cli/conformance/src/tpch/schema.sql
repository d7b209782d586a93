-- The tables of TPC-H, each sharded by the first column of its primary key unless it is small.
create table region (r_regionkey integer, r_name text, r_comment text, primary key (r_regionkey)) shard by reference;
create table nation (n_nationkey integer, n_name text, n_regionkey integer, n_comment text, primary key (n_nationkey))
  shard by reference;
create table supplier (s_suppkey bigint, s_name text, s_address text, s_nationkey integer, s_phone text,
  s_acctbal decimal(15,2), s_comment text, primary key (s_suppkey)) shard by reference;
create table customer (c_custkey bigint, c_name text, c_address text, c_nationkey integer, c_phone text,
  c_acctbal decimal(15,2), c_mktsegment text, c_comment text, primary key (c_custkey));
create table part (p_partkey bigint, p_name text, p_mfgr text, p_brand text, p_type text, p_size integer,
  p_container text, p_retailprice decimal(15,2), p_comment text, primary key (p_partkey));
create table partsupp (ps_partkey bigint, ps_suppkey bigint, ps_availqty bigint, ps_supplycost decimal(15,2),
  ps_comment text, primary key (ps_partkey, ps_suppkey));
create table orders (o_orderkey bigint, o_custkey bigint, o_orderstatus text, o_totalprice decimal(15,2),
  o_orderdate date, o_orderpriority text, o_clerk text, o_shippriority integer, o_comment text,
  primary key (o_orderkey));
create table lineitem (l_orderkey bigint, l_partkey bigint, l_suppkey bigint, l_linenumber bigint,
  l_quantity decimal(15,2), l_extendedprice decimal(15,2), l_discount decimal(15,2), l_tax decimal(15,2),
  l_returnflag text, l_linestatus text, l_shipdate date, l_commitdate date, l_receiptdate date, l_shipinstruct text,
  l_shipmode text, l_comment text, primary key (l_orderkey, l_linenumber));
