"""Parses the output of --help, as CLI11 formats it."""
import collections
import re

# `value` is the type, with the allowed values. `notes` are sentences such as "Required."
Option = collections.namedtuple("Option", "name value default meaning notes")

SECTION = re.compile(r"^(\S.*):\n((?:  .*\n)+)", re.MULTILINE)
FIRST_COLUMN = re.compile(
    r"(?P<name>[^ {]+)(?:\{\w+\})?(?P<value>.*?)"
    # A word in capitals after "=" belongs to the value, as in COLUMN=TYPE.
    r"(?:=(?![A-Z]+(?: |$))(?P<default>\S+)| \[(?P<bracketed>\S+)\])? *"
    r"(?P<count> \.\.\.| x \d+)?(?P<required> REQUIRED)?(?: \(Env:(?P<variable>\w+)\))?"
    r"(?: Needs: (?P<needs>.*?))?(?: Excludes: (?P<excludes>.*))?")


def entries(lines, column):
    """The two columns of each entry. After a long first column, the second is on the next line."""
    for first, rest in re.findall(rf"^(  \S.*)\n((?: {{{column}}}.*\n)*)", lines, re.MULTILINE):
        left, right = (first, rest) if rest else (first[:column], first[column:])
        yield left.strip(), " ".join(right.split())


def code_list(names):
    # CLI11 orders these names by their addresses in memory.
    return ", ".join(f"`{name}`" for name in sorted(names.split()))


def parse_option(left, meaning):
    parts = FIRST_COLUMN.fullmatch(left)
    value = re.sub(r":\w+ in \[(\S+) - (\S+)\]", r", \1 to \2", parts["value"].strip())
    value = re.sub(r"TEXT:\{(.*)\}", lambda choices: choices[1].replace(",", ", "), value)
    value = value.replace(":POSITIVE", ", positive") + (parts["count"] or "")
    notes = ["Required."] if parts["required"] else []
    for word, names in (("Environment variable:", parts["variable"]), ("Requires", parts["needs"]),
                        ("Cannot be combined with", parts["excludes"])):
        if names:
            notes.append(f"{word} {code_list(names)}.")
    default = (parts["default"] or parts["bracketed"] or "").strip("[]")
    return Option(parts["name"].replace(",", ", "), value, default, meaning, notes)


class Help:
    """`options` includes the positional arguments. `footer` is the text after all sections."""

    def __init__(self, text):
        head, _, rest = text.partition("\nUsage: ")
        self.description = " ".join(head.split())
        self.usage, _, rest = rest.partition("\n")
        self.options, self.commands = [], []
        self.topics = {}  # the commands under each heading
        self.aliases = {}  # the other names of each command
        column = len(re.search(r"^  -h,--help +", rest, re.MULTILINE)[0])
        end = 0
        for section in SECTION.finditer(rest):
            if rest[end:section.start()].strip():
                break
            if section[1].endswith("commands"):
                names = [left.split(", ") for left, _ in entries(section[2], column)]
                self.topics[section[1]] = [name for name, *_ in names]
                self.aliases.update((name, aliases) for name, *aliases in names)
                self.commands += self.topics[section[1]]
            elif section[1] == "Positionals" or section[2].startswith("  -"):
                self.options += [parse_option(*entry) for entry in entries(section[2], column)
                                 if entry[0] != "-h,--help"]
            else:
                break  # the footer begins with an indented example
            end = section.end()
        self.footer = rest[end:].strip("\n")

    def exit_codes(self):
        codes = " ".join(self.footer.split("Exit codes:")[1].split())
        return [code.split(" ", 1) for code in codes.rstrip(".").split("; ")]
