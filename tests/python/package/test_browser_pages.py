"""The site's live pages: the first page, and the players on the pages of systems."""

import re
import time
from urllib.parse import quote

import pytest

import distlab as dl
from support.browser_site import PLAYER, SITE, LivePage, browser_context, require_site
from support.pictures import wait_until
from support.web_servers import hosted

pytestmark = pytest.mark.slow

BROWSERS = pytest.mark.parametrize("page", ["chromium", "firefox"], indirect=True)

STUCK = """
class Stuck(dl.Node):
    handler_time_limit = {limit}
    def on_start(self, cx):
        while True: pass
dl.Cluster.of([Stuck()]).run()
"""


@pytest.fixture
def page(request):
    with browser_context(getattr(request, "param", "chromium"), viewport={"width": 1280, "height": 900}) as context:
        yield context.new_page()


@pytest.fixture
def host():
    with hosted() as found:
        yield found
        assert found.refused == []


def first_page(page, host):
    page.goto(host.address)
    return LivePage(page)


def framed_player(page):
    page.locator("iframe.player").scroll_into_view_if_needed()
    wait_until(lambda: len(page.frames) > 1 and "_players" in page.frames[1].url)
    return LivePage(page.frames[1])


def moves(live):
    before = live.player("head.time")
    time.sleep(0.5)
    return live.player("head.time") != before


@BROWSERS
def test_the_first_page_moves_at_once_and_a_click_crashes_a_node(page, host):
    live = first_page(page, host)
    assert moves(live) and host.sent[0][1] < 200_000
    assert "make " not in page.inner_text("body")
    assert live.crash(1) == "crash n1" and moves(live)  # usually before Python has started
    assert sum(size for _, size in host.sent) < 25e6 and not any("course/build" in name for name, _ in host.sent)
    page.get_by_role("button", name="Crash the leader").click()
    live.wait(f"{PLAYER}.data.branches.length === 3")
    fingerprint = dl.Raft(3, seed=4).run_for("1s").fingerprint
    code = "raft = dl.Raft(3, seed=4).run_for('1s')\nprint(raft.fingerprint)\ndl.player(raft, start=0)"
    assert live.run(code) == f"{fingerprint}\n"
    live.wait(f"{PLAYER}.ring.recording?.names.length === 3")
    assert live.crash(2) == "crash n2"
    assert host.missing == []
    page.reload()
    assert page.input_value("#code") == code
    page.once("dialog", lambda dialog: dialog.accept())
    page.get_by_role("button", name="Restore the original code").click()
    assert "nodes=5" in page.input_value("#code")


def test_the_recording_plays_without_python_and_starts_again_at_its_end(page, host):
    with host.withholding("course/pyodide/live_worker.js"):
        live = first_page(page, host)
        live.player(f"head.seek({PLAYER}.head.course.end - 0.001)")
        live.wait(f"{PLAYER}.head.time < 1.5")
        assert moves(live)


def test_nothing_moves_for_a_visitor_who_prefers_reduced_motion(page, host):
    page.emulate_media(reduced_motion="reduce")
    live = first_page(page, host)
    assert not moves(live)
    assert live.crash(0) == "crash n0" and not moves(live)
    page.get_by_role("button", name="Play (space)").click()
    assert moves(live)


def test_the_page_of_a_system_loads_python_only_when_asked(page, host):
    page.goto(f"{host.address}docs/systems/paxos.html")
    frame, live = page.locator("iframe.player"), framed_player(page)
    live.player(f"head.seek({PLAYER}.head.course.end - 0.001)")
    live.wait(f"{PLAYER}.head.time < 1")
    assert moves(live) and not any("course/" in name for name, _ in host.sent)
    assert frame.evaluate("(frame) => frame.contentDocument.documentElement.scrollHeight <= frame.clientHeight")
    assert live.crash(3) == "crash n3"
    page.keyboard.press("Escape")
    page.evaluate("scrollTo({ top: document.body.scrollHeight, behavior: 'instant' })")
    live.wait(f"!{PLAYER}.playing")


def test_the_code_of_every_player_makes_its_recording_in_the_browser(page, host):
    live, players = first_page(page, host).started(), sorted(SITE.glob("_players/*.html"))
    assert len(players) >= 19
    for path in players:
        text = path.read_text(encoding="utf-8").partition('id="settings">')[2].partition("</script>")[0]
        # zlib differs, so the columns are compared by their lengths and by the tables that they refer to.
        summary = "[payload['tables'], [(branch['at'], branch['notice']) for branch in payload['branches']]]"
        code = f"import json\nsettings = json.loads({text!r})\nsetup, _, last = settings['code'].rpartition('\\n')\nexec(setup)\n"
        code += f"own, recorded = ({summary} for payload in (json.loads(json.dumps(eval(last).payload)), settings['payload']))\n"
        assert live.run(f"{code}own == recorded") == "True\n", path.name


@pytest.mark.parametrize("size", [(390, 664), (1280, 600)], ids=["phone", "laptop"])
def test_the_first_screen_has_the_cluster_and_the_way_into_the_course(page, host, size):
    page.set_viewport_size({"width": size[0], "height": size[1]})
    live = first_page(page, host)
    assert page.evaluate("document.documentElement.scrollWidth") == size[0]
    for selector in ("a.course", ".dlst-stage"):
        box = page.locator(selector).bounding_box()
        assert box["y"] + box["height"] <= size[1]
    assert box["width"] > 350 and box["height"] > 220
    assert live.crash(1) == "crash n1" and page.locator(".dlst-stage").bounding_box()["width"] > 350


ENDLESS = {
    "a loop": "while True: pass",
    "a handler": STUCK.format(limit=None),
    "a built-in protocol": "raft = dl.Raft(5); raft.workload(rate=1000); raft.run_for('1000h')",
    "a model check": "dl.explore(dl.Raft(5), progress=False)",
    "native work": "dl.memory.paging.compare(numpy.arange(3_000_000) ** 2 % 5003, range(1, 3000), ['clock'])",
    "a sleep": "import time\nwhile True: time.sleep(60)",
    "a loop that prints": "while True: print('x' * 100)",
}


@BROWSERS
def test_stop_ends_any_work_and_keeps_the_variables(page, host):
    live = first_page(page, host).started()
    assert live.run("import numpy; kept = 42") == ""
    for name, code in ENDLESS.items():
        live.run(code, wait=False)
        time.sleep(1)
        page.locator("#stop").click()
        assert "KeyboardInterrupt" in live.output()[-200:], name
        assert live.run("kept") == "42\n", name
    assert live.run("before = raft.now; raft.run_for('1s').now > before > 0") == "True\n"


@BROWSERS
def test_a_time_limit_ends_a_stuck_handler_and_no_other(page, host):
    live = first_page(page, host).started()
    assert "Stuck.on_start did not return within 0.3 s, and was stopped at line 5 of <run" in live.run(
        STUCK.format(limit=0.3)
    )
    code = (
        "import time\nclass Slow(dl.Node):\n    handler_time_limit = 1\n    def on_start(self, cx): time.sleep(0.2)\n"
    )
    assert live.run(f"{code}dl.Cluster.of([Slow() for _ in range(10)]).run_for('1s').now") == "1.0\n"


RECURSIONS = {
    "setter": "class A:\n    x = property(None, lambda self, value: setattr(self, 'x', value))\nA().x = 1",
    "repr": "class A:\n    def __repr__(self): return f'{self!r}'\nA()",
    "cache": "import functools\n@functools.cache\ndef f(n): return f(n + 1)\nf(0)",
    "sort": "def f(n): return sorted([1, 2], key=f)\nf(0)",
    "regular expression": "import re\ndef f(n): return re.sub('a', f, 'a')\nf(0)",
    "handler": "class A(dl.Node):\n    def on_start(self, cx): dl.Cluster.of([A()]).run()\ndl.Cluster.of([A()]).run()",
    "function": "def f(): f()\nf()",
}


@BROWSERS
def test_endless_recursion_raises_and_deep_recursion_returns(page, host):
    live = first_page(page, host).started()
    for name, code in RECURSIONS.items():
        assert "RecursionError" in live.run(code), name
    assert live.run("def f(n): return n and 1 + f(n - 1)\nf(950)") == "950\n"
    assert live.run("@functools.cache\ndef f(n): return n and 1 + f(n - 1)\nf(200)") == "200\n"


def test_errors_and_figures_are_shown_and_text_stays_text(page, host):
    live = first_page(page, host).started()
    assert "SyntaxError" in live.run("1 +")
    text = live.run("print('<b>x</b>')\ndl.Raft(nodes=-1)")
    assert text.startswith("<b>x</b>\n") and "line 2" in text and "nodes" in text and "site-packages" not in text
    assert live.run("import asyncio; asyncio.run(asyncio.sleep(0.1, 5))") == "5\n"
    assert "needs a notebook" in live.run("input()")
    assert "No module named 'pandas'" in live.run("import pandas")
    assert not any("matplotlib" in name for name, _ in host.sent)
    assert live.run("runs = []") == live.run("runs.append(1); raft.run_for('1s').plot()") == ""
    assert page.locator("#figures img").evaluate("(image) => image.decode().then(() => image.naturalWidth)") > 300
    assert live.run("runs") == "[1]\n"


def test_a_python_that_has_died_says_so_and_starts_again(page, host):
    live = first_page(page, host).started()
    assert live.crash(0) == "crash n0"
    assert "Python has ended" in live.run("import os; os.abort()")
    assert "Press Run" in live.crash(1)
    assert live.run("dl.player(dl.Raft(3), until=1)") == "" and live.crash(1) == "crash n1"
    live.run("while True:\n    try:\n        sum(range(10**15))\n    except BaseException: pass", wait=False)
    time.sleep(1)
    page.locator("#stop").click()
    page.get_by_role("button", name="Restart Python").click()
    live.output()
    assert "Press Run" in live.started().status and "Click a node" not in live.status
    assert live.run("1 + 1") == "2\n"


@pytest.mark.parametrize("server", ["apache", "http.server"])
def test_the_first_page_works_on_other_servers(page, server):
    with hosted(server=server) as host:
        assert first_page(page, host).crash(1) == "crash n1"


def test_each_file_that_is_withheld_gives_a_message_and_a_second_try_works(page, host):
    first_page(page, host).started()
    names = sorted({name for name, _ in host.sent} - {""})
    assert len(names) >= 8
    for name in names:
        with host.withholding(name), page.context.browser.new_context() as context:
            (other := context.new_page()).goto(host.address)
            text = other.get_by_role("alert").inner_text()
            assert name in text and "404" in text and "Reload" in text
    with host.withholding(names[0]):
        live = first_page(page, host)
        assert names[0] in live.crash(1)
    assert live.crash(1) == "crash n1"


@pytest.mark.parametrize(
    ("directives", "expected"),
    [
        ("location ~ \\.js$ { types {} default_type text/plain; }", "content type (MIME type) text/plain"),
        ("location ~ numpy { default_type text/html; types {} return 200 'Please log in'; }", "a web page"),
        ("location ~ numpy { return 200 'cut'; }", "has 3 bytes"),
        ("location ~ numpy { return 444; }", "Check your connection"),
        ("location ~ numpy { limit_rate 1; }", "has stalled"),
    ],
    ids=["type", "page", "truncated", "connection", "stalled"],
)
def test_a_wrong_response_is_named(page, directives, expected):
    with hosted(directives=directives) as host:
        page.goto(host.address)
        assert expected in page.get_by_role("alert").inner_text(timeout=60_000)


# -- the page shows the result of its code ---------------------------------------------------------------------------

SERVERS = "data.recordings[0].ring.length"


@BROWSERS
def test_the_player_is_the_last_that_the_code_has_made_or_the_page_says_that_it_is_not(page, host):
    live, original = first_page(page, host).started(), page.input_value("#code")
    assert live.stale_note == ""
    assert live.run(original.replace("nodes=5", "nodes=7") + "\nprint('done')") == "done\n"
    assert (live.player(SERVERS), live.stale_note) == (7, "")
    live.run("def show(count):\n    dl.player(dl.Raft(count), until=0.2)\nfor count in (2, 4): show(count)")
    assert (live.player(SERVERS), live.stale_note) == (4, "")
    live.run("1 + 1")
    assert "has made no player" in live.stale_note
    live.run("show(6); 1 / 0")
    assert live.player(SERVERS) == 4 and "has not run to its end" in live.stale_note
    page.fill("#code", code := original.replace("nodes=5", "nodes=3"))
    assert "Press Run" in live.stale_note and "changed" in live.status
    live.run(code)
    assert (live.player(SERVERS), live.stale_note) == (3, "")
    page.reload()
    live = LivePage(page)
    assert page.input_value("#code") == code and "Press Run" in live.stale_note


@BROWSERS
def test_playback_goes_on_to_a_fault_after_the_end_of_the_recording(page, host):
    live = first_page(page, host).started()
    live.run(page.input_value("#code").replace("dl.player", 'raft.at("3s").crash("leader")\ndl.player'))
    assert "scheduled for 3 s" in page.locator(".dlst-notice").inner_text()
    live.player("speed = 2")
    live.wait(f"{PLAYER}.ring.states.some((state) => !state.up)")
    assert page.locator(".dlst-notice").is_hidden()


def test_no_recording_of_the_site_loops_before_a_scheduled_fault():
    require_site()
    for path in [SITE / "index.html", *SITE.glob("_players/*.html")]:
        assert "The recording ends before" not in path.read_text(encoding="utf-8"), path.name


END_IS_IN_VIEW = """() => {
  const end = [...document.querySelector("#output .problem").getClientRects()].at(-1);
  return end.bottom <= Math.min(innerHeight, document.getElementById("output").getBoundingClientRect().bottom) + 1;
}"""


@BROWSERS
def test_an_error_and_a_stop_are_in_view_and_long_output_keeps_both_ends(page, host):
    page.set_viewport_size({"width": 1280, "height": 600})
    live = first_page(page, host).started()
    live.run("for line in range(40): print(line)\n1 / 0")
    assert page.evaluate(END_IS_IN_VIEW) and "has failed" in live.status
    live.run("count = 0\nwhile True:\n    print(f'{count}\\n', end='')\n    count += 1", wait=False)
    time.sleep(10)
    page.locator("#stop").click()
    printed, _, error = live.output().partition("Traceback")
    assert "KeyboardInterrupt" in error and page.evaluate(END_IS_IN_VIEW) and "was stopped" in live.status
    start, omitted, end = re.split(r"\[([\d,]+) lines omitted\]", printed)
    start, end = ([int(line) for line in part.split()] for part in (start, end))
    assert start == list(range(len(start))) and len(start) > 100
    assert end[0] == len(start) + int(omitted.replace(",", "")) and len(end) > 100
    assert int(live.run("count")) - end[-1] in (0, 1)
    assert "stopped" not in live.status
    text = live.run("print('<' + 'x' * 10**6 + '>')")
    assert re.fullmatch(r"<x+\n\[part of a line omitted\]\nx+>\n", text) and len(text) < 25_000


def test_stop_also_cancels_a_run_that_waits_for_the_player(page, host):
    live = first_page(page, host).started()
    live.run("import time\nraft = dl.Raft(3)\nraft.at(1.01).do(lambda _: time.sleep(600))\ndl.player(raft, until=1)")
    live.player("speed = 10")
    live.wait(f"{PLAYER}.waiting")
    live.run("while True: pass", wait=False)
    page.locator("#stop").click()
    assert "KeyboardInterrupt" in live.output()


DEPOSED = """
raft = dl.Raft(5, seed=2, check_quorum=False).run_for("1s")
raft.partition([raft.leader]).run_for("1s")
print(raft.leader, *(node for node in raft.nodes if raft.status(node)["role"] == "leader"))
dl.player(raft, until="2.1s")"""


@BROWSERS
def test_each_click_crashes_the_leader_of_the_highest_term(page, host):
    live, button = first_page(page, host).started(), page.get_by_role("button", name="Crash the leader")
    live.run(page.input_value("#code").replace("nodes=5", "nodes=7"))
    live.player("speed = 20")
    for crashes in (1, 2, 3):
        live.wait(f"{PLAYER}.waiting?.do === 'extend' && {PLAYER}.ring.states.some(({{ role }}) => role === 'leader')")
        button.click()
        live.wait(f"{PLAYER}.ring.states.filter(({{ up }}) => !up).length === {crashes}")
    live.player("pause()")
    leader, *leaders = live.run(DEPOSED).split()
    assert leaders[0] == leader != leaders[-1]
    button.click()
    live.wait(f"{PLAYER}.head.branch === 1")
    assert live.player("data.branches[1].name") == f"crash {leader}"


def test_the_lack_of_a_leader_is_told_only_until_the_election(page, host):
    page.emulate_media(reduced_motion="reduce")
    live = first_page(page, host).started()
    for _ in range(2):
        page.get_by_role("button", name="Crash the leader").click()
    assert "No node is the leader" in live.status
    live.player("key('End')")
    live.wait("!document.getElementById('status').textContent.includes('No node')")


def test_a_failed_download_is_named_and_a_failed_run_leaves_no_figure(page, host):
    live, plot = first_page(page, host).started(), "raft.run_for('1s').plot()"
    for package in ("kiwisolver", "matplotlib"):  # matplotlib imports the other
        (archive,) = SITE.glob(f"course/pyodide/{package}-[0-9]*")
        with host.withholding(archive.relative_to(SITE).as_posix()):
            text = live.run(plot)
        assert archive.name in text and "pip install" not in text
    assert live.run(plot) == "" and page.locator("#figures img").count() == 1
    assert "download" not in live.status
    assert "ZeroDivisionError" in live.run(f"{plot}\n1 / 0")
    assert live.run("print(1)") == "1\n" and page.locator("#figures img").count() == 0


def test_an_edit_that_was_undone_does_not_come_back(page, host):
    first_page(page, host)
    original = page.input_value("#code")
    page.locator("#code").press("x")
    page.locator("#code").press("Backspace")
    first_page(other := page.context.new_page(), host)
    assert other.input_value("#code") == original


@BROWSERS
def test_a_pasted_example_runs(page, host):
    live = first_page(page, host).started()
    example = ">>> for n in (1, 2):\n...     print(n)\n1\n2\n>>> dl.Raft(3)\n<Raft of 3 nodes>\n>>> n + 1\n3"
    assert live.run(f"print(0)\n{example}") == "0\n1\n2\n3\n"
    assert "\n# <Raft of 3 nodes>\nn + 1\n" in page.input_value("#code")
    assert live.run('text = """\n>>> 1\n"""\ntext') == "'\\n>>> 1\\n'\n"


# -- the manual ------------------------------------------------------------------------------------------------------


def manual_pages():
    """Return the paths of the pages that have the manual's menu."""
    paths = (path.relative_to(SITE) for path in sorted(SITE.rglob("*.html")))
    return [path for path in paths if path.parts[0] not in ("course", "index.html", "_players", "_static")]


def test_a_player_leaves_the_keys_to_the_page_until_it_is_clicked(page, host):
    page.goto(f"{host.address}docs/systems/raft.html")
    page.locator(".sidebar-search").focus()
    live = framed_player(page)
    page.keyboard.type("a b")
    assert page.input_value(".sidebar-search") == "a b"
    live.frame.locator(".dlst-stage canvas").click(position={"x": 5, "y": 5})
    live.wait(f"{PLAYER}.playing")
    page.keyboard.press("Space")
    assert not live.player("playing")
    first_page(page, host)
    assert page.evaluate("document.activeElement === document.body")


TEACHING_PAGES = {
    "EMAT": "systems/virtual-memory",
    "load balancing": "systems/load-balancing",
    "leader election": "systems/raft",
    "two-phase commit": "systems/atomic-commitment",
    "linearizability": "guide/consistency-checking",
    "hinted handoff": "systems/dynamo",
    "consistent hashing": "systems/hashing",
    "page replacement": "systems/virtual-memory",
    "commit wait": "systems/spanner",
    "model checking": "guide/model-checking",
    "false sharing": "systems/shared-memory",
    "Raft": "systems/raft",
}


def search(page, host, query):
    """Return the links of the results."""
    page.goto(f"{host.address}search.html?q={quote(query)}")
    page.get_by_text("Search finished").wait_for()
    return page.locator("ul.search > li > a")


def test_the_search_puts_the_teaching_page_first(page, host):
    for query, teacher in TEACHING_PAGES.items():
        assert search(page, host, query).first.get_attribute("href") == f"docs/{teacher}.html", query
    titles = search(page, host, "Dynamo").all_inner_texts()
    assert titles.count("Dynamo") == titles.count("Dynamo (reference)") == 1
    assert "Dynamo" in page.locator("ul.search > li:first-child .context").inner_text()
    assert search(page, host, "run_for").first.inner_text().endswith(".run_for")


def test_every_page_leads_back_to_the_live_cluster(page, host):
    paths = manual_pages()
    assert len(paths) > 100
    for path in [*paths, *(path.relative_to(SITE) for path in SITE.glob("_players/*.html"))]:
        link = f'href="{"../" * (len(path.parts) - 1)}index.html">Live cluster</a>'
        assert link in (SITE / path).read_text(encoding="utf-8"), path
    page.goto(f"{host.address}docs/guide/saving.html")
    page.get_by_role("link", name="Live cluster", exact=True).click()
    assert moves(LivePage(page))


def test_players_follow_the_dark_switch(page, host):
    page.goto(f"{host.address}docs/systems/raft.html")
    live = framed_player(page)
    assert not live.player("ring.dark")
    page.locator(".theme-toggle:visible").click()
    live.wait(f"{PLAYER}.ring.dark")
    assert first_page(page, host).player("ring.dark")


@pytest.mark.parametrize("name", ["README", "docs/systems/raft", "docs/reference/clusters", "notebooks/00_tour"])
def test_no_page_scrolls_sideways(page, host, name):
    page.goto(f"{host.address}{name}.html")
    for width in (390, 780, 820, 1024, 1100, 1280, 1320, 1366, 1440, 1560, 1920):
        page.set_viewport_size({"width": width, "height": 768})
        assert page.evaluate("document.documentElement.scrollWidth") <= width


def test_on_a_phone_the_drawer_closes_when_a_section_is_chosen(page, host):
    page.set_viewport_size({"width": 390, "height": 664})
    page.goto(f"{host.address}docs/guide/saving.html")
    page.locator(".toc-header-icon").click()
    page.locator(".toc-tree a").last.click()
    assert "#" in page.url and not page.locator("#__toc").is_checked()
