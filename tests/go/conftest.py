from failures import pytest_exception_interact  # noqa: F401 (a hook of pytest)
