//! Compares the search with published state counts, and with slow reference searches on many small models.
mod agreement;
mod graph;
mod limits;
mod liveness;
mod published;
mod reductions;
mod reference;
