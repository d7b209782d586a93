//! Translates the few forms of SQL statement that Hermitage uses to steps of a scenario.
//!
//! All statements are in lower case and use one table, `test (id, value)`. The row with ID 1
//! becomes the key `k1`.
//!
//! | SQL | Step |
//! | --- | --- |
//! | `select * from test where id in (1,2)` | `read k1 k2` |
//! | `delete from test where value = 20` | `remove where value = 20` |
//! | `update test set value = value + 5 where id = 2` | `write k2 = k2 + 5` |
//! | `update test set value = value + 10` | `write value = value + 10` |
//! | `insert into test (id, value) values (3, 30)` | `insert k3 = 30` |

use super::ListingError;

pub(super) fn translate_sql(sql: &str) -> Result<String, ListingError> {
    let sql = normalize_dialect(sql);
    if ends_transaction(&sql) {
        return Ok(sql);
    }
    if let Some(where_clause) = sql.strip_prefix("select * from test") {
        return Ok(format!("read {}", selected_rows(where_clause)));
    }
    if let Some(where_clause) = sql.strip_prefix("delete from test") {
        return Ok(format!("remove {}", selected_rows(where_clause)));
    }
    if let Some(rest) = sql.strip_prefix("update test set value = ") {
        return Ok(translate_update(rest));
    }
    translate_insert(&sql).ok_or(ListingError::UnsupportedStatement(sql))
}

pub(super) fn ends_transaction(sql: &str) -> bool {
    matches!(sql, "commit" | "abort" | "rollback")
}

/// Unqualifies the table name, drops `where true`, and rewrites `mod(value, n) = 0` as
/// `value % n = 0`.
fn normalize_dialect(sql: &str) -> String {
    let words =
        sql.split_whitespace().map(|word| if word.ends_with(".test") { "test" } else { word });
    let sql = words.collect::<Vec<_>>().join(" ").replace(" where true", "");
    sql.replace("mod(value, ", "value % ").replace(") = 0", " = 0")
}

fn row_key(id: &str) -> String {
    format!("k{}", id.trim())
}

/// The rows that a WHERE clause selects, in scenario syntax. The clause may be empty.
fn selected_rows(where_clause: &str) -> String {
    let Some(condition) = where_clause.trim().strip_prefix("where ") else {
        return "all".to_owned();
    };
    if let Some(id) = condition.strip_prefix("id = ") {
        return row_key(id);
    }
    if let Some(ids) = condition.strip_prefix("id in (") {
        let keys: Vec<String> = ids.trim_end_matches(')').split(',').map(row_key).collect();
        return keys.join(" ");
    }
    format!("where {condition}")
}

/// `rest` is the text after `set value =`: an expression and an optional WHERE clause.
fn translate_update(rest: &str) -> String {
    let Some((expression, condition)) = rest.split_once(" where ") else {
        return format!("write value = {rest}");
    };
    let Some(id) = condition.strip_prefix("id = ") else {
        return format!("write value = {expression} where {condition}");
    };
    // A write of a single row refers to the old value by the row's key.
    let key = row_key(id);
    format!("write {key} = {}", expression.replace("value", &key))
}

fn translate_insert(sql: &str) -> Option<String> {
    let row = sql.strip_prefix("insert into test (id, value) values")?.trim();
    let (id, value) = row.strip_circumfix('(', ')')?.split_once(',')?;
    Some(format!("insert {} = {}", row_key(id), value.trim()))
}
