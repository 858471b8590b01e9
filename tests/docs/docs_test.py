"""The manual's links resolve, its READMEs are short, and its examples run.

Each page with examples is one test case: `-k guides_keys` selects docs/guides/keys.md.
"""
import re
import unittest
import urllib.parse

from markdown_page import Page, find_pages
from page_examples import failures, steps_of
from stores import SOURCE

README = SOURCE / "README.md"
DOCS = SOURCE / "docs"
PAGES = {path: Page(path.read_text()) for path in find_pages(SOURCE)}
README_LINES_MAX = 90
MODULE_README_LINES_MAX = 60


def name_of(path):
    return str(path.relative_to(SOURCE))


def resolve(path, link):
    """The file and the anchor that a link of the page `path` refers to."""
    file, _, anchor = urllib.parse.unquote(link.target).partition("#")
    return (path.parent / file).resolve() if file else path, anchor


class DocsCase(unittest.TestCase):
    def assert_none(self, problems):
        if problems:
            self.fail("\n" + "\n".join(problems))


class Structure(DocsCase):
    def test_links_resolve(self):
        problems = []
        for path, page in PAGES.items():
            for link in page.relative_links():
                target, anchor = resolve(path, link)
                place = f"{name_of(path)}:{link.line}: {link.target}"
                if not target.is_relative_to(SOURCE) or not target.exists():
                    problems.append(f"{place}: no such file in the project")
                elif anchor and target in PAGES and anchor not in PAGES[target].anchors():
                    problems.append(f"{place}: no such heading")
        self.assert_none(problems)

    def test_every_page_is_reachable(self):
        reached, pending = set(), [README]
        while pending:
            path = pending.pop()
            path = path / "README.md" if path.is_dir() else path
            if path in PAGES and path not in reached:
                reached.add(path)
                pending += [resolve(path, link)[0] for link in PAGES[path].relative_links()]
        self.assert_none([f"{name_of(path)}: no chain of links leads here from README.md"
                          for path in PAGES if path.is_relative_to(DOCS) and path not in reached])

    def test_readmes_are_short(self):
        problems = []
        for path in PAGES:
            limit = README_LINES_MAX if path == README else MODULE_README_LINES_MAX
            lines = len(path.read_text().splitlines())
            if path.name == "README.md" and not path.is_relative_to(DOCS) and lines > limit:
                problems.append(f"{name_of(path)}: {lines} lines, at most {limit} are allowed")
        self.assert_none(problems)

    def test_fences_are_closed(self):
        self.assert_none([f"{name_of(path)}:{page.blocks[-1].line - 1}: the block is not closed"
                          for path, page in PAGES.items() if page.has_open_fence])


class Examples(DocsCase):
    """Its test cases are added by add_example_case."""


def add_example_case(path):
    def test(self):
        if steps := steps_of(PAGES[path]):
            self.assert_none(failures(name_of(path), steps))
    setattr(Examples, "test_" + re.sub(r"\W", "_", name_of(path).removesuffix(".md")), test)


for page_path in PAGES:
    if page_path in (README, DOCS / "getting-started.md") or page_path.parent == DOCS / "guides":
        add_example_case(page_path)

if __name__ == "__main__":
    unittest.main()
