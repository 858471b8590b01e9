#!/usr/bin/env python3
"""Lists the files that did not exist in a commit, under this or an earlier name.

  new_files.py COMMIT PATTERN ...    the patterns are those of git ls-files

Renames are followed one commit at a time, so a moved file stays old however much it changes.
"""
import subprocess
import sys


def git(*arguments: str) -> list[str]:
    return subprocess.check_output(["git", *arguments], text=True).splitlines()


def main() -> None:
    commit, patterns = sys.argv[1], sys.argv[2:]
    old = set(git("ls-tree", "-r", "--name-only", commit))
    renames = ("--find-renames", "-l0", "--diff-filter=R", "--name-status")
    history = git("log", "--reverse", "--format=", *renames, f"{commit}..HEAD")
    for line in filter(None, history + git("diff", *renames, "HEAD")):
        _, before, after = line.split("\t")
        if before in old:
            old.add(after)
    for path in git("ls-files", "--", *patterns):
        if path not in old:
            print(path)


if __name__ == "__main__":
    main()
