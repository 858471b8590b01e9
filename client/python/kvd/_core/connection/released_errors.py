"""The only place that recognises errors by their text: stores before 0.5.0 send no reason."""
QUOTA_EXCEEDED = 12  # of kvd.v1.Status.Reason
UNKNOWN_ITEM = ("request: the item is empty", "request: the item holds none")
"""The refusals of a request that the store's release does not have. Releases before 0.3.0 send
the second."""


def released_reason(text: str) -> int:
    return QUOTA_EXCEEDED if text.startswith("storage quota exceeded") else 0
