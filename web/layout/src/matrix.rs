//! A matrix of how much moved from each source node (row) to each destination node (column).

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TransferMatrix {
    pub sources: Vec<String>,
    pub destinations: Vec<String>,
    pub rows: Vec<Vec<u32>>,
    /// Sum of the counts whose row or column was cut off by the size limit.
    pub omitted: u32,
}

impl TransferMatrix {
    /// `pairs` holds (source, destination, count). Keeps at most `limit` rows and columns, sorted
    /// like the node names in `order`.
    #[must_use]
    pub fn from_pairs(pairs: &[(String, String, u32)], order: &[&str], limit: usize) -> Self {
        let pairs = || pairs.iter().filter(|(_, _, count)| *count > 0);
        let names = |pick: fn(&(String, String, u32)) -> &String| {
            let known = order.iter().filter(|name| pairs().any(|pair| pick(pair) == *name));
            let mut names: Vec<String> = known.take(limit).map(|name| (*name).to_owned()).collect();
            // Nodes that have left the cluster are not in `order`.
            for name in pairs().map(pick).filter(|name| !order.contains(&name.as_str())) {
                if names.len() < limit && !names.contains(name) {
                    names.push(name.clone());
                }
            }
            names
        };
        let (sources, destinations) = (names(|(from, _, _)| from), names(|(_, to, _)| to));
        let mut rows = vec![vec![0; destinations.len()]; sources.len()];
        let mut omitted = 0;
        for (from, to, count) in pairs() {
            let row = sources.iter().position(|it| it == from);
            match row.zip(destinations.iter().position(|it| it == to)) {
                Some((row, column)) => rows[row][column] += count,
                None => omitted += count,
            }
        }
        Self { sources, destinations, rows, omitted }
    }

    #[must_use]
    pub fn max_count(&self) -> u32 {
        self.rows.iter().flatten().copied().max().unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use super::TransferMatrix;

    #[test]
    fn builds_rows_and_columns() {
        let pair = |from: &str, to: &str, count| (from.to_owned(), to.to_owned(), count);
        let pairs = [pair("n10", "n11", 3), pair("n2", "n11", 5), pair("n2", "n1", 1)];
        let order = ["n1", "n2", "n10", "n11"];
        let matrix = TransferMatrix::from_pairs(&pairs, &order, 9);
        assert_eq!(matrix.sources, ["n2", "n10"]);
        assert_eq!(matrix.destinations, ["n1", "n11"]);
        assert_eq!(
            (matrix.rows.as_slice(), matrix.omitted),
            ([vec![1, 5], vec![0, 3]].as_slice(), 0)
        );
        assert_eq!(matrix.max_count(), 5);
        let small = TransferMatrix::from_pairs(&pairs, &order, 1);
        assert_eq!((small.rows.as_slice(), small.omitted), ([vec![1]].as_slice(), 8));
        assert_eq!(TransferMatrix::from_pairs(&[], &order, 9), TransferMatrix::default());
    }
}
