"""Reads a backup's DATA as client/backup/README.md describes it, with none of kvctl's code."""
import subprocess

from rpc import FACTORY, POOL

Rows = FACTORY.GetPrototype(POOL.FindMessageTypeByName("kvd.internal.v1.BackupRows"))


def rows_of(link):
    """The rows of the backup in the directory `link`, in the order of the file."""
    data, frames = (link / "DATA").read_bytes(), []
    while data:
        end = 8 + int.from_bytes(data[:4], "big")
        frames.append(data[8:end])
        data = data[end:]
    # Both zstd and Protobuf read messages that follow each other as one.
    plain = subprocess.run(["zstd", "-d"], input=b"".join(frames), capture_output=True, check=True)
    return Rows.FromString(plain.stdout).rows
