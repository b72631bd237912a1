// Puts the pages that teach a topic before the other results of Sphinx's search. `docs/tools/topics.py` weighs their words.

/** The number of pages that come before the names of the reference; their matching sections follow them. */
const LEADING_PAGES = 3;
/** Words for the titles of pages in these folders, which may equal the title of a guide. */
const KINDS = { "docs/reference/": "reference", "notebooks/": "notebook" };

/** Returns the pages that have all words of a query, with the one that says the most about them first. */
function teachingPages(query) {
  if (/\w[._]\w/.test(query)) return []; // a name in Python
  const words = [...Search._parseQuery(query)[1]];
  const weightOf = (weights) => words.reduce((product, word) => product * (weights.get(word) ?? 0), 1);
  return Object.entries(JSON.parse(document.getElementById("topics").textContent))
    .map(([page, weights]) => ({ page, weight: weightOf(new Map(Object.entries(weights))) }))
    .filter(({ weight }) => weight > 0)
    .sort((a, b) => b.weight - a.weight)
    .map(({ page }) => page);
}

const pages = teachingPages(new URLSearchParams(location.search).get("q") ?? "");

Scorer.score = (result) => {
  const [page, title, anchor, description, score] = result,
    rank = pages.indexOf(page),
    folder = Object.keys(KINDS).find((start) => page.startsWith(start));
  if (folder && !description) result[1] = `${title} (${KINDS[folder]})`;
  if (rank < 0) return score;
  if (rank >= LEADING_PAGES) return score + 1 / rank; // this only orders equal scores
  return (anchor ? 1000 : 2000) - rank;
};

// Excerpts need fetch(), which a page that is opened as a file cannot use.
DOCUMENTATION_OPTIONS.SHOW_SEARCH_SUMMARY = location.protocol !== "file:";
