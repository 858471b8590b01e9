"""The code that all benchmarks share. Importing it makes the helpers of the tests importable."""
import os
import pathlib
import sys

SOURCE = pathlib.Path(__file__).resolve().parents[3]
BIN = pathlib.Path(os.environ.setdefault("KVD_BIN", str(SOURCE / ".build/tests/bin")))
TOOLS = BIN.parent / "tests/bench"

sys.path += [str(SOURCE / "tests" / name)
             for name in ("operations", "released", "etcd", "sql", "backup", "standby",
                          "sharing")]
sys.path.append(str(SOURCE / "client/python"))
