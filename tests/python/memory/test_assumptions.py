"""Readers and replays say what they assume of their input. Any warning that a test does not expect fails it."""

import gzip
import io

import pytest

import distlab as dl
from distlab.experiments.sweeps._keys import keys_of
from distlab.memory import Mmu, generators, paging


def test_a_trace_says_which_columns_were_read_and_ignored(tmp_path):
    path = tmp_path / "trace.csv.gz"
    path.write_bytes(gzip.compress(b"A title\ncpu;vaddr;Op\n0;0x1000;R\n1;0x2000;W\n"))
    trace = dl.memory.read_csv(path, kind="op")
    assert trace[:1].assumptions == {
        "format": "CSV with a header",
        "address": "column 'vaddr' (bytes, hexadecimal)",
        "kind": "column 'Op'",
        "size": "1 byte",
        "ignored": "column 'cpu'",
    }
    assert "ignored: column 'cpu'" in repr(trace)


@pytest.mark.parametrize(
    ("text", "advice", "options"),
    [
        ("address,mode\n0x1000,0\n0x2000,1\n", "kind='mode'", {"kind": "mode"}),
        ("address,op\n0x1000,get\n0x2000,put\n", "kind='op'", {"kind": False}),
        ("address,this,next\n0x1000,R,W\n0x2000,W,R\n", "kind='(this|next)'", {"kind": "this"}),
        ("1,40960\n2,81920\n", "kind=0", {"kind": False}),
        ("17,40960\n23,81920\n", "address=0 .* or address=1", {"address": 1}),
    ],
)
def test_a_doubt_names_the_option_that_settles_it(text, advice, options):
    with pytest.raises(dl.ParameterError, match=advice):
        dl.memory.read_trace(io.StringIO(text))
    assert len(dl.memory.read_trace(io.StringIO(text), **options)) == 2


@pytest.mark.parametrize(
    "text",
    [
        "address,kind\n0x1000,R\n0x2000,W\n",
        "address,what\n0x1000,load\n0x2000,store\n",
        "address,is_write,cpu\n0x1000,0,0\n0x2000,1,1\n",
        "R,0x1000\nW,0x2000\n",
    ],
)
def test_a_column_that_can_only_hold_kinds_is_read(text):
    for trace in (dl.memory.read_csv(io.StringIO(text)), *dl.memory.iter_csv(io.StringIO(text))):
        assert trace.writes.tolist() == [False, True] and trace.assumptions["kind"].startswith("column")
    assert not dl.memory.read_csv(io.StringIO(text), kind=False).writes.any()


@pytest.mark.parametrize("name", ["page", "vpn"])
def test_a_column_of_pages_is_not_taken_for_addresses(name):
    text = f"time,{name}\n1,7\n2,9\n"
    for options in ({}, {"address": name}):
        assert dl.memory.read_csv(io.StringIO(text), **options).pages().tolist() == [7, 9]


def test_pages_and_addresses_are_told_apart():
    real = dl.memory.sample_trace()[:300_000]
    for pages in (generators.zipf(20_000, pages=1000), generators.sequential(8000), real.pages()):
        with pytest.warns(RuntimeWarning, match="<< 12"):
            Mmu().replay(pages)
        with pytest.warns(RuntimeWarning, match="like page numbers"):
            paging.simulate(pages, 8, page_bits=12)
        Mmu().replay(dl.memory.MemoryTrace(pages))
        paging.simulate(pages, 8)
    for addresses in (generators.matrix(64, 64), generators.pointer_chase(500, nodes=100), real.addresses):
        with pytest.warns(RuntimeWarning, match="page_bits=12"):
            paging.simulate(addresses, 8)
        paging.simulate(dl.memory.RequestTrace(addresses), 8)
        Mmu().replay(addresses)


@pytest.mark.parametrize("size", [2**15, 2**16, 2**20, 2**24])
def test_random_addresses_of_bytes_are_not_taken_for_pages(size):
    for count in (200, 50_000):
        assert Mmu().replay(generators.uniform(count, pages=size)).accesses == count


def test_the_keys_of_a_request_trace_are_pages():
    trace = dl.RequestTrace([0.1, 0.25, 0.37, 0.41], keys=list("zaaz"), kinds=["PUT", "GET", "GET", "GET"])
    assert paging.simulate(trace, 1) == paging.simulate([0, 1, 1, 0], 1, kinds=[1, 0, 0, 0])
    assert paging.simulate(trace.keys, 1) == paging.simulate([0, 1, 1, 0], 1)
    with pytest.raises(dl.ParameterError, match="with keys"):
        paging.simulate(dl.RequestTrace([0.1]), 1)


def test_assumptions_do_not_change_the_key_of_a_trace_in_a_checkpoint():
    read = dl.memory.read_csv(io.StringIO("address\n0x1000\n0x2000\n"))
    plain = dl.memory.MemoryTrace(read.addresses, read.kinds, read.sizes)
    assert read.assumptions and keys_of([{"trace": read}]) == keys_of([{"trace": plain}])


def test_the_pages_and_bytes_of_a_64_bit_process_are_told_apart():
    addresses = generators.uniform(500, pages=1 << 24) + 0x7F3A_0000_0000
    with pytest.warns(RuntimeWarning, match="<< 12"):
        Mmu().replay(addresses >> 12)
    with pytest.warns(RuntimeWarning, match="page_bits=12"):
        paging.simulate(addresses, 8)
    Mmu().replay(addresses)
    paging.simulate(addresses >> 14 << 2, 8)
    paging.simulate(generators.uniform(500, pages=1 << 48), 8)
