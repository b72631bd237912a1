//! The entry point of the native module `distlab._core`. This file belongs to the crate `distlab`.

// The bindings are tested only with the GIL, so a free-threaded Python must enable it when it imports them.
#[pyo3::pymodule(name = "_core", gil_used = true)]
mod core_module {
    #[pymodule_export]
    use distlab_py_tools::{
        arrow::{arrow_stream, join_words},
        available_cores,
        causality::PyCausality,
        checkers::{check_deliveries, find_races, misordered_commits, stale_chunk_reads},
        clocks::{
            hybrid_next, lamport_advance, lamport_next, lamport_relations, round_trip, round_trip_estimate,
            round_trip_timeout, vector_merge, vector_next, vector_relation,
        },
        concurrency::requests::{
            PyChannel, PyGo, PyMutex, PyRequest, PyRwMutex, PyShared, PyVariable, PyWaitGroup,
        },
        concurrency::{run::PyRun, schedule_tasks},
        files::Decompressor,
        hashing::assignment::{chord_fingers, chord_route, ring_assignment},
        hashing::merkle::{
            MerkleTree, merkle_hashed, merkle_positions, merkle_sorted, merkle_splits, merkle_verify,
        },
        hashing::ring::Placement,
        hashing::ring::build::{alphabet, hash_ring, other_placement},
        hashing::ring::plan::{transfer_times, transfers},
        hashing::strategies::{Partitions, dynamo_loads},
        history::PyHistory,
        logs::{LabelEncoder, LogParser, PyCells},
        membership::{membership_change, quorum_index, quorum_vote},
        membership::{votes_distribution, votes_minimal_quorums, votes_tolerated_failures},
        memory::allocation::{PyContiguous, PyPaged},
        memory::compare::mmu_compare,
        memory::emat::{
            emat_costs, emat_highest, emat_measured, emat_page_hit_rate, emat_parts, emat_solve, emat_times,
        },
        memory::frames::{Frames, Page},
        memory::geometry::{
            memory_index_bits_in_a_page, memory_level_sizes, memory_page_bits_of_full_tables,
            memory_possible_levels, memory_split_address, memory_split_page_number, memory_tlb_fields,
        },
        memory::mmu::{Mmu, memory_geometry},
        memory::paging::{
            paging_compare, paging_distances, paging_distinct, paging_lfu_faults, paging_misses,
            paging_queues, paging_simulate, paging_simulate_custom,
        },
        memory::reference::{
            RequestReader, TraceReader, generate_chase, generate_matrix, generate_mixed, generate_phases,
            generate_steps, generate_uniform, generate_zipf, requests_next, requests_save, trace_save,
            trace_split,
        },
        schedules::{PyTransactionSchedule, commits_in_timestamp_order},
        staleness::quorum_trials,
        timekeeping::{
            berkeley_groups, cristian_estimate, drift_period, drift_reading, exchange_offset,
            interval_around, interval_compare, interval_locate, interval_width,
        },
        versions::{replaced_writes, writes_after_reaping},
        volumes::{volumes_throughput, volumes_unavailable},
        words::{count_words, distinct_words, matching_lines},
    };
    use pyo3::prelude::*;

    #[pymodule_init]
    fn init(module: &Bound<'_, PyModule>) -> PyResult<()> {
        distlab_py_tools::initialize_numpy(module.py());
        distlab_py_convert::register(module)?;
        distlab_py_cluster::register(module)
    }
}
