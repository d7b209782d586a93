//! Components of the lab page that combine the views supplied by each lab.

pub mod before_after;
pub mod branches;
pub mod curves;
pub mod inspector;
pub mod legend;
pub mod load;
pub mod metrics;
pub mod results;
pub mod seed_variance;
pub mod sheet;
pub mod stage;
pub mod timeline;
pub mod transport;
pub mod variants;
