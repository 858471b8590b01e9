"""Reads a backup's files as docs/internals/backup/format.md describes them, without kvctl."""
import contextlib
import subprocess

from rpc import CLASS_OF, POOL

Rows = CLASS_OF(POOL.FindMessageTypeByName("kvd.internal.v1.BackupRows"))
Manifest = CLASS_OF(POOL.FindMessageTypeByName("kvd.internal.v1.BackupManifest"))


def manifests_in(directory):
    """Of the complete backups, by timestamp."""
    return sorted(path for path in directory.glob("*.chain/manifests/*") if not path.suffix)


def data_files_of(link):
    """`link` is the path of a manifest, here and below."""
    return [link.parents[1] / "data" / f"{segment.name}-{n}"
            for segment in Manifest.FromString(link.read_bytes()[4:]).segments
            for n in range(len(segment.bytes))]


def rows_of(link):
    """The rows of the backup, in the order of its files."""
    data, frames = b"".join(file.read_bytes() for file in data_files_of(link)), []
    while data:
        end = 8 + int.from_bytes(data[:4], "big")
        frames.append(data[8:end])
        data = data[end:]
    # Both zstd and Protobuf read messages that follow each other as one.
    plain = subprocess.run(["zstd", "-d"], input=b"".join(frames), capture_output=True, check=True)
    return Rows.FromString(plain.stdout).rows


def crc32c(data):
    crc = 0xFFFFFFFF
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ (0x82F63B78 if crc & 1 else 0)
    return crc ^ 0xFFFFFFFF


@contextlib.contextmanager
def edited_manifest(link):
    """Yields the manifest, and then saves it."""
    manifest = Manifest.FromString(link.read_bytes()[4:])
    yield manifest
    message = manifest.SerializeToString()
    link.write_bytes(crc32c(message).to_bytes(4, "big") + message)
