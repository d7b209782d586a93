//! Hints from English naming conventions, for use where the input has no better evidence.
//!
//! A schema without statistics or a log still has names. They suggest that `country` classifies
//! rows, that `author` is a person, and that `invoice_line` is a part of `invoice`. Names are
//! compared word by word, regardless of plurals and camel case.

use crate::access::names::{entity, words};
use alloc::string::String;

// Each vocabulary is a list of words, separated by spaces.

/// Words that end the name of an identifier.
const IDENTIFIERS: &str = "id uid uuid guid key hash code no nr number";
/// Things that classify or describe rows and do not own them.
const LOOKUPS: &str = "address brand carrier category city color config configuration continent \
    country county currency flag format gender genre holiday industry kind label language level \
    locale method migration nation permission plan priority privilege province rate reason region \
    role setting severity specialty state status tag tier timezone type unit zone";
/// Things that a business lists and that its customers' rows refer to. They are maintained by hand,
/// so they grow much more slowly than those rows.
const CATALOGS: &str = "airline airport catalog coupon feature item manufacturer part product \
    promotion publisher service sku supplier template vendor";
/// Things that pile up as an application is used.
const RECORDS: &str = "activity address attachment audit blob body comment content document email \
    entry event file history image invoice job log measurement media message metric notification \
    order page payload payment photo post reading record request revision session snapshot text \
    token transaction upload version visit";
/// Things to which an application's data commonly belongs.
const TENANTS: &str = "account client company customer org organisation organization project shop \
    site store team tenant warehouse workspace";
/// Endings of the columns by which people recognize a row in a list.
const LABELS: [&str; 9] =
    ["code", "description", "email", "key", "label", "name", "sku", "slug", "title"];
/// Columns that hold a whole document.
const DOCUMENTS: &str = "body content html payload";
/// Whole column names that mean something different in each table.
const GENERIC_NAMES: &str =
    "id uuid guid key hash code name no nr number oid version pk parentid recid recordid rowid";
/// The tables in which well-known tools record the schema migrations that they have applied.
const MIGRATION_HISTORIES: &str = "__drizzle_migrations __efmigrationshistory _prisma_migrations \
    _sqlx_migrations alembic_version ar_internal_metadata databasechangelog databasechangeloglock \
    django_migrations flyway_schema_history goose_db_version knex_migrations knex_migrations_lock \
    schema_migrations sequelizemeta";
/// People who act on rows.
const ACTORS: &str = "admin agent author employee member person staff user";

/// A form that the word's singular and plural share.
fn stem(word: &str) -> String {
    entity(&[word.into()])
}

/// Whether the vocabulary has the word, in the singular or the plural.
fn is_among(word: &str, vocabulary: &str) -> bool {
    let stemmed = stem(word);
    // Stemming allocates, so most entries are ruled out by their first two letters.
    vocabulary.split(' ').any(|entry| entry.get(..2) == word.get(..2) && stem(entry) == stemmed)
}

/// The last word that is not a suffix such as `id`.
fn noun(name: &str) -> Option<String> {
    words(name).into_iter().rfind(|word| !is_among(word, IDENTIFIERS))
}

/// A spelling that is equal for `tenant_id` and `tenantId`. Returns `None` for a generic name such
/// as `id`, which means something different in each table.
pub(super) fn specific_name(name: &str) -> Option<String> {
    let joined = words(name).concat();
    (!is_among(&joined, GENERIC_NAMES)).then_some(joined)
}

/// Whether the name ends like an identifier, as `tenantid` and `order_no` do.
pub(super) fn is_identifier(name: &str) -> bool {
    words(name).last().is_some_and(|last| last.ends_with("id") || is_among(last, IDENTIFIERS))
}

fn has_noun_among(name: &str, vocabulary: &str) -> bool {
    noun(name).is_some_and(|word| is_among(&word, vocabulary))
}

/// Whether the name denotes something that classifies rows, as `country_code` does.
pub(super) fn is_lookup(name: &str) -> bool {
    has_noun_among(name, LOOKUPS)
}

/// Whether the name denotes a list that a business maintains, as `products` does.
pub(super) fn is_catalog(name: &str) -> bool {
    has_noun_among(name, CATALOGS)
}

/// Whether the name denotes something that piles up, as `audit_events` does.
pub(super) fn is_record(name: &str) -> bool {
    has_noun_among(name, RECORDS)
}

/// Whether the name denotes a typical owner of data, as `organizations` does.
pub(super) fn is_tenant(name: &str) -> bool {
    has_noun_among(name, TENANTS)
}

/// Whether a column holds a whole document, as `body` does.
pub(super) fn is_document(name: &str) -> bool {
    has_noun_among(name, DOCUMENTS)
}

/// Whether people would recognize a row by this column, as by `product_name`.
pub(super) fn is_label(name: &str) -> bool {
    let joined = words(name).concat();
    LABELS.iter().any(|label| joined.ends_with(label))
}

/// Whether the name denotes a person who acts on rows, such as a user or an author.
pub(super) fn is_actor(name: &str) -> bool {
    has_noun_among(name, ACTORS)
}

/// Whether a table belongs to a tool for schema migrations, as `django_migrations` does.
pub(crate) fn is_migration_history(table: &str) -> bool {
    MIGRATION_HISTORIES.split(' ').any(|name| name.eq_ignore_ascii_case(table))
}

/// Whether a column has the name of the table that it refers to, and no other word but a suffix.
/// This is true for `user_id` and `auth_users`, and false for a role such as `approved_by` or
/// `favorite_user_id`. `column` has the words of the name, without a prefix of all columns.
pub(super) fn is_named_after(column: &[String], table: &str) -> bool {
    let subject = match column.split_last() {
        Some((suffix, subject)) if is_among(suffix, IDENTIFIERS) => subject,
        _ => column,
    };
    let joined = column.concat();
    let subjects = [entity(subject), stem(joined.trim_suffix("id"))];
    let table_words = words(table);
    (0..table_words.len()).any(|start| subjects.contains(&entity(&table_words[start..])))
}

/// Whether the child's name starts with the parent's, as `user_settings` does with `users`.
pub(super) fn extends_name(child: &str, parent: &str) -> bool {
    let (child_words, parent_words) = (words(child), words(parent));
    let Some(prefix) = child_words.get(..parent_words.len()) else { return false };
    entity(prefix) == entity(&parent_words)
}

/// Whether the child is named as a part of the parent, as `invoice_line` is of `invoice`. People
/// and lookup tables have no parts.
pub(super) fn is_part_of(child: &str, parent: &str) -> bool {
    extends_name(child, parent) && !is_actor(parent) && !is_lookup(parent)
}
