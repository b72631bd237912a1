"""Reading the plain text of courses and tools with `read_trace`: each file is read rightly, or refused."""

import io
import pickle
import random

import pytest

import distlab as dl
from distlab.memory import MemoryTrace, Mmu, generators, paging, read_trace

ADDRESSES = [0x0040A1C0, 0x1200B7F0, 0x0051C2A8, 0x0040A1C4]
LAYOUTS = {
    "address and letter": lambda address, write: f"{address:08x} {'RW'[write]}",
    "letter and address": lambda address, write: f"{'rw'[write]} {address:x}",
    "prefix and word": lambda address, write: f"{address:#010X}\t{['READ', 'WRITE'][write]}",
    "Lackey's letters": lambda address, write: f" {'LS'[write]}  {address:#x}",
    "a third column": lambda address, write: f"{'ls'[write]} {address:#x} {address % 7}",
    "a size after a comma": lambda address, write: f"{'RW'[write]} {address:#x},1",
    "decimal": lambda address, write: f"{'RW'[write]} {address}",
    "aligned with tabs": lambda address, write: f"{'RW'[write]}\t\t{address:x}",
    "Dinero": lambda address, write: f"{write} {address:x}",
    "Dinero with data": lambda address, write: f"{write} {address:x} 8fa40000",
    "label last": lambda address, write: f"{address:x} {write}",
    "Pin": lambda address, write: f"0x401a2b: {'RW'[write]} {address:#x}",
    "Pin with values": lambda address, write: f"0x401a2b: {'RW'[write]} {address:#18x}  8 {address + 9:#18x}",
    "Lackey": lambda address, write: f" {'LS'[write]} {address:08x},1",
    "CSV": lambda address, write: f'"{address:#x}","{"RW"[write]}"',
}
FRAMES = ["{}", "# made by gen.py, seed 5\n\n{}#eof\n", "// 4 rows\n{}\nEND\n\n", "{}-1"]


def read(text, **options):
    return read_trace(io.StringIO(text), **options)


def written(layout, addresses, writes, end="\n"):
    return "".join(LAYOUTS[layout](address, write) + end for address, write in zip(addresses, writes, strict=True))


@pytest.mark.parametrize("layout", LAYOUTS)
def test_each_layout_is_read_without_options(layout):
    expected = MemoryTrace(ADDRESSES, [0, 1, 0, 0])
    for frame in FRAMES:
        for end in ("\n", "\r\n", " # a remark\n"):
            if layout != "CSV" or "#" not in end:
                assert read(frame.format(written(layout, ADDRESSES, [0, 1, 0, 0], end))) == expected, (frame, end)


def test_the_trace_says_how_it_was_read():
    assert read(written("Pin", ADDRESSES, [0] * 4)).assumptions == {
        "format": "Pin",
        "address": "column 2 (bytes, hexadecimal)",
        "kind": "column 1",
        "size": "1 byte",
        "ignored": "column 0",
    }
    assert "Dinero" in repr(read("2 400190\n0 10019\n"))


def test_named_columns_are_split_at_blanks_and_skip_comments():
    trace = read("0x401a2b: W 0x7ffd10002f08\n0x401a30: R 0x601040\n#eof\n", delimiter=" ", kind=1, address=2)
    assert trace == MemoryTrace([0x7FFD10002F08, 0x601040], [1, 0])


def test_rows_that_all_start_with_a_hash_are_no_comments():
    assert read("# 0 3019b6c8 2\n# 1 300e20d8 5\n") == MemoryTrace([0x3019B6C8, 0x300E20D8], [0, 1])


@pytest.mark.parametrize(
    ("text", "addresses"),
    [
        ("ffc\n81c\n14c\n2a0\n", [0xFFC, 0x81C, 0x14C, 0x2A0]),
        ("ffc\nabc\n14c\n", [0xFFC, 0xABC, 0x14C]),
        ("ffc\nabc\n", [0xFFC, 0xABC]),
        ("face\n1000\n", [0xFACE, 0x1000]),
        ("ffc R\n810 W\n", [0xFFC, 0x810]),
        ("W,add\nR,81c\n", [0xADD, 0x81C]),
        ("0 0\n1 8\n2 c\n", [0, 8, 12]),
        ("r 1a2b 4\nw 2b3c a\n", [0x1A2B, 0x2B3C]),
        ("time,address\nns,-\n17,4096\n", [4096]),
        ("1 fc\n0 81c\n", [0xFC, 0x81C]),
        ("Address trace\n0 40a1c0\n1 51c2a8\n", [0x40A1C0, 0x51C2A8]),
        ("addr\n0x10\naddr\n0x20\n", [0x10, 0x20]),
    ],
)
def test_no_row_of_data_is_a_header(text, addresses):
    assert read(text).addresses.tolist() == addresses


@pytest.mark.parametrize(
    ("text", "line"),
    [
        ("zzz R\n81c W\n14c R\n", 1),
        ("3\nR 0x1000\nW 0x2000\n", 1),
        ("0x1000\nEND\n0x2000\n", 2),
        ("0x1000\n#N/A\n0x2000\n", 2),
        ("4096\n8192\n4096,W\n", 3),
        ("0 a1c0\n7 a1c4\n1 b200\n", 2),
        ("R 0x1000\nQ 0x2000\nW 0x3000\n", 2),
    ],
)
def test_a_malformed_row_is_never_dropped(text, line):
    with pytest.raises(dl.TraceError) as raised:
        read(text)
    assert raised.value.line == line
    assert read(text, malformed="skip").skipped == 1


@pytest.mark.parametrize(
    "text",
    [
        "7\n0\n1\n2\n0\n3\n",
        "7 0 1 2 0 3 -1",
        "7, 0, 1, 2, 0, 3\n",
        "# page\n7\n0\n1\n2\n0\n3\n",
        "R 7\nR 0\nR 1\nR 2\nR 0\nR 3",
    ],
)
def test_page_numbers_stay_distinct_pages(text):
    trace = read(text)
    assert trace.pages().tolist() == [7, 0, 1, 2, 0, 3]
    assert paging.simulate(trace, 3).faults == paging.simulate(trace, 3, page_bits=12).faults == 5
    assert Mmu(frames=3).replay(trace).page_faults == 5


def test_page_numbers_are_not_divided_into_pages_of_another_size():
    trace = read("10\n11\n104\n170\n")
    for same in (trace, trace[1:], pickle.loads(pickle.dumps(trace))):
        with pytest.raises(dl.ParameterError, match='page_bits=4, and unit="pages" .* unit="bytes"'):
            paging.simulate(same, 2, page_bits=4)
    assert read("10\n11\n104\n170\n", unit="bytes").pages(4).tolist() == [0, 0, 6, 10]
    assert read("10\n11\n104\n170\n", unit="pages", page_bits=4).pages(4).tolist() == [10, 11, 104, 170]


def lines(values, form="{}"):
    return "".join(form.format(value) + "\n" for value in values)


@pytest.mark.parametrize(
    ("text", "parameter", "values"),
    [
        ("5000\n7001\n5000\n12289\n", "unit", ("pages", "bytes")),
        (lines(generators.zipf(2000, pages=50_000, permute=True)), "unit", ("pages", "bytes")),
        (lines([*[1, 2, 3] * 400, 70_000]), "unit", ("pages", "bytes")),
        (lines([0x41F, 0x41F, 0x13F5E, 0x5E7] * 50, "{:x}"), "unit", ("pages", "bytes")),
        ("L 10\nS 20\nL 22\n", "unit", ("pages", "bytes")),
        ("R 10000\nW 20000\nR 30000\n", "base", (16, 10)),
        ("00401000 R\n00402000 W\n", "base", (16, 10)),
        ("0 40960\n1 81920\n", "base", (16, 10)),
        ("0111100010100000\n1100100010101100\n", "base", (2, 10)),
        ("1024\n16\n0xb80437cc\n0xb80437c8\n", "base", (16,)),
        ("ffc\n8100\n1400\n", "header", (False,)),
        ("0 7\n1 3\n0 2\n", "kind", (0, False)),
    ],
    ids=lambda value: str(value)[:20],
)
def test_two_readings_are_refused_with_the_option_that_chooses(text, parameter, values):
    with pytest.raises(dl.ParameterError) as raised:
        read(text)
    assert raised.value.parameter == parameter
    assert all(f"{parameter}={value}" in str(raised.value).replace('"', "") for value in values)
    first, *others = (read(text, **{parameter: value}) for value in values)
    assert first not in others


@pytest.mark.parametrize("start", ["12\n", "3\n12\n"])
def test_a_leading_number_of_references_is_no_page(start):
    text = start + lines([7, 0, 1, 2, 0, 3, 0, 4, 2, 3, 0, 3])
    with pytest.raises(dl.ParameterError, match="12 can be a page .* or the number of the references"):
        read(text)
    assert len(read(text, unit="pages")) == 12 + start.count("\n") and len(read("7 0 1 2 0 3 0 4")) == 8


def test_ordinary_decimal_addresses_are_not_doubted():
    for addresses in (
        generators.uniform(1000, pages=65_536),
        generators.matrix(64, 64),
        MemoryTrace([16916, 16916, 62493, 30198]).addresses,
        dl.memory.sample_trace().addresses[:3000],
    ):
        assert read(lines(addresses)).addresses.tolist() == addresses.tolist()


def test_a_column_named_size_is_read():
    assert read("address,bytes\n0x1000,8192\n").pages().tolist() == [1, 2]


def test_options_of_kinds_apply_to_every_format():
    text = "I 0x1000\nM 0x2000\n"
    assert read(text).kinds.tolist() == [2, 0, 1]
    assert read(text, fetches=False, modify="write").kinds.tolist() == [1]


def test_a_pipe_is_read_like_a_file():
    class Pipe:
        read = io.StringIO(written("Dinero", ADDRESSES, [0, 1, 0, 0])).read

    assert read_trace(Pipe()) == MemoryTrace(ADDRESSES, [0, 1, 0, 0])


def test_chunks_stop_at_the_limit_and_at_the_final_marker():
    text = written("Dinero", ADDRESSES, [0, 1, 0, 0]) + "END\n"
    assert [len(part) for part in read(text, chunk=2)] == [2, 2]
    assert [len(part) for part in read(text, chunk=2, limit=3)] == [2, 1]


def test_the_binary_format_is_recognized(tmp_path):
    for objects in ([7, 8, 7], [7, 8]):
        requests = dl.memory.RequestTrace(objects)
        requests.save(tmp_path / "requests.zst")
        assert read_trace(tmp_path / "requests.zst") == requests


@pytest.mark.parametrize("seed", range(4))
def test_random_traces_are_read_back_or_refused(seed):
    rng = random.Random(seed)
    for _ in range(150):
        layout, count, bits = rng.choice(list(LAYOUTS)), rng.choice([3, 10, 60]), rng.choice([16, 32, 47])
        addresses = [rng.randrange(1 << (bits - 2), 1 << bits) for _ in range(count)]
        writes = [0, *(rng.randrange(2) for _ in range(count - 1))]
        text = rng.choice(FRAMES).format(written(layout, addresses, writes))
        try:
            trace = read(text)
        except dl.ParameterError:
            assert count == 3, text  # so few numbers may lack a letter
        else:
            assert trace == MemoryTrace(addresses, writes), text


@pytest.mark.parametrize("seed", range(4))
def test_damaged_text_gives_a_trace_or_a_typed_error(seed):
    rng = random.Random(seed)
    scraps = [*' \t\n\r,;|"#/:-.0129afxRWé\0', "END", "0x", "addr", "page", "9" * 20, "\n\n", "\ufeff"]
    choices = {"header": [True, False], "address": [0, 2, "addr"], "kind": [0, 1, False], "size": [1], "base": [2, 16]}
    choices |= {"delimiter": [" ", ","], "unit": ["pages"], "page_bits": [0, 63], "format": ["list", "table"]}
    outcomes = set()
    for _ in range(500):
        parts = list(written(rng.choice(list(LAYOUTS)), ADDRESSES, [0, 1, 0, 0])[: rng.choice([3, 20, 200])])
        for _ in range(rng.randrange(6)):
            at = rng.randrange(len(parts) + 1)
            parts[at : at + rng.randrange(9)] = [rng.choice(scraps)]
        options = {name: rng.choice(values) for name, values in choices.items() if rng.random() < 0.1}
        try:
            outcomes.add(type(read("".join(parts), limit=1000, **options)))
        except dl.ParameterError as error:
            outcomes.add(type(error))
    assert outcomes == {MemoryTrace, dl.ParameterError, dl.TraceError}
