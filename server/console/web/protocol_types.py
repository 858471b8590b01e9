"""Prints the TypeScript types of the HTTP API, from a descriptor set on standard input."""
import importlib
import sys
from collections.abc import Iterator
from typing import Any

DESCRIPTORS: Any = importlib.import_module("google.protobuf.descriptor_pb2")
FIELD = DESCRIPTORS.FieldDescriptorProto


def name_of(full_name: str) -> str:
    return full_name.removeprefix(".kvd.v1.") if full_name.startswith(".kvd.") else "unknown"


def type_of(field: Any) -> str:
    kind = FIELD.Type.Name(field.type)
    if field.type_name:
        return name_of(field.type_name)
    if kind.endswith(("64", "STRING", "BYTES")):
        return "string"
    return "boolean" if kind == "TYPE_BOOL" else "number"


def declare(message: Any) -> Iterator[str]:
    maps = {nested.name: nested for nested in message.nested_type if nested.options.map_entry}
    yield f"interface {message.name} {{"
    for field in message.field:
        if entry := maps.get(field.type_name.rpartition(".")[2]):
            yield f"{field.name}: Record<string, {type_of(entry.field[1])}>;"
        elif field.label == FIELD.LABEL_REPEATED:
            yield f"{field.name}: {type_of(field)}[];"
        else:
            optional = field.type == FIELD.TYPE_MESSAGE or field.HasField("oneof_index")
            yield f"{field.name}{'?' * optional}: {type_of(field)};"
    yield f"}} namespace {message.name} {{"
    for enum in message.enum_type:
        yield f"type {enum.name} = {' | '.join(repr(value.name) for value in enum.value)};"
    for nested in message.nested_type:
        yield from declare(nested)
    yield "}"


def main() -> None:
    print("declare namespace v1 {")
    for file in DESCRIPTORS.FileDescriptorSet.FromString(sys.stdin.buffer.read()).file:
        for message in file.message_type:
            print(*declare(message), sep="\n")
        for service in file.service:
            for method in service.method:
                print(f"interface {'Streams' if method.server_streaming else 'Calls'} {{",
                      f"'{service.name}/{method.name}':",
                      f"[{name_of(method.input_type)}, {name_of(method.output_type)}] }}")
    print("}")


if __name__ == "__main__":
    main()
