"""The tools of docs_test detect broken pages."""
import unittest

from markdown_page import Link, Page
from page_examples import failures, matches, steps_of

EXAMPLES = """\
```sh
name=greeting
kvctl put $name hello
sleep 600 &
```
```console
$ kvctl get \\
    $name
hello
$ (exit 3)
$ echo $?
3
$ cat <<EOF
one
EOF
one
$ echo actual >&2
expected
$ false
```
```shell
exit 1
```
```sh
false | cat
echo not reached
```
"""


class Checker(unittest.TestCase):
    def test_links_and_anchors(self):
        page = Page("# `kvd demo`, again\n[a\nb](a.md#x) `[c](c.md)` [d](https://example.org)\n"
                    "```text\n# no\n[e](e.md)\n```\n## Use\n## Use\n[f]: f.md\n")
        self.assertEqual(page.relative_links(), [Link(3, "a.md#x"), Link(10, "f.md")])
        self.assertEqual(page.anchors(), {"kvd-demo-again", "use", "use-1"})

    def test_wildcards(self):
        self.assertTrue(matches("a ... c", "a 1\n2 c  \n"))
        self.assertTrue(matches("a\n...\nb", "a\nb\n"))
        self.assertFalse(matches("a", "a\nb\n"))
        self.assertFalse(matches("a.c", "abc\n"))
        self.assertFalse(matches("", "a\n"))

    def test_failures_name_their_lines(self):
        differs, stopped = failures("page", steps_of(Page(EXAMPLES)))
        self.assertRegex(differs, r"(?s)^page:17: .*--- actual\nactual\n$")
        self.assertRegex(stopped, r"(?s)^page:25: .*exit code 1.*--- output\nfailed: cat\n$")


if __name__ == "__main__":
    unittest.main()
