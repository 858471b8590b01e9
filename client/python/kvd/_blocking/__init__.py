"""The blocking API. Each class wraps the asyncio class of the same name."""
