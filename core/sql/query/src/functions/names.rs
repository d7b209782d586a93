//! The names of the functions that PostgreSQL 15 defines, whether or not we implement them.
//!
//! When a call does not resolve, the binder looks here to tell a function that this engine lacks
//! from one that is misspelled, and reports the first as unsupported.

/// Families of system, text search, XML and type support functions. A prefix also matches names
/// that PostgreSQL lacks, which are then wrongly reported as unsupported.
const FUNCTION_PREFIXES: &str = "\
    pg_ has_ lo_ ts_ txid_ to_reg xml brin_ gin_ binary_upgrade_ int2 int4 int8 float4 float8 \
    numeric_ interval_ bool hash regr_ jsonb_path_ uuid_";

/// The other names in `pg_proc`, without most of the internal functions that implement operators,
/// aggregates and I/O.
const FUNCTIONS: &str = "\
    abbrev abs aclcontains acldefault aclexplode aclinsert aclremove acos acosd acosh age \
    amvalidate area array_agg array_append array_dims array_fill array_length array_lower \
    array_ndims array_position array_positions array_prepend array_remove array_replace \
    array_to_json array_to_string array_to_tsvector array_upper ascii asin asind asinh atan \
    atan2 atan2d atand atanh avg bit bit_and bit_count bit_length bit_or bit_xor bool bool_and \
    bool_or bound_box box bpchar broadcast btrim cardinality cash_words cbrt ceil ceiling \
    center char char_length character_length chr cidr circle clock_timestamp col_description \
    concat concat_ws convert convert_from convert_to corr cos cosd cosh cot cotd count \
    covar_pop covar_samp cume_dist current_database current_query current_schema \
    current_schemas current_setting current_user currtid2 currval cursor_to_xml \
    cursor_to_xmlschema database_to_xml database_to_xml_and_xmlschema database_to_xmlschema \
    date date_bin date_part date_trunc datemultirange daterange daterange_canonical \
    daterange_subdiff decode degrees dense_rank dexp diagonal diameter div dlog1 dlog10 dround \
    dtrunc encode enum_first enum_last enum_range every exp extract factorial family \
    first_value floor fmgr_c_validator fmgr_internal_validator fmgr_sql_validator format \
    format_type gcd gen_random_uuid generate_series generate_subscripts get_bit get_byte \
    get_current_ts_config getdatabaseencoding grouping height host hostmask in_range \
    inet_client_addr inet_client_port inet_merge inet_same_family inet_server_addr \
    inet_server_port initcap interval is_normalized isclosed isempty isfinite ishorizontal \
    isopen isparallel isperp isvertical json_agg json_array_elements json_array_elements_text \
    json_array_length json_build_array json_build_object json_each json_each_text \
    json_extract_path json_extract_path_text json_object json_object_agg json_object_keys \
    json_populate_record json_populate_recordset json_strip_nulls json_to_record \
    json_to_recordset json_to_tsvector json_typeof jsonb_agg jsonb_array_elements \
    jsonb_array_elements_text jsonb_array_length jsonb_build_array jsonb_build_object \
    jsonb_each jsonb_each_text jsonb_extract_path jsonb_extract_path_text jsonb_insert \
    jsonb_object jsonb_object_agg jsonb_object_keys jsonb_populate_record \
    jsonb_populate_recordset jsonb_pretty jsonb_set jsonb_set_lax jsonb_strip_nulls \
    jsonb_to_record jsonb_to_recordset jsonb_to_tsvector jsonb_typeof justify_days \
    justify_hours justify_interval lag last_value lastval lcm lead left length like like_escape \
    line ln log log10 loread lower lower_inc lower_inf lowrite lpad lseg ltrim macaddr macaddr8 \
    macaddr8_set7bit make_date make_interval make_time make_timestamp make_timestamptz \
    makeaclitem masklen max md5 min min_scale mod mode money multirange \
    multirange_intersect_agg_transfn mxid_age name nameconcatoid netmask network nextval \
    normalize notlike now npoints nth_value ntile num_nonnulls num_nulls numeric nummultirange \
    numnode numrange numrange_subdiff obj_description octet_length oid oidvectortypes overlaps \
    overlay parse_ident path pclose percent_rank percentile_cont percentile_disc \
    phraseto_tsquery pi plainto_tsquery plpgsql_call_handler plpgsql_validator point polygon \
    popen position postgresql_fdw_validator pow power query_to_xml query_to_xml_and_xmlschema \
    query_to_xmlschema querytree quote_ident quote_literal quote_nullable radians radius random \
    range_agg range_intersect_agg range_intersect_agg_transfn range_merge rank regclass \
    regexp_count regexp_instr regexp_like regexp_match regexp_matches regexp_replace \
    regexp_split_to_array regexp_split_to_table regexp_substr repeat replace reverse right \
    round row_number row_security_active row_to_json rpad rtrim scale schema_to_xml \
    schema_to_xml_and_xmlschema schema_to_xmlschema session_user set_bit set_byte set_config \
    set_masklen setseed setval setweight sha224 sha256 sha384 sha512 shobj_description sign \
    similar_escape similar_to_escape sin sind sinh slope spg_poly_quad_compress split_part sqrt \
    statement_timestamp stddev stddev_pop stddev_samp string_agg string_to_array \
    string_to_table strip strpos substr substring sum table_to_xml table_to_xml_and_xmlschema \
    table_to_xmlschema tan tand tanh text textlen time timeofday timestamp timestamptz timetz \
    timezone to_ascii to_char to_date to_hex to_json to_jsonb to_number to_timestamp to_tsquery \
    to_tsvector transaction_timestamp translate trim_array trim_scale trunc tsmultirange \
    tsquery_phrase tsrange tsrange_subdiff tstzmultirange tstzrange tstzrange_subdiff \
    tsvector_to_array unistr unnest upper upper_inc upper_inf var_pop var_samp varbit varchar \
    variance version websearch_to_tsquery width width_bucket xid xpath xpath_exists";

pub(crate) fn is_postgres_function(name: &str) -> bool {
    FUNCTION_PREFIXES.split(' ').any(|prefix| name.starts_with(prefix))
        || FUNCTIONS.split(' ').any(|known| known == name)
}
