//! Transfer counts by source (row) and destination (column).

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Matrix {
    pub givers: Vec<String>,
    pub takers: Vec<String>,
    pub rows: Vec<Vec<u32>>,
    /// Total of the pairs that did not fit.
    pub rest: u32,
}

impl Matrix {
    /// Keeps at most `limit` rows and columns, in the given order.
    #[must_use]
    pub fn of(pairs: &[(String, String, u32)], order: &[&str], most: usize) -> Self {
        let pairs = || pairs.iter().filter(|pair| pair.2 > 0);
        let names = |pick: fn(&(String, String, u32)) -> &String| {
            let known = order.iter().filter(|name| pairs().any(|pair| pick(pair) == *name));
            let mut names: Vec<String> = known.take(most).map(|name| (*name).to_owned()).collect();
            // Nodes that have left the cluster are not in `order`.
            for name in pairs().map(pick).filter(|name| !order.contains(&name.as_str())) {
                if names.len() < most && !names.contains(name) {
                    names.push(name.clone());
                }
            }
            names
        };
        let (givers, takers) = (names(|pair| &pair.0), names(|pair| &pair.1));
        let mut rows = vec![vec![0; takers.len()]; givers.len()];
        let mut rest = 0;
        for (from, to, count) in pairs() {
            let row = givers.iter().position(|it| it == from);
            match row.zip(takers.iter().position(|it| it == to)) {
                Some((row, column)) => rows[row][column] += count,
                None => rest += count,
            }
        }
        Self { givers, takers, rows, rest }
    }

    #[must_use]
    pub fn most(&self) -> u32 {
        self.rows.iter().flatten().copied().max().unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use super::Matrix;

    #[test]
    fn pairs_stand_in_rows_and_columns() {
        let pair = |from: &str, to: &str, count| (from.to_owned(), to.to_owned(), count);
        let pairs = [pair("n10", "n11", 3), pair("n2", "n11", 5), pair("n2", "n1", 1)];
        let order = ["n1", "n2", "n10", "n11"];
        let matrix = Matrix::of(&pairs, &order, 9);
        assert_eq!(matrix.givers, ["n2", "n10"]);
        assert_eq!(matrix.takers, ["n1", "n11"]);
        assert_eq!((matrix.rows.as_slice(), matrix.rest), ([vec![1, 5], vec![0, 3]].as_slice(), 0));
        assert_eq!(matrix.most(), 5);
        let small = Matrix::of(&pairs, &order, 1);
        assert_eq!((small.rows.as_slice(), small.rest), ([vec![1]].as_slice(), 8));
        assert_eq!(Matrix::of(&[], &order, 9), Matrix::default());
    }
}
