"""Speed of consistent hashing and Merkle trees, compared with numpy, uhashring and pymerkle if they are installed."""

import numpy as np
import pytest

import distlab as dl

NODES, VNODES, KEYS = 100, 160, 1_000_000


@pytest.fixture(scope="module")
def ring():
    return dl.hashing.HashRing(NODES, vnodes=VNODES)


def numbers():
    return np.random.default_rng(7).integers(0, 2**64, KEYS, dtype=np.uint64)


KINDS = {
    "uint64": numbers,
    "fixed-width bytes": lambda: np.array([b"key%012d" % i for i in range(KEYS)]),
    "fixed-width text": lambda: np.array([f"key{i:012d}" for i in range(KEYS)]),
    "list of str": lambda: [f"key{i:012d}" for i in range(KEYS)],
}


@pytest.mark.parametrize("kind", KINDS)
def test_a_million_lookups(benchmark, ring, kind):
    keys = KINDS[kind]()
    assert len(benchmark(ring.lookup_many, keys)) == KEYS


def test_numpy_searchsorted_without_hashing(benchmark, ring):
    positions = np.sort(np.asarray(ring.positions, np.uint64))
    keys = numbers()
    benchmark(lambda: np.searchsorted(positions, keys) % len(positions))


def test_uhashring_lookups(benchmark, rate):
    peer = pytest.importorskip("uhashring").HashRing([f"n{it}" for it in range(NODES)], vnodes=VNODES)
    keys = KINDS["list of str"]()
    benchmark.pedantic(lambda: [peer.get_node(key) for key in keys], rounds=3)
    rate(KEYS)


def test_building_a_ring(benchmark):
    assert benchmark(lambda: dl.hashing.HashRing(NODES, vnodes=VNODES)).size_bytes > 0


def test_keys_moved_by_a_new_server(benchmark, ring):
    grown = ring.copy()
    grown.add("one more")
    keys = numbers()
    benchmark(ring.moved, grown, keys)


@pytest.mark.parametrize("name", ["blake3", "sha256", "sha1", "md5"])
def test_building_a_merkle_tree(benchmark, name):
    store = {f"key{i:06d}": b"value %d" % i for i in range(100_000)}
    benchmark.pedantic(lambda: dl.hashing.MerkleTree(store, hash=name), rounds=3)


def test_building_a_pymerkle_tree(benchmark):
    peer = pytest.importorskip("pymerkle")
    entries = [b"key%06d value %d" % (i, i) for i in range(100_000)]
    benchmark.pedantic(lambda: peer.InmemoryTree.init_from_entries(entries, algorithm="sha256").get_root(), rounds=3)


def test_updating_a_merkle_tree(benchmark):
    tree = dl.hashing.MerkleTree({f"key{i:06d}": b"value" for i in range(100_000)})
    count = iter(range(10**9))
    benchmark(lambda: tree.put("key050000", b"value %d" % next(count)))
