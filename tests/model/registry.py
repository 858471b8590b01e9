"""The kinds of steps, and the generator of sequences.

A step's arguments are drawn without regard to the state, and the step is valid in every state: it
does nothing if it lacks a precondition. So any subsequence of a sequence is a sequence too.
"""
import dataclasses
import random

from model import DATA

KINDS = {}
KEYS = [f"{prefix}k{n}" for prefix in DATA for n in (0, 3)]
VALUES = ["1", "7", "-3", "10.5", "text", "two words", "", "zoë", '{"name":"bob"}', "x" * 1500]
USERS = ["admin", "admin", "alice", "bob"]
ANY = range(1000)  # for World.pick
FLAG = [False, True]


@dataclasses.dataclass
class Kind:
    function: object
    uses: list  # kvctl's commands and gRPC methods
    weight: float
    arguments: dict  # name: a list to choose from, or a function of a random.Random

    @property
    def feature(self):
        return self.function.__module__


def step(uses, weight=1, **arguments):
    def register(function):
        assert function.__name__ not in KINDS, function.__name__
        KINDS[function.__name__] = Kind(function, uses.split(", "), weight, arguments)
        return function
    return register


def draw_step(name, chance, favourites):
    """An argument often repeats an earlier one of its name, so that steps meet at the same keys."""
    arguments = {}
    for argument, source in KINDS[name].arguments.items():
        if callable(source):
            arguments[argument] = source(chance)
        elif favourites.get(argument) in source and source is not FLAG and chance.random() < 0.5:
            arguments[argument] = favourites[argument]
        else:
            arguments[argument] = favourites[argument] = chance.choice(source)
    return name, arguments


def sequence(seed, length, excluded=()):
    """Steps of a random subset of the features (swarm testing). Seed 0: every kind, twice."""
    chance, favourites = random.Random(seed), {}
    names = [name for name in KINDS if name not in excluded]
    if seed == 0:
        drawn = names + chance.sample(names, len(names))
    else:
        features = sorted({KINDS[name].feature for name in names})
        chosen = chance.sample(features, min(len(features), chance.randint(3, 7)))
        weights = [KINDS[name].weight * (1 if KINDS[name].feature in chosen else 0.1)
                   for name in names]
        drawn = chance.choices(names, weights, k=length)
    return [draw_step(name, chance, favourites) for name in drawn]
