"""The pages of stories and failed verdicts: their pictures, their bounds, and that users' text stays text."""

import random
import re
import xml.etree.ElementTree as ET
from html import unescape
from itertools import combinations

import pytest

import distlab as dl
from distlab.checkers.story import Story, StoryStep
from distlab.widgets._pages import cycle
from distlab.widgets._pages.lamport import lamport_rows
from support.pictures import Page, launched

MARKUP = """<zz a="1">'&amp;</svg></style>\x1b\ud800"""
STALE = "a: W(x,1) W(x,2) | b: R(x,1)@[5,6]"

ELECTION = (
    StoryStep(1, 0.1, "n0", "timer", "election", "election", changes=(("term", "0", "1"),)),
    StoryStep(2, 0.2, "n1", "message", "ask", "('ask', 1)", "n0", 1),
    StoryStep(3, 0.3, "n2", "message", "ask", "('ask', 1)", "n0", 1),
    StoryStep(4, 9.0, "n0", "message", "vote", "('vote', 1)", "n2", 3, replies=("elected",)),
)


def random_story(nodes, count):
    rng, names, steps = random.Random(count), tuple(f"node-{index}" for index in range(nodes)), []
    for number in range(1, count + 1):
        kind = rng.choice(["message"] * 6 + ["timer", "request", "notice", "start", "fault"]) if steps else "timer"
        node = "" if kind == "fault" and rng.random() < 0.5 else rng.choice(names)
        source = rng.choice(steps[-5:]) if kind == "message" else None
        origin = (source.node, source.number) if source else (None, None)
        changes = (("log", "[]", "W" * rng.randrange(90)),) * rng.randrange(3)
        steps.append(
            StoryStep(number, number, node, kind, rng.choice("abc"), "W" * rng.randrange(200), *origin, changes)
        )
    return Story("title", names, tuple(steps), culprit=count - 1)


def picture(html):
    return ET.fromstring(re.search("<svg.*?</svg>", html, re.DOTALL)[0])


def texts(element):
    return [text.text for text in element.iter("text")]


def words(html):
    return " ".join(unescape(re.sub("<style>.*?</style>|<[^>]*>", " ", html, flags=re.DOTALL)).split())


def test_an_arrow_leads_from_the_sending_step_to_the_receiving_one(tmp_path):
    page = Story("two leaders", ("n0", "n1", "n2"), ELECTION, culprit=4).to_html(tmp_path / "s.html").read_text("utf-8")
    svg = picture(page)
    numbers = {text.text: (float(text.get("x")), float(text.get("y"))) for text in svg.iter("text")}
    ends, colours = [], []
    for group in svg.findall("g[path]"):
        points = [complex(*map(float, point.split(","))) for point in group.find("path").get("d")[1:].split()]
        ends.append([min("1234", key=lambda n: abs(complex(*numbers[n]) - end)) for end in (points[0], points[-1])])
        colours.append(group.get("style"))
    assert ends == [["1", "2"], ["1", "3"], ["3", "4"]]
    assert colours[0] == colours[1] != colours[2]
    assert numbers["1"][1] < numbers["2"][1] == numbers["3"][1] < numbers["4"][1]
    assert [texts(link) for link in svg.iter("a") if "▲ violation" in texts(link)] == [
        ["4", "('vote', 1)", "replies elected", "▲ violation"]
    ]
    assert "1 0.1000 n0 times out: election term: 0 → 1" in words(page)
    assert "<script" not in page and "default-src 'none'" in page


def test_requests_follow_replies_and_a_fault_of_the_network_has_its_own_row():
    later = [
        StoryStep(5, 9.1, "n1", "request", "get", "get"),
        StoryStep(6, 9.2, "", "fault", "heal", "heal"),
        StoryStep(7, 9.3, "n3", "start", "start", ""),
    ]
    assert list(lamport_rows([*ELECTION, *later]).values()) == [0, 1, 1, 2, 3, 4, 5]


def test_the_verdict_follows_the_steps_and_notebooks_show_the_same():
    verdict = dl.History.parse(STALE).check()
    order = "initially 0 1 a#0 write(x, 1) 1 2 a#1 write(x, 2) 2 returned before b began ✗ b read(x) -> 1"
    story = Story("stale", ("n0",), ELECTION, verdict=verdict)
    for html in (dl.widgets.story_page(story), story._repr_html_(), verdict._repr_html_()):
        assert verdict.reason in words(html) and order in words(html) and "There the value is 2." in words(html)


def test_a_story_without_steps_gives_its_remark():
    html = Story("no recovery", (), (), remark="The run cannot be repeated.")._repr_html_()
    assert words(html) == "no recovery The run cannot be repeated."


def test_the_styles_of_a_fragment_apply_to_nothing_else():
    html = Story("title", (), ELECTION)._repr_html_()
    selectors = re.findall(r"([^{}]+)\{", re.search("<style>(.*)</style>", html, re.DOTALL)[1])
    assert all(part.startswith(".distlab-report") for selector in selectors for part in selector.split(","))
    assert " id=" not in html


@pytest.mark.parametrize(
    ("model", "text", "labels"),
    [
        ("serializable", "[R(x,0) R(y,0) W(x,1)] | [R(x,0) R(y,0) W(y,1)]", ["rw on x", "rw on y"]),
        ("serializable", "[R(x,0) R(y,0) W(x,1) W(y,1)] | [R(x,0) R(y,1)]", ["rw on x", "wr on y"]),
        ("strict-serializable", "[W(x,1)]@[0,1] | [R(x,0)]@[2,3]", ["real-time", "rw on x"]),
        ("strong-session-serializable", "[W(x,1)] [R(x,0)]", ["rw on x", "session"]),
        (
            "read-uncommitted",
            "[append(x,1) append(y,1)] | [append(x,2) append(y,2)] | [R(x,[1 2]) R(y,[2 1])]",
            ["ww on x", "ww on y"],
        ),
    ],
)
def test_a_cycle_is_a_graph_whose_edges_name_their_keys(model, text, labels):
    verdict = dl.History.parse(text).check(model)
    svg = picture(verdict._repr_html_())
    edges = svg.findall("g[path]")
    assert sorted(texts(edge)[0] for edge in edges) == labels
    assert all(f" {texts(edge)[0][-1]}" in edge.find("title").text for edge in edges if " on " in texts(edge)[0])
    for box, (row, *_) in zip(svg.findall("g[rect]"), verdict.edges, strict=True):
        assert f"txn[{' '.join(texts(box)[1:])}]" == verdict.history.describe(row)


def test_a_long_cycle_is_cut():
    verdict = dl.History.parse(" | ".join(f"[R(k{n},0) W(k{(n + 1) % 90},1)]" for n in range(90))).check("serializable")
    svg = picture(verdict._repr_html_())
    assert len(svg.findall("g[rect]")) == len(svg.findall("g[path]")) == cycle.MAX_BOXES
    assert "79 more" in texts(svg)


def test_a_huge_story_is_cut_before_the_culprit():
    page = dl.widgets.story_page(random_story(5, 5_000))
    assert "Only steps 4,700 to 4,999 of 5,000" in page and "▲ violation" in page and len(page) < 1_000_000
    text = "x" * 1_000_000
    step = StoryStep(1, 0, text, "message", text, text, text, None, ((text, text, text),) * 500, (text,) * 500)
    assert len(dl.widgets.story_page(Story(text, (text,), (step,), 1, remark=text))) < 50_000


def test_text_of_users_stays_text():
    name = MARKUP[:-1]  # histories refuse surrogates
    stale = [(name, "write", name, name), (name, "read", name, None, f"{name}!")]
    skew = [
        (f"{name}{a}", "txn", None, [("r", f"{name}{a}", None), ("w", f"{name}{b}", name)]) for a, b in ("xy", "yx")
    ]
    steps = [
        StoryStep(number, 0, MARKUP, kind, MARKUP, MARKUP, MARKUP, None, ((MARKUP,) * 3,), (MARKUP,))
        for number, kind in enumerate(["message", "timer", "request", "notice", "start", "fault"], 1)
    ]
    for verdict in (dl.History.from_ops(stale).check(), dl.History.from_ops(skew).check("serializable")):
        story = Story(MARKUP, (MARKUP,), tuple(steps), 1, verdict=verdict, remark=MARKUP)
        for html in (dl.widgets.story_page(story), story._repr_html_(), verdict._repr_html_()):
            assert "&lt;zz" in html and "<zz" not in html and b"\x1b" not in html.encode()
            assert "no order allows" in html or "rw on" in html


@pytest.mark.slow
def test_no_labels_overlap_in_a_browser(tmp_path):
    boxes = "texts => texts.map(text => text.getBBox()).map(box => [box.x, box.y, box.width, box.height])"
    with launched() as browser:
        for nodes, count in ((3, 8), (6, 60), (9, 200)):
            opened = Page(browser.new_page())
            opened.page.goto(random_story(nodes, count).to_html(tmp_path / "story.html").as_uri())
            found = opened.page.eval_on_selector_all("svg text", boxes)
            for (x, y, width, height), (x2, y2, width2, height2) in combinations(found, 2):
                assert min(x + width, x2 + width2) <= max(x, x2) or min(y + height, y2 + height2) <= max(y, y2) + 1.5
            assert len(found) > 2 * count and opened.errors == [] and len(opened.requests) == 1
