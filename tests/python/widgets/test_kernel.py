"""The outputs of a player in a real kernel. ``.ci/versions`` also runs these tests with the lowest allowed libraries."""

import pytest

from distlab.widgets._notebook import WIDGET
from support.pictures import needs

pytestmark = [
    pytest.mark.thorough,
    pytest.mark.filterwarnings("ignore:Proactor event loop does not implement:RuntimeWarning"),  # pyzmq on Windows
    needs("anywidget", "ipykernel", "matplotlib", "nbclient", "nbformat"),
]

PLAYER = 'dl.player(dl.Raft(3, seed=1), until="0.3s")'
CELLS = [
    f"import distlab as dl\n{PLAYER}",
    # The path that VS Code and Colab take.
    f"from distlab.widgets import _notebook\n_notebook.takes_parts = lambda: False\n{PLAYER}",
]


@pytest.fixture(scope="module")
def notebook():
    import nbclient
    from nbformat import v4

    made = v4.new_notebook(cells=[v4.new_code_cell(source) for source in CELLS])
    return nbclient.NotebookClient(made, kernel_name="python3").execute()


def test_a_cell_shows_a_live_widget_and_a_static_image_without_an_error(notebook):
    models = notebook.metadata.widgets["application/vnd.jupyter.widget-state+json"]["state"]
    assert [len(cell.outputs) for cell in notebook.cells] == [3, 1]
    for cell in notebook.cells:
        data = {kind: value for output in cell.outputs for kind, value in output.data.items()}
        assert "image/png" in data
        assert models[data[WIDGET]["model_id"]]["state"]["payload"]["branches"]


def test_every_output_has_plain_text(notebook):
    assert all("text/plain" in output.data for cell in notebook.cells for output in cell.outputs)


@needs("nbconvert")
@pytest.mark.filterwarnings("error:Your element with mimetype")
def test_a_latex_export_has_the_images_and_no_warning(notebook):
    import nbconvert

    text, _ = nbconvert.LatexExporter().from_notebook_node(notebook)
    assert text.count(r"\adjustimage{") == len(CELLS)
