// Puts the pages that teach a topic before the other results of Sphinx's search. `docs/tools/topics.py` gives their texts.

/** The number of pages that come before the names of the reference; their matching sections follow them. */
const LEADING_PAGES = 3;
/** Words for the titles of pages in these folders, which may equal the title of a guide. */
const KINDS = { "docs/reference/": "reference", "notebooks/": "notebook" };
/** The weight of a term that is in these parts of a page. Each use in its text adds 1. */
const WEIGHTS = { title: 100, contents: 50, headings: 15 };

const stemmer = new Stemmer(),
  stems = new Map();

/** Returns the stems of the words of a text, without those that Sphinx's search ignores. */
function stemsOf(text) {
  const words = splitQuery(text.toLowerCase()).filter((word) => !stopwords.has(word));
  return words.map((word) => stems.get(word) ?? stems.set(word, stemmer.stemWord(word)).get(word));
}

/** Returns how much a page says about some stems: about each of them, and about the phrase that they form. */
function weightOf(page, wanted) {
  const parts = Object.entries(page).map(([name, text]) => [name, stemsOf(text)]);
  const weigh = (phrase) =>
    parts.reduce((sum, [name, own]) => {
      const uses = own.filter((_, at) => phrase.every((stem, i) => own[at + i] === stem)).length;
      return sum + (name in WEIGHTS ? WEIGHTS[name] * Math.sign(uses) : uses);
    }, 0);
  const product = wanted.reduce((all, stem) => all * weigh([stem]), 1);
  // The phrase counts more than its words: "virtual nodes" is no topic of a page on virtual time with many nodes.
  return product ** (1 / wanted.length) * (1 + weigh(wanted)) ** 2;
}

/** Returns the pages that have all words of a query, with the one that says the most about them first. */
function teachingPages(query) {
  const wanted = stemsOf(query);
  if (!wanted.length || /\w[._]\w/.test(query)) return []; // the reference is the place for a name in Python
  return Object.entries(JSON.parse(document.getElementById("topics").textContent))
    .map(([name, page]) => ({ name, weight: weightOf(page, wanted) }))
    .filter(({ weight }) => weight > 0)
    .sort((a, b) => b.weight - a.weight)
    .map(({ name }) => name);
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
