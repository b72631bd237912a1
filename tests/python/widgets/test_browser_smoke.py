"""The only browser test that runs by default: a player saved as HTML draws in headless Chromium."""

from support.pictures import launched
from support.players import branched_player, opening


def test_a_page_from_a_file_draws_and_makes_no_requests(tmp_path):
    with launched() as browser, opening(browser, tmp_path) as opened:
        driven = opened(branched_player())
        driven.seek(0.21)
        assert driven.ink() > 5_000
        assert driven.errors == []
        assert [it.startswith("file://") for it in driven.requests] == [True]
        assert driven.page.locator(".dlst-title").inner_text() == "Raft"
        label = driven.page.locator(".dlst-stage canvas").get_attribute("aria-label")
        assert label.startswith("7 nodes at 0.210000 s")
        assert driven.page.locator(".dlpl-verbs button").count() == 0
        assert "running kernel" in driven.page.locator(".dlpl-hint").inner_text()
