"""Every reader turns a file into text in the same way."""

import bz2
import gzip
import io
import json
import lzma

import pytest

import distlab as dl
from distlab._support import _text_files
from distlab.cli.roster import read_students
from distlab.cli.testing.settings import _read_names

PLAN = {"format": dl.cluster.faults.plan.FORMAT, "faults": [], "property": "zoé"}
READERS = {
    "log": ("time,key\n1,zoé\n", lambda path, **options: dl.RequestTrace.read(path, **options).keys[0]),
    "memory trace": (
        "zoé,other\n4096,0\n",
        lambda path, **options: {4096: "zoé"}[dl.memory.read_csv(path, address="zoé", **options).addresses[0]],
    ),
    "edn": (
        '{:process 0 :type :ok :f :write :value "zoé"}\n',
        lambda path, **options: dl.History.from_edn(path, **options)[0].argument,
    ),
    "jsonl": (
        '{"process": 0, "kind": "write", "argument": "zoé"}\n',
        lambda path, **options: dl.History.from_jsonl(path, **options)[0].argument,
    ),
    "job": (
        "zoé\n",
        lambda path, **options: dl.Job("identity", **options).local({"a": path.read_bytes()}).output[0][0][1],
    ),
    "roster": ("zoé\n", lambda path, **options: read_students(str(path), **options)[0]),
    "nodes": ("zoé\n", lambda path, encoding=None: _read_names(str(path), encoding)[0]),
    "plan": (json.dumps(PLAN, ensure_ascii=False), lambda path, **options: dl.Plan.load(path, **options)._property),
}


def zstd(data):
    """Return a frame with one uncompressed block, of fewer than 256 bytes."""
    return b"\x28\xb5\x2f\xfd\x20" + bytes([len(data)]) + (len(data) << 3 | 1).to_bytes(3, "little") + data


@pytest.fixture(params=READERS)
def read(request, tmp_path):
    text, reader = READERS[request.param]

    def read(saved_as, pack=bytes, **options):
        (tmp_path / "file").write_bytes(pack(text.encode(saved_as)))
        return reader(tmp_path / "file", **options)

    return read


@pytest.mark.parametrize("pack", [bytes, gzip.compress, bz2.compress, lzma.compress, zstd])
def test_utf_8_and_marked_text_need_no_option(read, pack):
    assert {read(saved_as, pack) for saved_as in ("utf-8", "utf-8-sig", "utf-16")} == {"zoé"}


@pytest.mark.parametrize("encoding", ["cp1252", "utf-16-le", "utf-16-be", "mac_roman"])
def test_other_bytes_need_their_encoding(read, encoding):
    with pytest.raises(dl.DistlabError, match=r"is not UTF-8 text in line \d.*encoding=.*--encoding"):
        read(encoding)
    assert read(encoding, encoding=encoding) == "zoé"


def test_a_mark_overrules_the_option(read):
    assert read("utf-8-sig", encoding="cp1252") == "zoé"


def test_a_truncated_file_is_not_blamed_on_its_encoding(read):
    with pytest.raises(dl.DistlabError, match="compressed with gzip, but truncated"):
        read("utf-8", lambda data: gzip.compress(data)[:-5])


def test_an_unknown_encoding_is_refused(read):
    with pytest.raises(dl.ParameterError, match="encoding: expected the name of a text encoding"):
        read("utf-8", encoding="hex")


@pytest.mark.parametrize("encoding", ["utf-8", "utf-16", "shift_jis"])
def test_characters_may_span_chunks(monkeypatch, encoding):
    monkeypatch.setattr(_text_files, "_CHUNK", 7)
    text = ("plain text " * 3 + "日本語\r\n") * 40
    data = text.encode(encoding)
    assert _text_files.TextFile(io.BytesIO(data), encoding).read(len(data)) == text
    assert _text_files.TextFile(io.BytesIO(data), encoding).utf8().read() == text.encode()


def test_invalid_bytes_after_plain_chunks_are_refused():
    data = b" L 00001000,4\n" * 50_000 + b"==1== caf\xe9\n"
    with pytest.raises(dl.TraceError, match="not UTF-8 text; .*encoding="):
        dl.memory.read_lackey(io.BytesIO(data))


def test_a_whole_text_must_fit_into_memory(monkeypatch):
    def refuse(size, task):
        raise dl.OutOfMemory(task)

    monkeypatch.setattr(_text_files, "require", refuse)
    with pytest.raises(dl.OutOfMemory, match="reading"):
        dl.History.from_edn(gzip.compress(b" " * 5_000_000))
