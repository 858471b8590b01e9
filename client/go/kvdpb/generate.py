#!/usr/bin/python3 -B
"""Writes messages.pb.go from the public .proto files. With --check, fails if that file is stale.

Generate on Debian 12: the output of a newer protoc-gen-go needs a newer runtime.
"""
import argparse
import hashlib
import pathlib
import subprocess
import sys
import tempfile

from google.protobuf.descriptor_pb2 import DescriptorProto, FileDescriptorSet

HERE = pathlib.Path(__file__).resolve().parent
OUTPUT = HERE / "messages.pb.go"
SOURCES = [f"kvd/v1/{name}.proto" for name in "access bulk cluster controller jobs kv".split()]
METHODS = """Login BeginChange StageBlocks CommitChange CancelChange KeepChange Status ListTroubles
ListStores ListGroups SubmitJob GetJob ListJobs CancelJob FetchResult FetchLog DryRun ListFunctions
PrepareQuery ExplainQuery ListViews Pipeline Scan Watch""".split()
# Go's registry refuses duplicate names, and a program may generate its own code for kvd.v1.
PUBLIC, PACKAGE, FILE = ".kvd.v1.", "kvd.goclient", "kvd/goclient/messages.proto"


def relocate(message: DescriptorProto) -> list[str]:
    """Moves the types of the fields to PACKAGE, and returns their former names."""
    used = [field.type_name for field in message.field if field.type_name.startswith(PUBLIC)]
    for field in message.field:
        if field.type_name:
            field.type_name = field.type_name.replace(PUBLIC, f".{PACKAGE}.")
    return used + [name for nested in message.nested_type for name in relocate(nested)]


def descriptors(scratch: pathlib.Path) -> bytes:
    """One file with the messages that METHODS need, preceded by its imports."""
    subprocess.run(["protoc", "--include_imports", "-o", scratch / "all", *SOURCES],
                   cwd=HERE.parents[2] / "proto", check=True)
    files = FileDescriptorSet.FromString((scratch / "all").read_bytes()).file
    messages = {message.name: message for file in files for message in file.message_type}
    pending = ["ErrorDetail"] + [
        name for file in files for service in file.service for method in service.method
        if method.name in METHODS for name in (method.input_type, method.output_type)]
    needed = set()
    while pending:
        name = pending.pop().removeprefix(PUBLIC).partition(".")[0]
        if name not in needed:
            needed.add(name)
            pending += relocate(messages[name])
    result = FileDescriptorSet(file=[file for file in files if file.package == "google.protobuf"])
    result.file.add(name=FILE, package=PACKAGE, syntax="proto3",
                    dependency=[file.name for file in result.file],
                    options={"go_package": "kvd/kvdpb"},
                    message_type=[messages[name] for name in sorted(needed)])
    return result.SerializeToString()


def generate(described: bytes, scratch: pathlib.Path) -> str:
    # Debian's package of this plugin conflicts with etcd's libraries, so it is built from source.
    plugin = scratch / "protoc-gen-go"
    subprocess.run([HERE.parent / "debian-go.sh", "build", "-o", plugin,
                    "google.golang.org/protobuf/cmd/protoc-gen-go"], check=True)
    (scratch / "needed").write_bytes(described)
    subprocess.run(["protoc", f"--plugin={plugin}", "--descriptor_set_in=needed", "--go_out=.",
                    FILE], cwd=scratch, check=True)
    return (scratch / "kvd/kvdpb" / OUTPUT.name).read_text()


def with_digest(described: bytes, code: str) -> str:
    digest = hashlib.sha256(described + code.encode()).hexdigest()
    return f"// SHA-256 of the descriptors and the following lines: {digest}\n{code}"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--check", action="store_true")
    check = parser.parse_args().check
    with tempfile.TemporaryDirectory() as directory:
        scratch = pathlib.Path(directory)
        described = descriptors(scratch)
        if not check:
            OUTPUT.write_text(with_digest(described, generate(described, scratch)))
        elif (text := OUTPUT.read_text()) != with_digest(described, text.partition("\n")[2]):
            sys.exit(f"{OUTPUT} is stale or was edited: run {HERE}/generate.py")


if __name__ == "__main__":
    main()
