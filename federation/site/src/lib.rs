//! A hospital's workflows, as both the node and the simulator run them.

pub mod catalogue;
