"""Input files as editors, spreadsheets and compressors save them."""

import bz2
import gzip
import io
import lzma
import pickle
import random
import tarfile
import zipfile
import zlib

import pytest

import distlab as dl
from distlab._compat.migrations.jobs import _keep_the_encodings_of_jobs
from distlab.mapreduce import inputs
from distlab.mapreduce.inputs import File, splits_of
from support.tiers import scaled

TEXT = "the dog\r\nthe lion\r\n"


@pytest.mark.parametrize("chunk_size", [1, 2, 4, "64MiB"])
@pytest.mark.parametrize("form", ["lines", "file"])
def test_a_byte_order_mark_is_no_part_of_the_text(form, chunk_size):
    found = dl.Job("word_count", format=form).local({"book": TEXT.encode("utf-8-sig")}, chunk_size=chunk_size)
    assert found.output == [[("dog", 1), ("lion", 1), ("the", 2)]]


def test_keys_stay_offsets_in_the_file_on_a_cluster():
    mr = dl.MapReduce(3).install({"/book": TEXT.encode("utf-8-sig")})
    job = mr.submit(dl.Job("identity"), "/book", "/out")
    assert mr.run_until(job) and job.output == [[(0, "the dog"), (12, "the lion")]]


@pytest.mark.parametrize("form", ["lines", "pairs"])
def test_a_file_with_only_a_byte_order_mark_has_no_records(form):
    assert dl.Job("identity", format=form).local({"empty": "".encode("utf-8-sig")}).output == [[]]


def test_pairs_may_have_a_byte_order_mark_and_blank_lines():
    data = '["a", 1]\r\n\r\n["b", 2]\r\n\r\n'.encode("utf-8-sig")
    assert dl.Job("identity", format="pairs").local({"pairs": data}).output == [[("a", 1), ("b", 2)]]


SALES = "zoé,1\nbob,2\nzoé,3\n"
SAVED = {
    **{it: SALES.encode(it) for it in ("utf-8-sig", "utf-16", "utf-32")},
    "CR": SALES.replace("\n", "\r").encode(),
    "CR LF in UTF-16": SALES.replace("\n", "\r\n").encode("utf-16"),
    "blank last lines": f"{SALES}\r\n \n\n".encode(),
    "concatenated": "zoé,1\n".encode() + "bob,2\nzoé,3".encode("utf-8-sig"),
    "gzip": gzip.compress(SALES.encode()),
    "gzip with two members": gzip.compress(SALES[:8].encode()) + gzip.compress(SALES[8:].encode()),
    "gzip of UTF-16": gzip.compress(SALES.encode("utf-16")),
    "bzip2": bz2.compress(SALES.encode()),
    "xz": lzma.compress(SALES.encode("utf-8-sig"), preset=0),
}


def sales(at, line):
    name, amount = line.split(",")
    yield name, int(amount)


def total(name, amounts):
    return sum(amounts)


@pytest.mark.parametrize("name", SAVED)
def test_every_way_to_save_a_file_gives_the_same_output(name):
    job = dl.Job(sales, total)
    for chunk_size in (1, 2, 3, 7, 100):
        found = job.local({"sales": SAVED[name]}, chunk_size=chunk_size)
        assert found.output == [[("bob", 2), ("zoé", 4)]], chunk_size
        assert found.counters["map_input_records"] == 3 and "skipped_records" not in found.counters
    mr = dl.MapReduce(3, chunk_size=16, record_limit=4, block_size=4).install({"/sales": SAVED[name]})
    op = mr.submit(job, "/sales", "/out")
    assert mr.run_until(op) and (op.output, op.counters) == (found.output, found.counters)
    assert sum(op.bytes_read.values()) >= len(SAVED[name])


@pytest.mark.parametrize("pack", [bytes, gzip.compress])
@pytest.mark.parametrize("encoding", ["utf-16", "latin-1"])
def test_whole_files_and_pairs_are_decoded_too(pack, encoding):
    data = {"a": pack('["zoé", 1]\n'.encode(encoding))}
    assert dl.Job("identity", format="pairs", encoding=encoding).local(data).output == [[("zoé", 1)]]
    assert dl.Job("identity", format="file", encoding=encoding).local(data).output == [[("a", '["zoé", 1]\n')]]


def test_an_unpaired_surrogate_in_an_output_file_is_read():
    data = '["k", "\ud800"]\n'.encode(errors="surrogatepass")
    assert dl.Job("identity", format="pairs").local({"part": data}).output == [[("k", "\ud800")]]


def test_a_compressed_file_has_one_task_and_offsets_in_its_text():
    found = dl.Job("identity").local({"a": gzip.compress(b"one\ntwo\n")}, chunk_size=4)
    assert (found.records, found.output) == ([2], [[(0, "one"), (4, "two")]])


def test_blank_lines_are_records_and_only_the_last_may_fail():
    assert dl.Job("identity").local({"a": "x\n\ny\n\n"}).output == [[(0, "x"), (2, ""), (3, "y"), (5, "")]]
    mr = dl.MapReduce(3, chunk_size=8, record_limit=2, block_size=2)
    mr.install({"/end": "ann,12\n\n", "/middle": "ann,12\n\nbob,1\n"}).submit(dl.Job(sales), "/end", "/first")
    with pytest.raises(ValueError, match="not enough values"):  # its first chunk has the same records
        mr.submit(dl.Job(sales), "/middle", "/second")


def test_a_named_encoding_is_used_and_saved():
    mr = dl.MapReduce(3).install({"/a": "мир".encode("cp1251"), "/b": "мир".encode("utf-8-sig")})
    with pytest.raises(dl.ParameterError, match=r"/a is not UTF-8 text in line 1; .*encoding="):
        mr.submit(dl.Job("identity"), "/*", "/guessed")
    named = mr.submit(dl.Job("identity", encoding="Windows-1251"), "/*", "/named")
    assert mr.run_until(named)
    for it in (mr, dl.load(mr.save()), mr.again()):
        assert it.jobs[0].output == [[(0, "мир"), (0, "мир")]]
    assert pickle.loads(pickle.dumps(named.job)).encoding == "cp1251"
    for name in ("klingon", "hex", "", "a\0"):
        with pytest.raises(dl.ParameterError, match="encoding: expected the name of a text encoding"):
            dl.Job("identity", encoding=name)


def archive(kind):
    file = io.BytesIO()
    if kind == "zip":
        with zipfile.ZipFile(file, "w") as it:
            it.writestr("sales", SALES)
    else:
        with tarfile.open(fileobj=file, mode="w:gz") as it:
            it.addfile(tarfile.TarInfo("sales"))
    return file.getvalue()


UNREADABLE = {
    "gzip, but truncated": (SAVED["gzip"][:-3], None),
    "bzip2, but truncated": (SAVED["bzip2"][:-9], None),
    "xz, but truncated or damaged": (SAVED["xz"][:30] + bytes(40), None),
    "zstd, but truncated": (b"\x28\xb5\x2f\xfd\x20\x01\x09\0", None),
    "zip archive": (archive("zip"), None),
    "tar archive": (archive("tar"), None),
    "not UTF-16 text in line 3": (SAVED["utf-16"][:-1], None),
    'encoding="utf-16-le"': ("мир вам\n".encode("utf-16-le"), None),
    "not UTF-8 text": (random.Random(1).randbytes(200), None),
    "not UTF-8 text in line 1": (zlib.compress(SALES.encode()), None),
    'encoding="cp1252"': (SALES.encode("latin-1"), "utf8"),
}


@pytest.mark.parametrize("form", ["lines", "file", "pairs"])
def test_skipping_bad_records_does_not_hide_an_unreadable_file(form):
    for problem, (data, encoding) in UNREADABLE.items():
        job = dl.Job("word_count", format=form, encoding=encoding, skip_bad_records=True)
        with pytest.raises(dl.ParameterError, match=f"day1 .*{problem}"):
            job.local({"day1": data})


def test_the_input_limit_applies_after_decompression(monkeypatch):
    monkeypatch.setattr(inputs, "MAX_INPUT_BYTES", 1_000)
    packed = gzip.compress(b"x" * 600)
    assert dl.Job("identity").local({"a": packed}).records == [1]
    with pytest.raises(dl.ParameterError, match="b has more than the 400 bytes"):
        dl.Job("identity").local({"a": packed, "b": packed})


def test_damaged_files_are_read_alike_in_any_chunks_or_are_refused():
    job, outcomes = dl.Job("identity"), set()
    for seed in range(scaled(300, 20_000)):
        rng = random.Random(seed)
        data = bytearray(rng.choice(list(SAVED.values())))
        for _ in range(rng.randrange(1, 4)):
            at = rng.randrange(len(data) + 1)
            data[at : at + rng.randrange(3)] = rng.choice((b"", b"\0", b"\r", b"\n", rng.randbytes(2)))
        try:
            whole = job.local({"a": data})
        except dl.ParameterError as error:
            outcomes.add(error.value)
        else:
            outcomes.add("read")
            split = job.local({"a": data}, chunk_size=rng.randrange(1, 9))
            assert (split.output, split.counters) == (whole.output, whole.counters), seed
    assert outcomes == {"a", "read"}


@pytest.mark.parametrize("encoding", ["cp1252", "utf-16-le", "utf-16-be"])
def test_a_job_that_an_earlier_version_has_saved_still_reads_its_input(encoding):
    notes = {"_saved_jobs": {0: {"job": {}, "data": ["/in"], "form": None}}}
    _keep_the_encodings_of_jobs(notes)
    submitted = dl.MapReduce()._from_saved(notes["_saved_jobs"][0])
    data = "café €\nthé\n".encode(encoding)
    splits = splits_of([File("/in", data)], "lines", 7, None, submitted.read_text)
    assert [split.read(line) for split in splits for _, line in split.records] == ["café €", "thé"]
    assert [split.offset for split in splits] == ([0, 7] if encoding == "cp1252" else [0])
