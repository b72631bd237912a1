//! Virtual memory on one machine: allocation, address translation, page replacement, memory traces and access
//! times.
pub mod allocation;
pub mod emat;
pub mod mmu;
pub mod paging;
pub mod reference;
