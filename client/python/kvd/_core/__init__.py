"""All decisions of the client, as coroutines that reach the outside only through `io.IO`."""
