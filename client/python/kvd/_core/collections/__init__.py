"""JSON records with secondary indexes, in the format of docs/internals/collections.md."""
