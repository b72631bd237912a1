"""The claims about throughput of the lecture notes and their papers hold on the default hardware.

A claim of the notes has its number in the test's name. "More" means at least 10 % more, and "the same" within 5 %.
A claim that needs a condition has two tests: one under the condition, and one that shows why it is needed.
"""

from functools import cache

import pytest

import distlab as dl

pytestmark = pytest.mark.thorough

MORE = 1.1
MESSAGE_SECONDS = 50e-6  # the time that a processor takes for a message
MEGABYTE = 1_000_000
MANY_KEYS = 10_000


def the_same(throughput):
    return pytest.approx(throughput, rel=0.05)


def the_same_but_for_confirmations(throughput):
    """The batches in which a chain confirms its reads take about a tenth of a server."""
    return pytest.approx(0.93 * throughput, rel=0.05)


def build(system, *size, **options):
    return system(*size, seed=1, **options)


@cache
def capacity_of(system, *size, **options):
    """Return the method ``capacity`` of a new cluster, with results that the tests share."""
    return cache(build(system, *size, **options).capacity)


def writes(system, *size, **options):
    return capacity_of(system, *size, **options)(reads=0).throughput


def reads(system, *size, **options):
    return capacity_of(system, *size, **options)(reads=1).throughput


def mixed(system, *size, **options):
    return capacity_of(system, *size, **options)(reads=0.5).throughput


def dynamo(nodes, **options):
    return capacity_of(dl.Dynamo, nodes, **options)(reads=0, keys=MANY_KEYS).throughput


def spanner(groups, *, reads=0, keys=MANY_KEYS, width=1, **options):
    return capacity_of(dl.Spanner, groups, **options)(reads=reads, keys=keys, width=width).throughput


@cache
def gfs(nodes, operation, *, files=200, size=MEGABYTE, **options):
    """Return the capacity for one kind of operation on files of one chunk each."""
    paths = [f"/f{number}" for number in range(files)]
    cluster = build(dl.Gfs, nodes, **options).install(dict.fromkeys(paths, dl.Generated(size)))
    arguments = {"read": (0, size), "append": ("x" * size,), "stat": ()}[operation]
    return cluster.capacity(commands=[(operation, path, *arguments) for path in paths])


@cache
def shared_memory(protocol, *, pages, **options):
    variables = {f"v{number}": (f"P{number % pages}", number) for number in range(16)}
    return build(dl.Dsm, 4, protocol=protocol, variables=variables, **options).capacity()


def one_thread_each(found):
    return found.columns["throughput"][0]


def job_seconds(cluster, *, backups=False):
    """Return the duration of a job. MapReduce serves no stream of requests, so this stands for its capacity."""
    cluster.install({f"/in/{number}": "word\n" * 200 for number in range(64)})
    assert cluster.run_until(cluster.submit(dl.Job("word_count", reduces=8, backups=backups), "/in/*", "/out"), "1h")
    return cluster.now


# The lecture notes.


def test_section_1_1_3_a_second_server_takes_half_of_the_load():
    one, two = (capacity_of(dl.LoadBalancer, servers, work="5ms")().throughput for servers in (1, 2))
    assert two == the_same(2 * one)


def test_definition_2_1_replicas_share_the_load_of_reads():
    assert reads(dl.Chain, 3, reads="any") == the_same_but_for_confirmations(3 * reads(dl.Chain, 1))


@pytest.mark.slow
def test_definition_2_2_active_replication_is_more_expensive_than_passive_for_reads():
    assert reads(dl.PrimaryBackup, 3) > MORE * reads(dl.ActiveReplication, 3)


@pytest.mark.slow
def test_definition_2_2_needs_reads_since_a_primary_receives_an_acknowledgment_from_each_backup():
    two_messages = the_same(1 / (2 * MESSAGE_SECONDS))
    assert [mixed(dl.PrimaryBackup, 3), mixed(dl.ActiveReplication, 3)] == [two_messages, two_messages]
    assert writes(dl.ActiveReplication, 3) > MORE * writes(dl.PrimaryBackup, 3)


@pytest.mark.slow
def test_definition_2_3_needs_a_large_state_since_otherwise_the_processor_limits_both():
    assert writes(dl.PrimaryBackup, 3, replicate="state") == the_same(1 / (3 * MESSAGE_SECONDS))
    assert writes(dl.PrimaryBackup, 3) == the_same(1 / (3 * MESSAGE_SECONDS))


@pytest.mark.slow
def test_definition_2_3_forwarding_requests_is_cheaper_than_forwarding_a_state_of_ten_kilobytes():
    request, state = (
        capacity_of(dl.PrimaryBackup, 3, replicate=unit)(reads=0, value_size=100) for unit in ("request", "state")
    )
    assert request.throughput > MORE * state.throughput and state.bottleneck == "n0's outgoing network interface"


@pytest.mark.slow
def test_definition_2_4_each_backup_adds_overhead():
    two, three, five = (writes(dl.PrimaryBackup, nodes) for nodes in (2, 3, 5))
    assert two > MORE * three > MORE**2 * five


def test_theorem_2_1_a_chain_outperforms_primary_backup_if_half_of_the_requests_read():
    assert mixed(dl.Chain, 3) > MORE * mixed(dl.PrimaryBackup, 3)


@pytest.mark.slow
def test_definition_3_2_a_slow_minority_does_not_slow_raft():
    raft = build(dl.Raft, 5).run_for("1s")
    for follower in [node for node in raft.nodes if node != raft.leader][:2]:
        raft.slow(follower, factor=20)
    assert raft.capacity(reads=0).throughput > 0.95 * writes(dl.Raft, 5)


@pytest.mark.slow
def test_theorem_5_1_weak_consistency_performs_better_than_strong():
    assert reads(dl.Raft, 3, read_mode="local") > MORE * reads(dl.Raft, 3, read_mode="log")


@pytest.mark.slow
def test_theorem_8_2_needs_few_threads_since_one_transfer_of_a_page_serves_all_threads_of_a_machine():
    assert shared_memory("ivy", pages=1).throughput > shared_memory("ivy", pages=16).throughput


@pytest.mark.slow
def test_theorem_8_2_false_sharing_is_expensive_with_one_thread_on_each_machine():
    apart, together = (one_thread_each(shared_memory("ivy", pages=pages)) for pages in (16, 1))
    assert apart > MORE * together


@pytest.mark.slow
def test_definition_8_3_needs_a_slow_network_since_at_1_gbps_a_page_takes_less_time_than_a_handler():
    assert shared_memory("single_writer", pages=1).throughput < MORE * shared_memory("ivy", pages=1).throughput


@pytest.mark.slow
def test_definition_8_3_diffs_are_cheaper_than_pages_on_an_ethernet_of_10_mbps():
    diffs, pages = (shared_memory(protocol, pages=16, backbone="10Mbit/s") for protocol in ("single_writer", "ivy"))
    assert diffs.throughput > MORE * pages.throughput


@pytest.mark.slow
def test_section_2_8_lazy_release_consistency_performs_better_than_strong_with_one_thread_on_each_machine():
    lazy, strong = (one_thread_each(shared_memory(protocol, pages=1)) for protocol in ("treadmarks", "single_writer"))
    assert lazy > MORE * strong


@pytest.mark.slow
def test_section_2_8_needs_few_threads_since_each_takes_its_own_lock_but_all_share_a_page():
    assert shared_memory("single_writer", pages=1).throughput > shared_memory("treadmarks", pages=1).throughput


@pytest.mark.slow
def test_definition_9_1_shards_work_in_parallel():
    assert dynamo(4, n=1, placement="even") == the_same(4 * dynamo(1))


@pytest.mark.slow
def test_definition_9_4_virtual_nodes_balance_the_load():
    assert dynamo(8, n=1, tokens=64) > MORE * dynamo(8, n=1, tokens=1)


def test_definition_10_1_mapreduce_works_in_parallel():
    assert job_seconds(build(dl.MapReduce, 2)) > 2 * job_seconds(build(dl.MapReduce, 8))


def test_definition_10_3_a_straggler_is_a_bottleneck_unless_its_tasks_are_reassigned():
    slowed, helped = (job_seconds(build(dl.MapReduce, 8).slow("m0", factor=20), backups=on) for on in (False, True))
    assert slowed > MORE * max(helped, job_seconds(build(dl.MapReduce, 8)))


@pytest.mark.slow
def test_definition_11_1_gfs_scales_with_its_chunkservers():
    assert gfs(12, "read").throughput > 3 * gfs(3, "read").throughput


@pytest.mark.slow
def test_definition_11_4_data_does_not_pass_through_the_master():
    assert gfs(12, "read").bottleneck.startswith("c")


@pytest.mark.slow
def test_definition_11_5_reads_that_may_be_stale_perform_better():
    cached, fresh = (gfs(6, "read", files=12, size=100, cache=time).throughput for time in ("60s", "1us"))
    assert cached > MORE * fresh


def test_definition_11_9_a_single_master_is_a_bottleneck():
    assert gfs(3, "stat").bottleneck == "master's processor"
    assert gfs(12, "stat").throughput == the_same(gfs(3, "stat").throughput)


@pytest.mark.slow
def test_definition_11_10_shadows_offload_the_master():
    assert gfs(12, "stat", shadows=2).throughput == the_same(3 * gfs(12, "stat").throughput)


@pytest.mark.slow
def test_definition_12_1_dynamo_scales_with_its_nodes():
    assert dynamo(16) > 1.5 * dynamo(8) > 1.5**2 * dynamo(4)


@pytest.mark.slow
def test_definition_12_1_a_node_that_joins_adds_capacity():
    store = build(dl.Dynamo, 4)
    store.join("n4")
    assert store.run_for("30s").capacity(reads=0, keys=MANY_KEYS).throughput > MORE * dynamo(4)


@pytest.mark.slow
def test_definition_12_1_dynamo_responds_within_300_ms_up_to_its_capacity():
    found = capacity_of(dl.Dynamo, 4)(reads=0, keys=MANY_KEYS)
    assert found.columns["p99"][found.columns["clients"] <= found.clients].max() < 0.3


@pytest.mark.slow
def test_definition_13_1_spanner_scales_with_its_groups():
    assert spanner(8) > 3 * spanner(2)


@pytest.mark.slow
def test_definition_13_1_reads_without_locks_do_not_suffer_from_contention():
    assert spanner(1, reads=1, keys=1) == the_same(spanner(1, reads=1))
    assert spanner(1) > MORE * spanner(1, keys=1)


# The papers.


@pytest.mark.parametrize("system", [dl.Raft, dl.Paxos])
@pytest.mark.slow
def test_consensus_gets_slower_with_more_servers(system):
    assert writes(system, 3) > MORE * writes(system, 5)


@pytest.mark.slow
def test_the_leader_is_the_bottleneck_of_raft():
    raft = build(dl.Raft, 3).run_for("1s")
    assert raft.capacity(reads=0).bottleneck == f"{raft.leader}'s processor"


@pytest.mark.slow
def test_batching_raises_the_throughput_of_raft():
    assert writes(dl.Raft, 5, max_inflight=1) > 2 * writes(dl.Raft, 5, max_inflight=1, max_entries=1)


@pytest.mark.slow
def test_reads_that_bypass_the_log_of_raft_are_faster():
    assert reads(dl.Raft, 3, read_mode="read_index") > MORE * reads(dl.Raft, 3, read_mode="log")


@pytest.mark.slow
def test_pbft_gets_slower_with_more_replicas():
    assert writes(dl.Pbft, 4) > 1.5 * writes(dl.Pbft, 7)


@pytest.mark.slow
def test_tolerating_a_byzantine_fault_costs_more_than_tolerating_a_crash():
    assert writes(dl.Paxos, 3) > MORE * writes(dl.Pbft, 4)


@pytest.mark.slow
def test_the_read_only_optimization_of_pbft_speeds_up_reads():
    assert reads(dl.Pbft, 4, read_only_optimization=True) > 2 * reads(dl.Pbft, 4)


@pytest.mark.slow
def test_the_throughput_of_a_chain_does_not_depend_on_its_length():
    assert writes(dl.Chain, 6) == the_same(writes(dl.Chain, 3))
    assert reads(dl.Chain, 3) == the_same_but_for_confirmations(reads(dl.Chain, 1))


@pytest.mark.slow
def test_the_reads_of_craq_scale_with_the_length_of_the_chain():
    six, three = (reads(dl.Chain, length, reads="any") for length in (6, 3))
    assert six == the_same_but_for_confirmations(2 * three)


@pytest.mark.slow
def test_a_popular_file_of_one_chunk_is_a_hot_spot_that_more_replicas_relieve():
    assert gfs(12, "read", files=1).throughput == the_same(gfs(3, "read", files=1).throughput)
    assert gfs(12, "read", files=1, replicas=6).throughput > 1.5 * gfs(12, "read", files=1).throughput


@pytest.mark.slow
def test_gfs_writes_more_slowly_than_it_reads_since_each_byte_goes_to_three_servers():
    read, append = (gfs(6, operation, files=30, size=100_000).throughput for operation in ("read", "append"))
    assert read > 2 * append


@pytest.mark.slow
def test_dynamo_is_faster_if_clients_choose_the_coordinator():
    assert dynamo(8) > MORE * dynamo(8, coordinator="member")


@pytest.mark.slow
def test_the_writes_of_spanner_get_slower_with_more_replicas():
    assert spanner(1) > MORE * spanner(1, replicas=5)


@pytest.mark.slow
def test_commit_wait_does_not_limit_blind_writes_since_their_waits_overlap():
    assert spanner(1, keys=1, epsilon="4ms") > 2 / 0.008


@pytest.mark.slow
def test_commit_wait_limits_the_transactions_that_read_and_write_one_key():
    found = build(dl.Spanner, 1, epsilon="4ms").capacity(keys=1, width=1, mix={"read_modify_write": 1})
    round_trip = 0.002  # between the read and the commit, the lock is held too
    assert found.throughput == the_same(1 / (2 * 0.004 + round_trip)) and found.bottleneck == "no machine is busy"
