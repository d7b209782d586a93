//! Names the constraints and indexes that were declared without a name. The engine and the schema
//! importer must both follow PostgreSQL here, because later statements refer to those names.

use alloc::format;
use alloc::string::String;

/// PostgreSQL's limit on the length of an identifier.
pub const MAX_NAME_BYTES: usize = 63;

/// Generates an unused name of the form `table_columns_suffix`, such as `users_email_key`. As in
/// PostgreSQL, a number is appended if the name is taken, and the longer part is shortened until
/// the name fits.
pub fn generate_name(
    table: &str,
    columns: &[&str],
    suffix: &str,
    is_taken: impl Fn(&str) -> bool,
) -> String {
    let mut table_part = String::from(table);
    let mut column_part = columns.join("_");
    let separator = if columns.is_empty() { "" } else { "_" };
    let mut candidates = (0_u32..).map(|number| {
        let suffix = if number == 0 { format!("_{suffix}") } else { format!("_{suffix}{number}") };
        let fixed_bytes = separator.len() + suffix.len();
        while table_part.len() + column_part.len() + fixed_bytes > MAX_NAME_BYTES {
            if table_part.len() > column_part.len() {
                table_part.pop();
            } else {
                column_part.pop();
            }
        }
        format!("{table_part}{separator}{column_part}{suffix}")
    });
    candidates.find(|name| !is_taken(name)).unwrap_or_default()
}
