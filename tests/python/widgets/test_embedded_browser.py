"""Views embedded in other pages are isolated from their styles, follow their theme, and let them scroll."""

import pytest

import distlab as dl
from support.pictures import Page, embed, launched

pytestmark = pytest.mark.slow

#: Style rules, from real pages and worse, that match the elements which the views use.
FOREIGN = """<style>
  dl { display: block; margin: 3em } dt { float: left; width: 20%; clear: left; font-weight: bold } dd { margin-left: 40% }
  button { border: 3px solid red; border-radius: 0; padding: 20px; font-size: 30px } canvas { max-width: 50% }
  label, fieldset, legend, span { display: block; margin: 9px; text-transform: uppercase } svg { width: 100px }
  div { padding: 7px; line-height: 3 } input { width: 80px; height: 80px } select { display: none }
  body { font: 40px serif; letter-spacing: 4px; text-align: right; white-space: pre; direction: rtl }
</style>{}"""


@pytest.fixture(scope="module")
def browser():
    """Launch a headless browser, and close it afterwards."""
    with launched() as found:
        yield found


@pytest.fixture
def opened(browser):
    contexts = []

    def opening(picture, around="{}", **options):
        context = browser.new_context(**({"viewport": {"width": 1100, "height": 700}} | options))
        contexts.append(context)
        page = Page(context.new_page())
        embed(page.page, picture, around)
        return page

    yield opening
    for context in contexts:
        context.close()


def raft():
    return dl.Raft(3, seed=7, trace="full", network=dl.Network(latency="5ms"))


PICTURES = {
    "player": lambda: dl.player(raft(), until="0.5s", height=480),
    "spacetime": lambda: dl.spacetime(raft().run(until="0.4s"), height=400),
}


def boxes(page):
    """Return the position and text style of every element of a view."""
    return page.page.evaluate(
        """() => {
          const root = document.querySelector(".distlab-picture").shadowRoot, from = root.host.getBoundingClientRect();
          return [...root.querySelectorAll(":not(style)")].filter((it) => it.getClientRects().length).map((it) => {
            const { x, y, width, height } = it.getBoundingClientRect(), { font, color, letterSpacing } = getComputedStyle(it);
            return [it.tagName, x - from.x, y - from.y, width, height, font, color, letterSpacing].join(" ");
          });
        }"""
    )


@pytest.mark.parametrize("name", PICTURES)
def test_page_styles_do_not_affect_a_view(opened, name):
    picture = PICTURES[name]()
    plain = opened(picture, '<div style="width: 900px">{}</div>')
    foreign = opened(picture, FOREIGN.replace("{}", '<section style="width: 914px">{}</section>'))
    for page in (plain, foreign):
        page.page.mouse.move(*middle(page))
        page.settle()
    assert len(boxes(plain)) > 30
    assert boxes(foreign) == boxes(plain)
    assert foreign.errors == []


def middle(page):
    """Return a point on the canvas that is the same for all views of equal size."""
    box = page.page.locator(".dlst-stage canvas").bounding_box()
    return box["x"] + box["width"] / 2, box["y"] + 60


AROUND = {
    "JupyterLab": ('<body data-jp-theme-light="{}">', "true", "false"),
    "VS Code": ('<body data-vscode-theme-kind="{}">', "vscode-light", "vscode-dark"),
    "VS Code of much contrast": (
        '<body data-vscode-theme-kind="{}">',
        "vscode-high-contrast-light",
        "vscode-high-contrast",
    ),
    "a page with a ground": ('<body style="background: {}">', "oklch(0.98 0.01 250)", "oklch(0.2 0.01 250)"),
    "a card on a page": ('<body><section style="background: {}">', "#fffd", "#111d"),
}


@pytest.mark.parametrize("where", AROUND)
@pytest.mark.parametrize("name", PICTURES)
def test_a_view_takes_the_theme_of_its_page(opened, name, where):
    body, light, dark = AROUND[where]
    picture = PICTURES[name]()
    for scheme in ("light", "dark"):
        for ground, is_dark in ((light, False), (dark, True)):
            page = opened(picture, body.replace("{}", ground) + "{}", color_scheme=scheme)
            assert (brightness(page) < 0.2) is is_dark


def brightness(page):
    """Return the brightness of a view's background, from 0 to 1."""
    found = page.page.locator(".dlst").evaluate("(it) => getComputedStyle(it).backgroundColor.match(/[0-9]+/g)")
    return sum(map(int, found[:3])) / 765


def test_a_view_has_no_white_frame_in_vs_code(opened):
    white = "<style>.cell-output-ipywidget-background { background: white !important; padding: 8px }</style>"
    around = (
        f'{white}<body data-vscode-theme-kind="vscode-dark"><div class="cell-output-ipywidget-background">{{}}</div>'
    )
    page = opened(PICTURES["spacetime"](), around)
    frame = page.page.locator(".cell-output-ipywidget-background")
    assert frame.evaluate("(it) => getComputedStyle(it).backgroundColor") == "rgba(0, 0, 0, 0)"


def test_a_view_follows_a_change_of_theme(opened):
    page = opened(PICTURES["spacetime"](), "<style>body { background: white } .dark { background: #101010 }</style>{}")
    assert brightness(page) > 0.9
    page.page.evaluate("document.body.classList.add('dark')")
    page.settle()
    assert brightness(page) < 0.2


TALL = '<div style="height: 300px"></div>{}<div style="height: 3000px"></div>'


def view(page):
    return page.page.evaluate("(({ diagram }) => [diagram.view.from, diagram.view.to])(picture.diagram)")


def scroll(page, by):
    """Turn the wheel, and wait until the page has scrolled or the diagram has zoomed."""
    before, seen = page.page.evaluate("scrollY"), view(page)
    page.page.mouse.wheel(0, by)
    page.page.wait_for_function(
        "([y, from]) => scrollY !== y || picture.diagram.diagram.view.from !== from", arg=[before, seen[0]]
    )
    page.settle()
    return page.page.evaluate("scrollY") - before, view(page) != seen


def test_the_wheel_zooms_with_a_key_or_after_a_click_and_otherwise_scrolls(opened):
    page = opened(PICTURES["spacetime"](), TALL)
    hint = page.page.locator(".dlst-hint")
    page.page.mouse.move(*middle(page))
    assert "shown" not in hint.get_attribute("class")
    moved, zoomed = scroll(page, 60)
    assert (moved > 0, zoomed) == (True, False)
    assert "shown" in hint.get_attribute("class")
    assert "Ctrl + wheel" in hint.inner_text()
    page.page.keyboard.down("Control")
    assert scroll(page, -60) == (0, True)
    page.page.keyboard.up("Control")
    assert "shown" not in hint.get_attribute("class")
    page.page.mouse.click(*middle(page))
    assert scroll(page, -60) == (0, True)
    page.page.mouse.move(5, 5)
    page.page.mouse.move(*middle(page))
    moved, zoomed = scroll(page, 60)
    assert (moved > 0, zoomed) == (True, False)


def test_the_zoom_hint_is_shown_once(opened):
    page = opened(PICTURES["spacetime"](), TALL)
    page.page.mouse.move(*middle(page))
    scroll(page, 20)
    page.page.wait_for_function("picture.diagram.told")
    scroll(page, 20)
    assert "shown" not in page.page.locator(".dlst-hint").get_attribute("class")


def test_one_finger_scrolls_the_page_and_two_zoom(opened):
    page = opened(PICTURES["spacetime"](), TALL, has_touch=True)
    x, y = middle(page)
    touch = page.page.context.new_cdp_session(page.page)

    def fingers(kind, *points):
        at = [{"x": px, "y": py, "id": i} for i, (px, py) in enumerate(points)]
        touch.send("Input.dispatchTouchEvent", {"type": kind, "touchPoints": at})

    before = view(page)
    fingers("touchStart", (x, y + 100))
    for up in range(10, 100, 10):
        fingers("touchMove", (x, y + 100 - up))
    fingers("touchEnd")
    page.page.wait_for_function("scrollY > 20")
    assert view(page) == pytest.approx(before)
    page.page.evaluate("scrollTo(0, 0)")
    fingers("touchStart", (x - 60, y), (x + 60, y))
    for apart in (80, 120, 180):
        fingers("touchMove", (x - apart, y), (x + apart, y))
    fingers("touchEnd")
    page.settle()
    begin, end = view(page)
    assert end - begin < 0.6 * (before[1] - before[0])
