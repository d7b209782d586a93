//! Components of the lab page that combine the views supplied by each lab.

pub mod branches;
pub mod curves;
pub mod family;
pub mod halves;
pub mod inspector;
pub mod legend;
pub mod load;
pub mod luck;
pub mod metrics;
pub mod results;
pub mod sheet;
pub mod stage;
pub mod timeline;
pub mod transport;
