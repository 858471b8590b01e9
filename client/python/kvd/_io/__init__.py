"""The implementations of `_core.io.IO` on gRPC."""
