"""Helpers for browser tests of the player view: a standalone page, and a page whose kernel is this process."""

import contextlib

import distlab as dl
from distlab.widgets._picture import source
from support.pictures import READY, Page


def raft(seed=7):
    network = dl.Network(latency=dl.Uniform("1ms", "8ms"), loss=0.03, duplicate=0.03)
    cluster = dl.Raft(5, seed=seed, network=network, disk=dl.Disk(sync="1ms"))
    cluster.workload(clients=2, rate=12, until="4s")
    return cluster


def branched_player():
    branches = {
        "no leader": ("0.6s", lambda it: it.crash(it.leader)),
        "split": ("0.9s", lambda it: it.partition(it.nodes[:2], it.nodes[2:])),
        "a pause": ("0.4s", lambda it: it.pause("n1")),
    }
    return dl.player(raft(), until="1.5s", title="Raft", branches=branches)


class Driven(Page):
    """A browser page with a player."""

    names = "p = it.player, r = p.ring, h = p.head"

    def seek(self, time):
        self.ask("(p.pause(), h.seek(v[0]), p.invalidate(), 0)", time)
        self.settle()

    @property
    def place(self):
        """The playhead, as ``[branch, position, time]``."""
        return self.ask("[h.branch, h.position, h.time]")

    def press(self, *keys):
        for key in keys:
            self.page.keyboard.press(key)
        self.settle()

    def node_at(self, name):
        """Return the page coordinates of a node."""
        x, y = self.ask("(({ x, y }) => [x, y])(r.nodes[r.recording.names.indexOf(v[0])])", name)
        box = self.page.locator(".dlst-stage canvas").bounding_box()
        return box["x"] + x, box["y"] + y

    def pixel(self, name, dx=0, dy=0):
        """Return the colour at a node's centre, offset by ``dx`` and ``dy`` times its radius."""
        return tuple(
            self.ask(
                """(() => {
                  const { x, y, r: size } = r.nodes[r.recording.names.indexOf(v[0])];
                  const at = [x + v[1] * size, y + v[2] * size].map((it) => Math.round(it * r.ratio));
                  return [...r.g.getImageData(at[0], at[1], 1, 1).data];
                })()""",
                name,
                dx,
                dy,
            )[:3]
        )

    def ink(self):
        """Return the number of pixels of the ring's canvas that differ from the background."""
        return self.ask(
            """(() => {
              const { width, height } = r.canvas, copy = new OffscreenCanvas(width, height);
              const read = copy.getContext("2d", { willReadFrequently: true });
              read.drawImage(r.canvas, 0, 0);
              const image = read.getImageData(0, 0, width, height).data;
              let found = 0;
              for (let i = 4; i < image.length; i += 4)
                if (image[i] !== image[0] || image[i + 1] !== image[1] || image[i + 2] !== image[2]) found++;
              return found;
            })()"""
        )

    @property
    def told(self):
        return self.page.locator(".dlpl-told").inner_text()


@contextlib.contextmanager
def opening(browser, folder):
    """Yield a function that saves a player in ``folder`` and opens it as a page. All pages are closed on exit."""
    contexts = []

    def opened(show, **options):
        path = folder / "player.html"
        show.to_html(path)
        context = browser.new_context(**({"viewport": {"width": 1180, "height": 700}} | options))
        contexts.append(context)
        driven = Driven(context.new_page())
        driven.page.goto(path.as_uri())
        driven.page.wait_for_selector(READY, state="attached")  # The page's CSP forbids waiting with a script.
        driven.settle()
        return driven

    yield opened
    for context in contexts:
        context.close()


MODEL = """async ([payload]) => {
  const values = { payload, height: 640, live: true, asked: {}, answer: {} }, heard = {};
  globalThis.model = {
    get: (name) => values[name], set: (name, value) => { values[name] = value; }, save_changes() { this.asks = values.asked; },
    on: (name, act) => { heard[name] = act; }, off: (name) => { delete heard[name]; },
    change: async (name, value) => { values[name] = value; await heard[`change:${name}`]?.(); }, heard,
  };
  globalThis.close_it = await render({ model, el: document.getElementById("picture") });
}"""


class Live(Driven):
    """A page whose model is connected to a widget in this process."""

    def __init__(self, page, show):
        super().__init__(page)
        self.show = show
        page.set_content('<div id="picture"></div>')
        page.add_script_tag(content=source("player.js") + "\nglobalThis.render = render;", type="module")
        page.wait_for_function("typeof globalThis.render === 'function'")
        page.evaluate(MODEL, [show.widget().payload])
        self.settle()

    def relay(self):
        """Forward the page's request to the widget, and the widget's response back to the page. Return the request."""
        asked, widget = self.page.evaluate("model.asks"), self.show.widget()
        widget.asked = asked
        self.page.evaluate("([it]) => model.change('payload', it)", [widget.payload])
        self.page.evaluate("([it]) => model.change('answer', it)", [widget.answer])
        self.settle()
        return asked
