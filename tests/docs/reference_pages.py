"""Generates the tables of the pages in docs/reference from the programs and the sources."""
import re

import api_limits
from help_text import Help
from stores import BIN, SOURCE, run

# A command that shares this many options with an earlier one refers to that command for them.
SHARED_OPTIONS_MIN = 10


def escape(text):
    """Plain text as Markdown, with the names of options as code."""
    parts = re.split(r"(`[^`]*`|(?<![\w-])--[a-z][a-z-]*)", text)
    return "".join(f"`{part.strip('`')}`" if index % 2 else re.sub(r"([\\*<|])", r"\\\1", part)
                   for index, part in enumerate(parts))


def code(text):
    return f"`{text}`" if text != "" else ""


def table(head, rows):
    lines = [head, ["---"] * len(head), *rows]
    return "\n" + "".join(f"| {' | '.join(map(str, line))} |\n" for line in lines)


def heading(title, level=2):
    return f"\n{'#' * level} {title}\n"


def paragraph(text):
    return "\n" + "\n".join(re.findall(r"(\S(?:.{0,118}\S)?)(?: +|$)", text)) + "\n"


def option_table(title, options):
    def meaning(option):
        text = escape(option.meaning)
        return " ".join([text + ".", *option.notes]) if option.notes else text
    return table([title, "Value", "Default", "Meaning"],
                 ([code(one.name), one.value, code(one.default), meaning(one)] for one in options))


def exit_codes(program):
    return heading("Exit codes") + table(
        ["Code", "Meaning"], ([number, escape(text)] for number, text in program.exit_codes()))


def kvd():
    store, demo = (Help(run(BIN / "kvd", *words, "--help")) for words in ([], ["demo"]))
    return (heading("Flags") + option_table("Flag", store.options) + exit_codes(store) +
            heading("kvd demo") + paragraph(escape(demo.description)) +
            option_table("Flag", demo.options))


def kvctl_commands(words=()):
    """The help of each command by its words, parents first. The first entry is kvctl itself."""
    found = {words: Help(run(BIN / "kvctl", *words, "--help"))}
    for name in found[words].commands:
        found.update(kvctl_commands((*words, name)))
    return found


def kvctl_link(words):
    return f"[`{' '.join(words)}`](#kvctl-{'-'.join(words)})"


def kvctl_index(words, commands):
    def index(title, names):
        children = [(*words, name) for name in names]
        return table([title, "Meaning"],
                     ([kvctl_link(one), escape(commands[one].description)] for one in children))
    return "".join(index("Command" if topic == "Subcommands" else topic, names)
                   for topic, names in commands[words].topics.items())


def kvctl_options(words, commands):
    options = commands[words].options
    for other in list(commands)[:list(commands).index(words)]:
        shared = [option for option in commands[other].options if option in options]
        if len(shared) >= SHARED_OPTIONS_MIN:
            missing = [code(one.name) for one in commands[other].options if one not in shared]
            exception = f", except {', '.join(missing)}" if missing else ""
            own = [option for option in options if option not in shared]
            return (paragraph(f"Takes the arguments of {kvctl_link(other)}{exception}.") +
                    (option_table("Further argument", own) if own else ""))
    return option_table("Argument", options) if options else ""


def kvctl_section(words, commands):
    command = commands[words]
    text = heading(" ".join(["kvctl", *words]), 2 + min(len(words), 2))
    text += paragraph(escape(command.description))
    for alias in commands[words[:-1]].aliases[words[-1]]:
        text += paragraph(f"Alias: {code(' '.join(['kvctl', *words[:-1], alias]))}.")
    text += f"\n```text\n{command.usage}\n```\n" + kvctl_options(words, commands)
    if command.commands:
        text += kvctl_index(words, commands)
    # A command without a footer of its own inherits that of its parent.
    if command.footer != commands[words[:-1]].footer:
        text += f"\n```text\n{command.footer}\n```\n"
    return text


def kvctl():
    commands = kvctl_commands()
    root = commands[()]
    return (heading("Global options") + option_table("Option", root.options) + exit_codes(root) +
            heading("Commands") + kvctl_index((), commands) +
            "".join(kvctl_section(words, commands) for words in commands if words))


def settings(cluster):
    def section(title, *words):
        return heading(title) + table(["Name", "Default", "Range", "Meaning"], (
            [code(one["name"]), one.get("initial", 0), f"{one.get('min', 0)} to {one['max']}",
             escape(one["meaning"])] for one in cluster.json(*words, "list")[0]["settings"]))
    return section("Cluster settings", "setting") + section("Job settings", "job", "setting")


def metrics(cluster):
    own = cluster.store_tls
    pages = run("curl", "-s", "--noproxy", "*", "--cacert", own / "ca.crt", "--cert",
                own / "tls.crt", "--key", own / "tls.key",
                *(f"https://127.0.0.1:{cluster.port(n) + 1}/metrics" for n in cluster.processes))
    found = set(re.findall(r"^# HELP (\S+) (.*)\n# TYPE \S+ (\S+)", pages, re.MULTILINE))
    return heading("All metrics") + table(["Name", "Type", "Meaning"], (
        [code(name), kind, escape(meaning)] for name, meaning, kind in sorted(found)))


def errors():
    """From the comments of ErrorDetail. error_codes_test.cc compares the codes with the stores'."""
    proto = (SOURCE / "proto/kvd/v1/common.proto").read_text()
    detail = re.search(r"// Errors without a detail:.*?\n}", proto, re.DOTALL)[0]
    unwrapped = re.sub(r"\n *// (?![A-Z_, ]+: )", " ", detail)
    rows = re.findall(r"// ([A-Z_, ]+): (.*)(?:\n +(\w+) )?", unwrapped)
    return heading("Errors of gRPC calls") + table(["Code", "Detail", "Meaning"], sorted(
        (code(codes), name or "none", text) for codes, text, name in rows))


def limits():
    return "".join(heading(section) + table(["Subject", "Limit"], api_limits.rows(section))
                   for section in api_limits.LIMITS)
