"""Reading CSV traces: detection of the address column, the delimiter and the number base."""

import io

import pytest

import distlab as dl


def read(text, **options):
    source = io.BytesIO(text) if isinstance(text, bytes) else io.StringIO(text)
    return dl.memory.read_csv(source, **options).addresses.tolist()


@pytest.mark.parametrize(
    "text",
    [
        "time,address\n1,0x1000\n2,0x2000\n",
        "time,address\n1,4096\n2,8192\n",
        "time;address\n1;0x1000\n2;0x2000\n",
        "time\taddress\n1,5\t0x1000\n2,5\t0x2000\n",
        "time|Virtual Address|op\n1|0x1000|r\n2|0x2000|w\n",
        "vaddr,value\n0x1000,7\n0x2000,8\n",
        "kind,where\nread,4096\nwrite,8192\n",
        "Trace of run 5\ntime,address\n1,0x1000\n2,0x2000\n",
        '"Trace, of run 5",,\n,,\nno,time,address\n1,1,0x1000\n,,\n2,2,0x2000\n',
        "\n\ntime,address\n\n1,0x1000\n\n2,0x2000\n\n",
        '"time","address"\n"1","0x1000"\n"2","0x2000"\n',
        'time,address\r\n1,"4,096"\r\n2,"8,192"\r\n',
        "time;address\n1;4 096\n2;8 192\n",
        "time;address\n1;4\u202f096\n2;8\u202f192\n",
        "time;address\n1;4096.0\n2;8192.0\n",
        "0x1000,r,4\n0x2000,w,8\n",
        "4096,4\n8192,8\n",
        "r,0x1000,4\nw,0x2000,8\n",
        "address\n4096\n8192\n",
        "4096\n8192\n",
        "\ufeff4096\n8192\n",
        "\ufefftime,address\n1,4096\n2,8192",
        "addr;note\n4096;a, b\n8192;c, d\n",
    ],
)
def test_the_column_of_addresses_is_found(text):
    assert read(text) == [4096, 8192]


@pytest.mark.parametrize(
    ("text", "values"),
    [
        ("address\n0040f1a0\n00401000\n", [0x40F1A0, 0x401000]),
        ("time,address\n1,00401000\n2,0040f1a0\n3,00402000\n", [0x401000, 0x40F1A0, 0x402000]),
        ("0040f1a0\n00401000\n", [0x40F1A0, 0x401000]),
        ("7fff5a10,r\n00401000,w\n", [0x7FFF5A10, 0x401000]),
        ("deadbeef\n10000000\n", [0xDEADBEEF, 0x10000000]),
        ("addr\n1000\n2000\n3f00\n", [0x1000, 0x2000, 0x3F00]),
        ("addr\n0x1000\n3f00\n", [0x1000, 0x3F00]),
        ("addr\n0\n0x20\n17\n", [0, 32, 17]),
    ],
)
def test_a_column_is_hexadecimal_as_a_whole(text, values):
    assert read(text) == values


@pytest.mark.parametrize(
    ("text", "error", "words"),
    [
        # The first hexadecimal value comes after the rows that are sampled.
        ("addr\n" + "4096\n" * 5000 + "1f00\n", dl.TraceError, ["line 5002", "0x", "base=16", "1f00"]),
        ("addr\n00401000\n00402000\n", dl.ParameterError, ["base=16", "base=10", "00401000"]),
        ("addr;x\n1.234;a\n", dl.TraceError, ["line 2", "thousands", "1.234"]),
        ("addr;x\n1,234;a\n", dl.TraceError, ["line 2", "thousands", "1,234"]),
        ("0x1000:r\n0x2000:w\n", dl.TraceError, ["line 1", "delimiter", "0x1000:r"]),
        ("addr\n1e5\n", dl.TraceError, ["line 2", "1e5"]),
    ],
)
def test_ambiguous_address_is_rejected(text, error, words):
    with pytest.raises(error) as raised:
        read(text)
    assert all(word in str(raised.value) for word in words), raised.value


@pytest.mark.parametrize(
    ("text", "options", "parameter", "words"),
    [
        ("time,address\n1,2\n", {"address": "adress"}, "address", ["'time'", "'address'", "'adress'"]),
        (
            "time;address\n1;0x1000\n",
            {"address": "address", "delimiter": ","},
            "address",
            ["time;address", "delimiter"],
        ),
        ("x,y\n1,2\n3,4\n", {}, "address", ["'x'", "'y'"]),
        ("pc_addr,data_addr\n1,2\n3,4\n", {}, "address", ["'pc_addr'", "'data_addr'"]),
        ("1,0x1000\n2,0x2000\n", {}, "kind", ["kind=0", "kind=False"]),
        ("a,a\n1,2\n", {"address": "a"}, "address", ["'a', 'a'", "number"]),
        ("addr,op\n1,r\n", {"kind": "rw"}, "kind", ["'addr'", "'op'"]),
        ("1,2\n", {"address": "addr", "header": False}, "address", ["number"]),
        ("1,234;5\n6,789;1\n", {}, "delimiter", ["','", "';'"]),
    ],
)
def test_ambiguous_column_error_lists_the_candidates(text, options, parameter, words):
    with pytest.raises(dl.ParameterError) as raised:
        read(text, **options)
    assert raised.value.parameter == parameter
    assert all(word in str(raised.value) for word in words), raised.value


def test_explicit_options_override_detection():
    text = "time;address;Op\n1;0x1000;w\n2;0x2000;r\n"
    assert read(text, address=0, unit="bytes") == [1, 2] and read(text, address="ADDRESS") == [4096, 8192]
    assert dl.memory.read_csv(io.StringIO(text), kind="op").writes.tolist() == [True, False]
    assert read("addr\n00401000\n", base=10) == [401000] and read("addr\n00401000\n", base=16) == [0x401000]
    assert read("5;8192\n", address=1) == read("x;y\n5;8192\n", address=1) == [8192]
    assert read("time,address\n") == [] and read("x,y\n") == [] and read("") == [] and read("\n\n") == []


def test_lines_are_counted_from_the_top_of_the_file():
    text = "A title\n\ntime,address\n1,4096\n2,oops\n"
    with pytest.raises(dl.TraceError, match="line 5: expected an address"):
        read(text)


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16", "utf-16-le", "utf-16-be"])
@pytest.mark.parametrize("end", ["\n", "\r\n", "\r"])
def test_windows_encodings_and_line_endings(encoding, end):
    mark = "\ufeff" if encoding in ("utf-16-le", "utf-16-be") else ""
    table = (mark + end.join(["time;address", "1;0x1000", "2;0x2000", ""])).encode(encoding)
    assert read(table) == [4096, 8192]
    lackey = (mark + end.join(["==7== Lackey", "I  00001000,3", " L 00002000,8", ""])).encode(encoding)
    assert dl.memory.read_lackey(io.BytesIO(lackey)).addresses.tolist() == [4096, 8192]


def test_lackey_trace_is_not_read_as_csv(tmp_path):
    trace = dl.memory.MemoryTrace([0x1000, 0x2000], kinds=["write", "read"], sizes=[4, 8])
    trace.save(tmp_path / "mine.csv")
    assert dl.memory.read_csv(tmp_path / "mine.csv") == trace
    with pytest.raises(dl.ParameterError, match="address: this option does not apply to Lackey"):
        dl.memory.read_csv(tmp_path / "mine.csv", address=1)
    table = io.StringIO("no part of it\naddress\n4096\n")
    table.readline()
    assert dl.memory.read_csv(table).addresses.tolist() == [4096]
