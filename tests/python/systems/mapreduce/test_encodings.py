"""Input files as editors on Windows save them."""

import pytest

import distlab as dl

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


@pytest.mark.parametrize("form", ["lines", "file", "pairs"])
def test_utf_16_is_refused_with_the_remedy(form):
    with pytest.raises(dl.ParameterError, match=r"book starts with .* UTF-16 .* save it as UTF-8"):
        dl.Job("word_count", format=form, skip_bad_records=True).local({"book": TEXT.encode("utf-16")})
