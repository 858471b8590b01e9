import pytest

from browser import Browser
from failures import pytest_exception_interact  # noqa: F401 (a hook of pytest)
from http_api import Api


@pytest.fixture(scope="module")
def chromium():
    with Browser() as browser:
        yield browser


@pytest.fixture
def page(chromium, cluster):
    chromium.url = Api(cluster).url
    yield chromium
    assert chromium.errors() == []
    chromium.get("about:blank")
