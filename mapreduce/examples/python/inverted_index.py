"""Lists the keys that contain each word, as a JSON array.

    kvctl job run --python inverted_index.py --input prefix:text/ -p min-length=4
"""
import re
from collections.abc import Iterable, Iterator

from kvd.job import count, params

MIN_LENGTH = int(params.get("min-length", 1))


def map(key: str, text: str) -> Iterator[tuple[str, str]]:
    count("documents")
    for word in set(re.findall(r"\w+", text.lower())):
        if len(word) >= MIN_LENGTH:
            yield word, key


def reduce(word: str, keys: Iterable[str]) -> Iterator[tuple[str, list[str]]]:
    yield word, sorted(keys)
