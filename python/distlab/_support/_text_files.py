"""The one way from a user's file to its text: decompression, and decoding by Python's codecs."""

from __future__ import annotations

import codecs
import io
import os
import re
from collections.abc import Generator, Iterator
from contextlib import ExitStack
from importlib import import_module
from itertools import chain, islice
from typing import Any

from .._core import Decompressor, LogParser
from ..errors import ParameterError, ParameterTypeError, TraceError
from ._platform import HAS_THREADS
from ._room import require

__all__ = ["ENCODING_HELP", "ChunkReader", "TextFile", "checked_encoding"]

ENCODING_HELP = "the encoding of input files without a byte order mark, such as cp1252 (default: utf-8)"
"""The description of the flag ``--encoding``."""

_CHUNK = 1 << 18
_SIGNATURE_BYTES = 512
_UNCHECKED_BYTES = 1 << 21
"""The size up to which a text is read without a look at the free memory."""

_CHUNKS_AHEAD = 4
"""The number of chunks that a thread decompresses at once. A look at the start of a file needs no thread."""

_COMPRESSIONS = {
    "gzip": (None, rb"\x1f\x8b\x08"),
    "bzip2": ("bz2", rb"BZh[1-9](?:1AY&SY|\x17rE8P\x90)"),
    "xz": ("lzma", rb"\xfd7zXZ\0"),
    "zstd": (None, rb"\x28\xb5\x2f\xfd|[\x50-\x5f]\x2a\x4d\x18"),
}
"""For each format, the standard module that reads it, unless the native module does, and the first bytes of a file."""

_UNSUPPORTED = {
    "compressed with LZ4; decompress it with `lz4 -d`": rb"\x04\x22\x4d\x18",
    "a zip archive or a spreadsheet; extract the file, or save the sheet as CSV": rb"PK(?:\x03\x04|\x05\x06)",
    "a tar archive; extract the file": rb"(?s:.{257})ustar(?:\x0000|  \0)",
    "in the Parquet format; read it as a data frame, as with polars.read_parquet(path)": rb"PAR1\x15",
    "a PDF document; convert it to text": rb"%PDF-\d\.\d",
}

_MARKS = {  # that of UTF-32 begins with that of UTF-16
    "utf-32": (codecs.BOM_UTF32_LE, codecs.BOM_UTF32_BE),
    "utf-16": (codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE),
    "utf-8": (codecs.BOM_UTF8,),
}

_ZERO_IN_FIRST_LINE = re.compile(r"[\s\0]*+[^\r\n\0]++\0")
"""UTF-16 without a mark is often valid UTF-8 with zeros. Those before a line are padding, as in a rotated log."""


def checked_encoding(encoding: Any, parameter: str = "encoding") -> str | None:
    """Return the canonical name of a text encoding; None for None."""
    allowed = 'the name of a text encoding, such as "cp1252"'
    if encoding is None:
        return None
    if not isinstance(encoding, str):
        raise ParameterTypeError(parameter, encoding, allowed)
    try:
        "a".encode(encoding)  # fails for codecs that are not text encodings, such as "hex"
    except (LookupError, ValueError):
        raise ParameterError(parameter, encoding, allowed) from None
    return codecs.lookup(encoding).name


class TextFile:
    """A path or an open file, binary or text, which may be compressed. It need not seek, so it may be a pipe.

    A byte order mark states the encoding, and is removed. Without one, the text has ``encoding``, by default UTF-8.
    Line breaks stay as they are. A path is opened for each reading, and closed when its chunks end or are dropped.

    Parameters
    ----------
    parameter, name : str
        The argument and the file, as errors call them. By default, the file has its own name.
    error : type
        The class of the errors about the content.
    allows_surrogates : bool
        Whether unpaired surrogates are valid.
    """

    def __init__(
        self,
        source: Any,
        encoding: str | None = None,
        *,
        parameter: str = "path",
        name: str | None = None,
        error: type[ParameterError] = ParameterError,
        allows_surrogates: bool = False,
    ) -> None:
        self._is_path = isinstance(source, str | os.PathLike)
        if self._is_path:
            own_name = os.fsdecode(source)
            if re.search("[\0\n\ud800-\udc7f\udd00-\udfff]", own_name):  # the other surrogates stand for bytes
                raise ParameterError(parameter, source, "the path of a file; pass its text as io.StringIO(text)")
        elif hasattr(source, "read"):
            own_name = str(getattr(source, "name", "") or "the file")
        else:
            raise ParameterTypeError(parameter, source, "a path, or a file object open for reading")
        self.name = name or own_name
        self._source, self._encoding = source, checked_encoding(encoding)
        self._parameter, self._error_class = parameter, error
        self._is_compressed = False  # known after the first chunk
        self._errors = "surrogatepass" if allows_surrogates else "strict"

    def read(self, limit: int) -> str:
        """Return the whole text. The file may have at most ``limit`` bytes after decompression."""
        return "".join(self._decoded(self._limited(self._content(), limit)))

    def chunks(self) -> Generator[str, None, None]:
        """Yield the text in pieces, none of which is empty. They may end within a line."""
        return self._decoded(self._content())

    def utf8(self) -> ChunkReader:
        """Return the text as a stream of UTF-8, for a native reader."""
        return self._stream(map(_as_utf8, self._decoded(self._content(), keeps_ascii=True)))

    def binary(self) -> ChunkReader:
        """Return the decompressed bytes as a stream, for the native reader of a format that is no text."""
        return self._stream(map(_as_utf8, self._content()))

    def _stream(self, chunks: Iterator[bytes]) -> ChunkReader:
        first = next(chunks, b"")  # so that a missing file is an error at once
        # The read of a pipe may never return, and a user's file object may belong to this thread.
        has_thread = HAS_THREADS and self._is_compressed and self._is_path and os.path.isfile(self._source)
        return ChunkReader(chain([first], _read_ahead(chunks) if has_thread else chunks))

    def _error(self, problem: str, line: int | None = None) -> ParameterError:
        error = self._error_class(self._parameter, self.name, problem=f"{self.name} {problem}")
        if isinstance(error, TraceError):
            error.line = line
        return error

    def _content(self) -> Iterator[Any]:
        """Yield the decompressed bytes, or the text of a file that is open as text."""
        with ExitStack() as stack:
            file = stack.enter_context(open(self._source, "rb", buffering=0)) if self._is_path else self._source
            first, rest = _with_start(self._stored(file))
            for kind, (module_name, signature) in _COMPRESSIONS.items():
                if isinstance(first, bytes) and re.match(signature, first):
                    first, rest = _with_start(self._decompressed(chain([first], rest), kind, module_name))
                    self._is_compressed = True
                    break
            for kind, signature in _UNSUPPORTED.items():
                if isinstance(first, bytes) and re.match(signature, first):
                    raise self._error(f"is {kind}. Only gzip, bzip2, xz and zstd are read directly")
            if first:
                yield first
                yield from rest

    def _stored(self, file: Any) -> Iterator[str | bytes]:
        while True:
            chunk = file.read(_CHUNK)
            if not isinstance(chunk, str | bytes | bytearray | memoryview):
                raise ParameterTypeError(f"{self._parameter}.read()", chunk, "bytes or text")
            if not chunk:
                return
            yield chunk if isinstance(chunk, str) else bytes(chunk)

    def _decompressed(self, chunks: Iterator[bytes], kind: str, module_name: str | None) -> Iterator[bytes]:
        module = None if module_name is None else import_module(module_name)  # some builds lack bz2 or lzma
        source = ChunkReader(chunks)
        try:
            file = Decompressor(kind, source) if module is None else module.open(source)
            yield from iter(lambda: file.read(_CHUNK), b"")
        except (OSError, EOFError, getattr(module, "LZMAError", OSError)) as error:
            if source.has_failed:
                raise
            raise self._error(f"is compressed with {kind}, but truncated or damaged: {error}") from None

    def _limited(self, chunks: Iterator[Any], limit: int) -> Iterator[Any]:
        size, checked = 0, _UNCHECKED_BYTES
        for chunk in chunks:
            size += len(chunk)
            if size > limit:
                raise self._error(f"has more than the {limit:,} bytes of text that are allowed")
            if size > checked:  # until the next check, the pieces grow by half, and are then joined
                require(2 * size, f"reading {self.name}")
                checked = size + size // 2
            yield chunk

    def _decoded(self, chunks: Iterator[Any], *, keeps_ascii: bool = False) -> Generator[Any, None, None]:
        """Yield the text. With ``keeps_ascii``, chunks of ASCII may stay bytes, which saves a native reader 8 %."""
        first = next(chunks, "")
        if isinstance(first, str):
            yield from filter(None, chain([first.removeprefix("\ufeff")], chunks))
            return
        stated = next((name for name, marks in _MARKS.items() if first.startswith(marks)), self._encoding)
        encoding = stated or "utf-8"
        decoder, line, last = codecs.getincrementaldecoder(encoding)(self._errors), 1, ""
        has_lines = True  # whether all lines so far were counted
        for number, chunk in enumerate(chain([first], chunks, [b""])):
            state = decoder.getstate()
            if keeps_ascii and number and chunk and encoding == "utf-8" and not state[0] and chunk.isascii():
                has_lines = False
                yield chunk
                continue
            try:
                text = decoder.decode(chunk, final=not chunk)
            except UnicodeError as error:
                decoder.setstate(state)
                line += _line_breaks(_valid_start(error, chunk, decoder), after=last)
                raise self._not_text(encoding, line if has_lines else None) from None
            if number == 0:
                text = text.removeprefix("\ufeff")
                if stated is None and (zero := _ZERO_IN_FIRST_LINE.match(text)):
                    raise self._not_text(encoding, 1 + zero[0].count("\n"), example="utf-16-le")
            if text:
                line, last = line + _line_breaks(text, after=last), text[-1]
                yield text

    def _not_text(self, encoding: str, line: int | None, example: str = "cp1252") -> ParameterError:
        example = "latin-1" if encoding == example else example  # in which all bytes are valid
        advice = f'save it as UTF-8, or pass its encoding, such as encoding="{example}" (--encoding for a command)'
        place = "" if line is None else f" in line {line}"
        return self._error(f"is not {encoding.upper()} text{place}; {advice}", line)


class ChunkReader(io.RawIOBase):
    """A binary file that consists of chunks. ``has_failed`` tells whether their source has raised an exception."""

    def __init__(self, chunks: Iterator[bytes]) -> None:
        self._chunks, self._current, self.has_failed = chunks, io.BytesIO(), False

    def readable(self) -> bool:
        return True

    def read(self, size: int = -1, /) -> bytes:
        if size < 0:
            return self.readall()
        if (data := self._current.read(size)) or not size:
            return data
        try:
            self._current = io.BytesIO(next(self._chunks, b""))
        except BaseException:
            self.has_failed = True
            raise
        return self._current.read(size)


def _as_utf8(chunk: str | bytes) -> bytes:
    return chunk.encode(errors="backslashreplace") if isinstance(chunk, str) else chunk


def _with_start(chunks: Iterator[Any]) -> tuple[Any, Iterator[Any]]:
    """Return a first chunk that is long enough for any signature, unless the file is shorter, and the other chunks."""
    first = next(chunks, b"")
    while len(first) < _SIGNATURE_BYTES and (more := next(chunks, None)):
        first += more
    return first, chunks


def _line_breaks(text: str, after: str) -> int:
    """Count the line breaks of a chunk. The character before it may be the first half of a CRLF."""
    try:
        count = LogParser.count_line_breaks(text)
    except UnicodeEncodeError:  # unpaired surrogates
        count = text.count("\n")
    return count - (after + text[:1] == "\r\n")


def _valid_start(error: UnicodeError, chunk: bytes, decoder: codecs.IncrementalDecoder) -> str:
    """Return the text of a chunk before its invalid bytes. ``decoder`` is at the start of the chunk."""
    invalid = len(error.object) - error.start if isinstance(error, UnicodeDecodeError) else len(chunk)
    try:
        return decoder.decode(chunk[: max(len(chunk) - invalid, 0)])
    except UnicodeError:  # such as UTF-16 without its mark
        return ""


def _read_ahead(chunks: Iterator[bytes]) -> Iterator[bytes]:
    """Yield the chunks, while a second thread decompresses the next ones."""
    yield from islice(chunks, _CHUNKS_AHEAD)
    if not (ready := list(islice(chunks, 1))):
        return
    from concurrent.futures import ThreadPoolExecutor  # slow to import, and only needed for large files

    thread, process = ThreadPoolExecutor(1, "distlab-read"), os.getpid()
    try:
        while ready:
            pending = thread.submit(lambda: list(islice(chunks, _CHUNKS_AHEAD)))
            yield from ready
            if os.getpid() != process:  # the child has no such thread, and would wait forever
                raise OSError("the file was opened before this process was forked: open it again in this process")
            ready = pending.result()
    finally:
        thread.shutdown(wait=False)  # the garbage collector may run this on that very thread
