"""Each command of kvctl and each gRPC method is drawn by a step, or listed in not_drawn.txt."""
import pathlib
import unittest

import interface
import rpc
import steps  # noqa: F401 (registers the kinds of steps)
from registry import KINDS
from stores import BIN


def commands():
    """Those without subcommands."""
    found = {text.removeprefix("command kvctl ")
             for text in interface.command_line(BIN / "kvctl", aliases=False)
             if text.startswith("command ")}
    return {one for one in found if not any(other.startswith(f"{one} ") for other in found)}


def not_drawn():
    lines = pathlib.Path(__file__).with_name("not_drawn.txt").read_text().splitlines()
    return {text for text in lines if text and not text.startswith("#")}


class Coverage(unittest.TestCase):
    def test_each_operation_is_either_drawn_or_listed(self):
        existing = commands() | set(rpc.METHODS)
        drawn = {use for kind in KINDS.values() for use in kind.uses}
        self.assertEqual(existing - drawn - not_drawn(), set(), "add a step, or list these")
        self.assertEqual((drawn | not_drawn()) - existing, set(), "these do not exist")
        self.assertEqual(drawn & not_drawn(), set(), "these are drawn")
