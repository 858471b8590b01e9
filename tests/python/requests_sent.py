"""Records the requests that a client sends."""


def record_requests(db):
    """Returns a growing list of (address, kind), without the client's periodic requests."""
    io, sent = getattr(db, "_core", db)._session.io, []
    exchange, stream = io.exchange, io.stream

    def note(target, item):
        kind = item.WhichOneof("request")
        periodic = (kind in ("locate", "multi_get") or item.get.token_only
                    or item.lease.action == item.lease.KEEP_ALIVE)
        if not periodic:
            sent.append((target[0], kind))

    def noted_exchange(target, item, timer):
        note(target, item)
        return exchange(target, item, timer)

    def noted_stream(target, method, request, timeout=None):
        if method == "Kv/Pipeline":
            note(target, request.items[0])
        return stream(target, method, request, timeout)

    io.exchange, io.stream = noted_exchange, noted_stream
    return sent
