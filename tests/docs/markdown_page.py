"""Finds the project's Markdown pages, and parses their links, anchors and fenced blocks."""
import collections
import os
import pathlib
import re

# `line` is the number of the block's first line after the fence.
Block = collections.namedtuple("Block", "line language lines")
Link = collections.namedtuple("Link", "line target")

FENCE = re.compile(r"( *)(`{3,}|~{3,}) *([^`\s]*)[^`]*")
CODE_SPAN = re.compile(r"(`+)(?:(?!\n\n).)+?\1", re.DOTALL)
LINK = re.compile(r"\]\(<?([^)\s>]+)|^ {0,3}\[[^]^]+\]: +<?([^\s>]+)", re.MULTILINE)


def find_pages(root):
    """Sorted paths of all pages, except those in hidden folders and build folders."""
    found = []
    for folder, children, files in os.walk(root):
        if "CMakeCache.txt" in files and pathlib.Path(folder) != root:
            children.clear()
            continue
        children[:] = [child for child in children if not child.startswith(".")]
        found += [pathlib.Path(folder, file) for file in files if file.endswith(".md")]
    return sorted(found)


def slug(heading):
    """The anchor that GitHub gives a heading."""
    text = re.sub(r"\[([^]]*)\]\([^)]*\)", r"\1", heading)
    return re.sub(r"[^\w\- ]", "", text.strip().lower()).replace(" ", "-")


class Page:
    """`prose` is the text with each line of a fenced block left empty."""

    def __init__(self, text):
        self.blocks = []
        prose = []
        opening = None
        for number, line in enumerate(text.splitlines(), 1):
            fence = FENCE.fullmatch(line)
            prose.append("" if fence or opening else line)
            if not opening:
                opening = fence
                if fence:
                    self.blocks.append(Block(number + 1, fence[3], []))
            elif fence and fence[2].startswith(opening[2]) and not fence[3]:
                opening = None
            else:
                self.blocks[-1].lines.append(line.removeprefix(opening[1]))
        self.has_open_fence = opening is not None
        self.prose = "\n".join(prose)

    def relative_links(self):
        text = CODE_SPAN.sub(lambda span: "\n" * span[0].count("\n"), self.prose)
        links = (Link(text.count("\n", 0, match.end()) + 1, match[1] or match[2])
                 for match in LINK.finditer(text))
        return [link for link in links if not re.match(r"[a-z][a-z0-9+.-]*:", link.target)]

    def anchors(self):
        found = set(re.findall(r'<a (?:id|name)="([^"]+)"', self.prose))
        seen = collections.Counter()
        for name in map(slug, re.findall(r"^#{1,6} +(.*)", self.prose, re.MULTILINE)):
            found.add(f"{name}-{seen[name]}" if seen[name] else name)
            seen[name] += 1
        return found
