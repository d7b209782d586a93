//! Reads a scenario's text without parsing it, for views that look for one kind of statement.

use shardlab_base::text::token::tokenize;

/// The first line of each statement. Unlike `str::lines`, this skips the source code in blocks,
/// whose lines may look like statements.
pub fn first_lines(scenario: &str) -> impl Iterator<Item = &str> {
    let statements = tokenize(scenario).into_iter();
    let starts = statements.filter_map(|statement| Some(statement.tokens.first()?.start));
    starts.filter_map(|start| scenario[start as usize..].lines().next())
}

#[cfg(test)]
mod tests {
    use super::first_lines;

    #[test]
    fn the_lines_of_a_block_are_skipped() {
        let scenario = "program \"\"\"\nring a: 3 nodes\n\"\"\"\nend 1s";
        assert_eq!(Vec::from_iter(first_lines(scenario)), ["program \"\"\"", "end 1s"]);
    }
}
