"""Runs the program of a page or a notebook: ``python released_pages.py PAGE [CHANGELOG]``.

The exit status is 1 if a step raises an exception that the page does not show. Printed values are not compared, since
a corrected default changes them. With a changelog, its upgrade steps are applied to the program first.
"""

import doctest
import io
import json
import re
import sys
import traceback
import warnings
from contextlib import redirect_stdout
from pathlib import Path
from typing import NamedTuple


class Step(NamedTuple):
    source: str
    raises: str | None  # the name of the exception that the page shows


def steps(page):
    """Return the ``>>>`` examples of a page, or the code cells of a notebook."""
    text = page.read_text(encoding="utf-8")
    if page.suffix == ".md":
        examples = [one for one in doctest.DocTestParser().get_examples(text) if not one.options.get(doctest.SKIP)]
        return [Step(one.source, one.exc_msg and re.match(r"(?:\w+\.)*(\w+)", one.exc_msg)[1]) for one in examples]
    cells = [cell for cell in json.loads(text)["cells"] if cell["cell_type"] == "code"]
    errors = [[output["ename"] for output in cell["outputs"] if output["output_type"] == "error"] for cell in cells]
    return [Step("".join(cell["source"]), next(iter(names), None)) for cell, names in zip(cells, errors, strict=True)]


def upgrade_steps(changelog):
    """Return the old and the new code of each ``diff`` block under "Upgrading" in the newest version."""
    newest = changelog.split("\n## ")[1]
    upgrading = newest.partition("\n### Upgrading\n")[2].partition("\n### ")[0]

    def side(block, signs):
        return "\n".join(line[1:] for line in block.splitlines() if line[:1] in signs)

    blocks = re.findall(r"^```diff\n(.*?)^```", upgrading, re.MULTILINE | re.DOTALL)
    return [(side(block, " -"), side(block, " +")) for block in blocks]


def main(page, changelog=None):
    from IPython.core.interactiveshell import InteractiveShell

    warnings.simplefilter("ignore")
    upgrades = upgrade_steps(Path(changelog).read_text(encoding="utf-8")) if changelog else []
    shell = InteractiveShell.instance()
    for source, raises in steps(Path(page)):
        for old, new in upgrades:
            source = source.replace(old, new)
        with redirect_stdout(io.StringIO()):
            result = shell.run_cell(source, store_history=True)
        error = result.error_before_exec or result.error_in_exec
        if error is not None and raises not in [kind.__name__ for kind in type(error).__mro__]:
            sys.exit(f"{source}\n{''.join(traceback.format_exception(error))}")


if __name__ == "__main__":
    main(*sys.argv[1:])
