//! Integration tests of the rules and the vocabulary, in one binary.

mod cases;
mod decision_matrix;
mod decision_properties;
mod groups;
mod wire;
