#!/usr/bin/env python3
"""Selects the files that tests/lint.sh checks. Run it in the root of the repository.

  lint_files.py new PATTERN ...    the files that match these patterns of git's, and are not in
                                   tests/tools/old_files.txt, the list of files that predate lint
  lint_files.py update             follows moved and deleted files in that list
  lint_files.py untidied COMMIT    the C++ files that have not passed clang-tidy, either in COMMIT
                                   (if the clone has it) or on this machine; changed files first
  lint_files.py tidied FILE ...    records that these files have passed on this machine
"""
import hashlib
import io
import os
import pathlib
import re
import subprocess
import sys
import tarfile
from collections.abc import Callable

OLD_FILES = pathlib.Path("tests/tools/old_files.txt")
MARKS = pathlib.Path(os.environ.get("XDG_CACHE_HOME") or pathlib.Path.home() / ".cache", "kvd-lint")


def git(*arguments: str) -> list[str]:
    return subprocess.check_output(["git", *arguments], text=True).splitlines()


def has_commit(commit: str) -> bool:
    return subprocess.call(["git", "cat-file", "-e", commit + "^{commit}"],
                           stderr=subprocess.DEVNULL) == 0


def new_files(*patterns: str) -> list[str]:
    old = set(OLD_FILES.read_text().splitlines())
    if missing := sorted(file for file in old if not os.path.exists(file)):
        sys.exit(f"{OLD_FILES} lists {len(missing)} missing files, such as {missing[0]}; "
                 "run tests/tools/lint_files.py update")
    return [file for file in git("ls-files", "--", *patterns)
            if file not in old and os.path.exists(file)]


def update() -> None:
    """Renames are followed one commit at a time, so a file stays old however much it changes."""
    old = set(OLD_FILES.read_text().splitlines())
    since, = git("log", "-1", "--format=%H", "--", str(OLD_FILES))
    renames = ("--find-renames", "-l0", "--diff-filter=R", "--name-status")
    history = git("log", "--reverse", "--topo-order", "--format=", *renames, f"{since}..HEAD")
    for line in filter(None, history + git("diff", *renames, "HEAD")):
        _, before, after = line.split("\t")
        if before in old:
            old.add(after)
    OLD_FILES.write_text("".join(f"{file}\n" for file in sorted(old) if os.path.exists(file)))


def read_file(file: str) -> bytes:
    return pathlib.Path(file).read_bytes() if os.path.exists(file) else b""


def fingerprint(file: str, read: Callable[[str], bytes] = read_file) -> str:
    """The hash of a file, its header and the rules. Paths and own includes do not count."""
    parts = (file, re.sub(r"\.cc$", ".h", file), ".clang-tidy")
    text = b"\0".join(re.sub(rb'(?m)^#include ".*\n+', b"", read(part)) for part in parts)
    return hashlib.sha256(text).hexdigest()


def fingerprints_of(commit: str) -> set[str]:
    """New rules apply to a file when it changes, so they count as those of the commit."""
    archive = subprocess.check_output(["git", "archive", commit, "*.cc", "*.h"])
    with tarfile.open(fileobj=io.BytesIO(archive)) as tar:
        files = {member.name: content.read() for member in tar
                 if (content := tar.extractfile(member))}
    files[".clang-tidy"] = read_file(".clang-tidy")
    return {fingerprint(file, lambda part: files.get(part, b"")) for file in files}


def untidied(commit: str) -> list[str]:
    """A header is checked with the source file of the same name, or else by itself."""
    # Copies of released sources stay as they are.
    new = new_files("*.cc", "*.h", ":(exclude,glob)tests/released/*/**")
    with_source = {file[:-3] + ".h" for file in new if file.endswith(".cc")}
    passed = fingerprints_of(commit) if has_commit(commit) else set()
    pending = [file for file in new if file not in with_source
               if (mark := fingerprint(file)) not in passed and not (MARKS / mark).exists()]
    changed = {os.path.splitext(file)[0] for file in
               git("diff", "--name-only", "HEAD^" if has_commit("HEAD^") else "HEAD", "--")}
    return sorted(pending, key=lambda file: os.path.splitext(file)[0] not in changed)


def main() -> None:
    match sys.argv[1:]:
        case ["new", *patterns]:
            sys.stdout.writelines(f"{file}\n" for file in new_files(*patterns))
        case ["update"]:
            update()
        case ["untidied", commit]:
            sys.stdout.writelines(f"{file}\n" for file in untidied(commit))
        case ["tidied", *files]:
            MARKS.mkdir(parents=True, exist_ok=True)
            for file in files:
                (MARKS / fingerprint(file)).touch()
        case _:
            sys.exit(__doc__)


if __name__ == "__main__":
    main()
