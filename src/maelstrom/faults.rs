//! Maelstrom's nemesis as a fault plan.
