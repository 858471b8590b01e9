"""Counts words.

    kvctl job run --python word_count.py --input prefix:text/
"""
from collections.abc import Iterable, Iterator


def map(key: str, text: str) -> Iterator[tuple[str, int]]:
    for word in text.lower().split():
        yield word, 1


def reduce(word: str, counts: Iterable[int]) -> Iterator[tuple[str, int]]:
    yield word, sum(counts)
