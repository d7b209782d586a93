//! Decides which functions and relations a fragment may use.
//!
//! Correct syntax does not make an expression harmless. The runbook loads rows as a superuser, for
//! whom `CHECK (lo_export(…) > 0)` writes a file on the server. A list of dangerous functions would
//! miss those of extensions and later releases, so a definition may call only listed functions.

use super::tokens::Token;
use super::{Rejection, Result};
use alloc::vec::Vec;
use shardlab_sql::plan::Function;

/// Keywords, type names and special forms that a parenthesis can follow.
const SYNTAX: &str = "all and any array as between bit bpchar by case cast char character check \
    coalesce cube current_time current_timestamp decimal default distinct else enum escape except \
    exists extract filter float from greatest group grouping having ilike in intersect interval \
    join lateral least like limit localtime localtimestamp materialized not nullif numeric offset \
    on or over overlaps overlay position rollup row select sets some substring then time timestamp \
    timestamptz timetz to trim union using values varbit varchar varying when where zone";

/// Functions that the engine may lack, and that only compute a value. Some belong to the common
/// extensions uuid-ossp, pgcrypto, unaccent and PostGIS.
const PURE_FUNCTIONS: &str = "age array_to_tsvector clock_timestamp convert_from convert_to crypt \
    currval date daterange digest family gen_random_bytes gen_random_uuid gen_salt hashtext \
    hashtextextended hmac host inet int4range int8range isempty isfinite json_typeof \
    jsonb_path_exists jsonb_path_match jsonb_path_query jsonb_path_query_array \
    jsonb_path_query_first jsonb_to_tsvector jsonb_typeof lower_inc lower_inf make_interval \
    masklen network nextval nlevel normalize num_nonnulls num_nulls numrange pg_column_size \
    pg_current_xact_id pg_typeof phraseto_tsquery plainto_tsquery point setweight sha224 sha256 \
    sha384 sha512 st_geometrytype st_isvalid st_makepoint st_ndims st_setsrid st_srid st_x st_y \
    statement_timestamp text timezone to_number to_tsquery to_tsvector transaction_timestamp \
    ts_rank tsrange tstzrange txid_current unaccent upper_inc upper_inf uuid_generate_v1 \
    uuid_generate_v1mc uuid_generate_v3 uuid_generate_v4 uuid_generate_v5 uuid_nil uuidv4 uuidv7 \
    websearch_to_tsquery";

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
    has_listed_prefix(ADMINISTRATIVE_PREFIXES, name) && !is_listed(PURE_FUNCTIONS, name)
}

/// Whether an exported definition may call `name`, which is in lower case unless it was quoted.
#[must_use]
pub fn is_harmless_function(name: &str) -> bool {
    is_listed(SYNTAX, name)
        || is_listed(PURE_FUNCTIONS, name)
        || !is_administrative(name) && Function::names().any(|known| known == name)
}

/// Whether PostgreSQL would find a system catalog under this name before a table of the user's.
/// Rows for a table named `pg_authid` would otherwise become roles of the server.
#[must_use]
pub fn is_system_relation(name: &str) -> bool {
    name.strip_prefix("pg_").is_some_and(|rest| has_listed_prefix(CATALOG_PREFIXES, rest))
}

/// Fails at the first call of a function that is not listed.
pub(super) fn check_calls(tokens: &[Token]) -> Result<()> {
    // For each open parenthesis, whether it follows ON or OPERATOR.
    let mut open_parentheses = Vec::new();
    // A name directly after a closing parenthesis is an alias, as in `unnest(a) t(x)`. The only
    // exceptions are `DISTINCT ON (a) f(x)` and `OPERATOR(+) f(x)`.
    let mut expects_alias = false;
    for (position, token) in tokens.iter().enumerate() {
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
            open_parentheses.push(follows(1, "on operator"));
        }
        expects_alias = token.is_any(")") && open_parentheses.pop() == Some(false);
    }
    check_for_administration(tokens)
}

/// Also finds `alias.f`, which calls `f` if the alias stands for a function's scalar result.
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

/// A view that a superuser owns would show its readers the passwords in the catalogs.
pub(super) fn check_relations(tokens: &[Token]) -> Result<()> {
    let mut names = tokens.iter().filter_map(Token::name);
    let catalog = names.find(|name| is_system_relation(name) || name == "information_schema");
    catalog.map_or(Ok(()), |name| Err(Rejection::Unsafe(name)))
}

fn is_before_parenthesis(tokens: &[Token], position: usize) -> bool {
    tokens.get(position + 1).is_some_and(|next| next.is_any("("))
}
