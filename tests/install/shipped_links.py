"""Fails if a relative link of an installed page leads to no file in the same installation.

    shipped_links.py FOLDER...
"""
import pathlib
import sys
import urllib.parse

from markdown_page import Page, find_pages


def broken_links(root):
    for path in find_pages(root):
        for link in Page(path.read_text()).relative_links():
            target = (path.parent / urllib.parse.unquote(link.target).partition("#")[0]).resolve()
            if not target.is_relative_to(root) or not target.exists():
                yield f"{path}:{link.line}: {link.target} is not in deploy/documentation.txt"


if __name__ == "__main__":
    roots = [pathlib.Path(folder).resolve() for folder in sys.argv[1:]]
    sys.exit("\n".join(problem for root in roots for problem in broken_links(root)) or None)
