"""One iteration of PageRank. The key PREFIX/PAGE has the value {"rank": 1, "links": [PAGE, ...]}.

Run as a program, it iterates from ranks0/, alternating with ranks1/, until the ranks converge.
"""
import json
from collections.abc import Iterable, Iterator
from typing import Any

from kvd.job import count

DAMPING = 0.85


def map(key: str, value: str) -> Iterator[tuple[str, Any]]:
    page = json.loads(value)
    yield key.partition("/")[2], page
    for target in page["links"]:
        yield target, page["rank"] / len(page["links"])


def reduce(name: str, values: Iterable[Any]) -> Iterator[tuple[str, Any]]:
    page: dict[str, Any] = {"rank": 0, "links": []}
    rank = 1 - DAMPING
    for value in values:
        if isinstance(value, dict):
            page = value
        else:
            rank += DAMPING * value
    if abs(rank - page["rank"]) > 0.01:
        count("changed")
    yield name, page | {"rank": rank}


if __name__ == "__main__":
    import kvd

    with kvd.connect() as db:
        for step in range(100):
            job = db.jobs.run(__file__, input=f"ranks{step % 2}/", output=f"ranks{1 - step % 2}/",
                              replace=True)
            if not job.status().counters.get("changed"):
                break
        for page_name, ranked in job:
            print(page_name.decode(), round(json.loads(ranked)["rank"], 2))
