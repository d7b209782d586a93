//! Decides which functions and relations a fragment may use.
//!
//! Correct syntax does not make an expression harmless. The migration loads rows as a superuser,
//! for whom `CHECK (lo_export(…) > 0)` writes a file on the server. There are three checks:
//!
//! - `check_calls` is for exported definitions, which may call only the listed functions. A list of
//!   dangerous functions would miss those of extensions and later releases.
//! - `check_for_administration` refuses only the known administrative functions. It backs up
//!   `check_calls`. It also screens the logged statements that `shardlab verify` replays, for which
//!   a short list suffices because they must first run on the simulator.
//! - `check_relations` keeps a view from reading the system catalogs.
//!
//! Calls are found in the tokens, as names that a parenthesis follows. The lists are words
//! separated by spaces, which keeps them compact.
//!
//! The crate root defines *fragment*.

use super::tokens::Token;
use super::{Rejection, Result};
use alloc::vec::Vec;

/// Keywords, type names and special forms that a parenthesis can follow.
const SYNTAX: &str = "all and any array as between bit bpchar by case cast char character check \
    coalesce cube current_time current_timestamp decimal default distinct else enum escape except \
    exists extract filter float from greatest group grouping having ilike in intersect interval \
    join lateral least like limit localtime localtimestamp materialized not nullif numeric offset \
    on or over overlaps overlay position rollup row select sets some substring then time timestamp \
    timestamptz timetz to trim union using values varbit varchar varying when where zone";

/// Functions that compute a value, and change nothing but a sequence. Some belong to the common
/// extensions uuid-ossp, pgcrypto, ltree, unaccent and PostGIS.
const HARMLESS_FUNCTIONS: &str = "\
    abbrev abs acos acosd acosh age area array_agg array_append array_dims array_fill \
    array_length array_lower array_ndims array_position array_positions array_prepend \
    array_remove array_replace array_to_json array_to_string array_to_tsvector array_upper ascii \
    asin asind asinh atan atan2 atan2d atand atanh avg bit_and bit_count bit_length bit_or \
    bit_xor bool bool_and bool_or bound_box box broadcast btrim cardinality cbrt ceil ceiling \
    center char_length character_length chr cidr circle clock_timestamp concat concat_ws convert \
    convert_from convert_to corr cos cosd cosh cot cotd count covar_pop covar_samp crypt \
    cume_dist current_database current_schema current_schemas current_setting current_user \
    currval date date_bin date_part date_trunc datemultirange daterange decode degrees dense_rank \
    diagonal diameter digest div encode enum_first enum_last enum_range every exp factorial \
    family first_value float4 float8 floor format gcd gen_random_bytes gen_random_uuid gen_salt \
    generate_series generate_subscripts get_bit get_byte hashtext hashtextextended height hmac \
    host hostmask inet inet_merge inet_same_family initcap int2 int4 int4range int8 int8range \
    is_normalized isclosed isempty isfinite ishorizontal isopen isparallel isperp isvertical \
    json_agg json_array_elements json_array_elements_text json_array_length json_build_array \
    json_build_object json_each json_each_text json_extract_path json_extract_path_text \
    json_object json_object_agg json_object_keys json_populate_record json_populate_recordset \
    json_strip_nulls json_to_record json_to_recordset json_to_tsvector json_typeof jsonb_agg \
    jsonb_array_elements jsonb_array_elements_text jsonb_array_length jsonb_build_array \
    jsonb_build_object jsonb_each jsonb_each_text jsonb_extract_path jsonb_extract_path_text \
    jsonb_insert jsonb_object jsonb_object_agg jsonb_object_keys jsonb_path_exists \
    jsonb_path_match jsonb_path_query jsonb_path_query_array jsonb_path_query_first \
    jsonb_populate_record jsonb_populate_recordset jsonb_pretty jsonb_set jsonb_set_lax \
    jsonb_strip_nulls jsonb_to_record jsonb_to_recordset jsonb_to_tsvector jsonb_typeof \
    justify_days justify_hours justify_interval lag last_value lastval lcm lead left length line \
    ln log log10 lower lower_inc lower_inf lpad lseg ltrim macaddr macaddr8 macaddr8_set7bit \
    make_date make_interval make_time make_timestamp make_timestamptz masklen max md5 min \
    min_scale mod mode money multirange name netmask network nextval nlevel normalize now npoints \
    nth_value ntile num_nonnulls num_nulls nummultirange numnode numrange octet_length \
    parse_ident path pclose percent_rank percentile_cont percentile_disc pg_column_size \
    pg_current_xact_id pg_typeof phraseto_tsquery pi plainto_tsquery point polygon popen pow \
    power querytree quote_ident quote_literal quote_nullable radians radius random range_agg \
    range_intersect_agg range_merge rank regexp_count regexp_instr regexp_like regexp_match \
    regexp_matches regexp_replace regexp_split_to_array regexp_split_to_table regexp_substr \
    repeat replace reverse right round row_number row_to_json rpad rtrim scale session_user \
    set_bit set_byte set_masklen setweight sha224 sha256 sha384 sha512 sign sin sind sinh slope \
    split_part sqrt st_geometrytype st_isvalid st_makepoint st_ndims st_setsrid st_srid st_x st_y \
    statement_timestamp stddev stddev_pop stddev_samp string_agg string_to_array string_to_table \
    strip strpos substr sum tan tand tanh text textlen timeofday timezone to_ascii to_char \
    to_date to_hex to_json to_jsonb to_number to_timestamp to_tsquery to_tsvector \
    transaction_timestamp translate trim_array trim_scale trunc ts_headline ts_rank ts_rank_cd \
    tsmultirange tsquery_phrase tsrange tstzmultirange tstzrange tsvector_to_array txid_current \
    unaccent unistr unnest upper upper_inc upper_inf uuid_generate_v1 uuid_generate_v1mc \
    uuid_generate_v3 uuid_generate_v4 uuid_generate_v5 uuid_nil uuidv4 uuidv7 var_pop var_samp \
    variance version websearch_to_tsquery width width_bucket xpath xpath_exists";

/// After these words, `name (…)` is a type with modifiers or a relation with its columns.
const WORDS_BEFORE_DECLARATION: &str = ":: as ordinality recursive view with";

/// The beginnings of the names of functions that change the session or reach beyond the tables.
const ADMINISTRATIVE_PREFIXES: &str = "pg_ set_config setval dblink ts_stat ts_rewrite \
    lo_creat lo_export lo_get lo_import lo_unlink";

/// The beginnings of the names of the system catalogs and views, after `pg_`. The whole prefix
/// cannot be refused, because applications have tables such as `pg_search_documents`.
const CATALOG_PREFIXES: &str = "aggregate aios am attr auth available_ backend_ cast class \
    collation config constraint conversion cursors database db_role default_acl depend description \
    dist_ enum event_trigger extension file_settings foreign_ group hba_ ident_ index inherits \
    init_privs language largeobject locks matviews namespace opclass operator opfamily \
    parameter_acl partitioned_table polic prepared_ proc publication range replication_ rewrite \
    roles rules seclabel sequence settings shadow shdepend shdescription shmem_ shseclabel stat \
    subscription tables timezone_ transform trigger ts_ type user views wait_events";

fn is_listed(list: &str, name: &str) -> bool {
    list.split(' ').any(|word| word == name)
}

fn has_listed_prefix(list: &str, name: &str) -> bool {
    list.split(' ').any(|prefix| name.starts_with(prefix))
}

fn is_administrative(name: &str) -> bool {
    has_listed_prefix(ADMINISTRATIVE_PREFIXES, name) && !is_listed(HARMLESS_FUNCTIONS, name)
}

/// Whether an exported definition may call `name`, which is in lower case unless it was quoted.
#[must_use]
pub fn is_harmless_function(name: &str) -> bool {
    is_listed(SYNTAX, name) || is_listed(HARMLESS_FUNCTIONS, name)
}

/// Whether PostgreSQL would find a system catalog under this name before a table of the user's.
/// Rows for a table named `pg_authid` would otherwise become roles of the server.
#[must_use]
pub fn is_system_relation(name: &str) -> bool {
    name.strip_prefix("pg_").is_some_and(|rest| has_listed_prefix(CATALOG_PREFIXES, rest))
}

/// The way to read `name (…)` directly after a pair of parentheses.
#[derive(PartialEq, Eq)]
enum NameAfterParentheses {
    /// An alias with its columns, as `t(x)` is in `unnest(a) t(x)`. This is the usual case.
    Alias,
    /// A call, as `f(x)` is in `DISTINCT ON (a) f(x)` and in `OPERATOR(+) f(x)`.
    Call,
}

/// Fails at the first call of a function that is not listed.
///
/// A name before a parenthesis is taken for a call, unless it is an alias or follows one of the
/// `WORDS_BEFORE_DECLARATION`. Misreading an alias as a call only rejects a harmless fragment, so
/// the exceptions are kept narrow.
pub(super) fn check_calls(tokens: &[Token]) -> Result<()> {
    // For each open parenthesis, the meaning of a name that follows its closing one.
    let mut open_parentheses = Vec::new();
    // Whether the previous token closed parentheses that an alias can follow.
    let mut expects_alias = false;
    for (position, token) in tokens.iter().enumerate() {
        // Whether the token `distance` places back is one of the words in `list`.
        let follows = |distance: usize, list: &str| {
            position.checked_sub(distance).is_some_and(|earlier| tokens[earlier].is_any(list))
        };
        if let Some(name) = token.name() {
            let is_call = is_before_parenthesis(tokens, position)
                && !expects_alias
                && !follows(1, WORDS_BEFORE_DECLARATION);
            // PostgreSQL reads `(x).f` as `f(x)`.
            let is_field_call = follows(1, ".") && follows(2, ") ]");
            if (is_call || is_field_call) && !is_harmless_function(&name) {
                return Err(Rejection::Unsafe(name));
            }
        }
        if token.is_any("(") {
            open_parentheses.push(if follows(1, "on operator") {
                NameAfterParentheses::Call
            } else {
                NameAfterParentheses::Alias
            });
        }
        expects_alias = false;
        if token.is_any(")") {
            let closed = open_parentheses.pop();
            expects_alias = closed == Some(NameAfterParentheses::Alias);
        }
    }
    // The exceptions above never excuse an administrative function.
    check_for_administration(tokens)
}

/// Fails at the first possible call of an administrative function. This includes `alias.f`, which
/// calls `f` if the alias stands for a function's scalar result.
pub(super) fn check_for_administration(tokens: &[Token]) -> Result<()> {
    for (position, token) in tokens.iter().enumerate() {
        let is_qualified = position > 0 && tokens[position - 1].is_any(".");
        let may_be_call = is_qualified || is_before_parenthesis(tokens, position);
        if let Some(name) = token.name().filter(|name| may_be_call && is_administrative(name)) {
            return Err(Rejection::Unsafe(name));
        }
    }
    Ok(())
}

/// Fails if the tokens name a system catalog. A view that a superuser owns could otherwise show its
/// readers the passwords in the catalogs.
pub(super) fn check_relations(tokens: &[Token]) -> Result<()> {
    let mut names = tokens.iter().filter_map(Token::name);
    let catalog = names.find(|name| is_system_relation(name) || name == "information_schema");
    catalog.map_or(Ok(()), |name| Err(Rejection::Unsafe(name)))
}

fn is_before_parenthesis(tokens: &[Token], position: usize) -> bool {
    tokens.get(position + 1).is_some_and(|next| next.is_any("("))
}
