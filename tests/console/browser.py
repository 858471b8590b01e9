"""The console in headless Chromium. Elements are found by their visible text and their labels."""
import os
import shutil
import urllib.parse

from selenium import webdriver
from selenium.common.exceptions import StaleElementReferenceException
from selenium.webdriver.chrome.service import Service
from selenium.webdriver.support.wait import WebDriverWait

FLAGS = ["--headless", "--disable-gpu", "--disable-quic", "--no-first-run", "--disable-sync",
         "--disable-background-networking", "--disable-component-update", "--no-proxy-server",
         "--disable-dev-shm-usage", "--hide-scrollbars",
         "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"]


class Browser(webdriver.Chrome):
    def __init__(self):
        options = webdriver.ChromeOptions()
        options.binary_location = shutil.which("chromium-headless-shell")
        options.accept_insecure_certs = True  # the tests' own CA
        options.ignore_local_proxy_environment_variables()
        for flag in FLAGS + ["--no-sandbox"] * (os.geteuid() == 0):
            options.add_argument(flag)
        super().__init__(service=Service(shutil.which("chromedriver")), options=options)
        self.url = ""
        self.resize(1280, 800)

    def resize(self, width, height):
        self.execute_cdp_cmd("Emulation.setDeviceMetricsOverride", {
            "width": width, "height": height, "deviceScaleFactor": 1, "mobile": False})

    def visit(self, page, **params):
        self.get("about:blank")
        self.get(f"{self.url}/#/{page}?{urllib.parse.urlencode(params)}")

    def wait(self, condition):
        waiting = WebDriverWait(self, 60, 0.05, [StaleElementReferenceException])
        try:
            return waiting.until(lambda _: condition())
        except Exception as error:
            raise AssertionError(f"the page shows:\n{self.text()[:3000]}") from error

    def texts(self, selector):
        return self.execute_script(
            "return [...document.querySelectorAll(arguments[0])].map(e => e.innerText)", selector)

    def text(self, selector="body"):
        return "\n".join(self.texts(selector))

    def shows(self, *texts, within=None):
        selector = f'[aria-label="{within}"]' if within else "body"
        self.wait(lambda: all(text in self.text(selector) for text in texts))

    def find(self, selector):
        return self.wait(lambda: self.find_element("css selector", selector))

    def press(self, text, within=None):
        scope = f'//*[@aria-label="{within}"]' if within else ""
        path = f'{scope}//*[self::a or self::button][normalize-space() = "{text}"]'
        self.wait(lambda: self.find_element("xpath", path).click() or True)

    def fill(self, name, text):
        self.find(f'[name="{name}"]').send_keys(webdriver.Keys.CONTROL, "a", webdriver.Keys.NULL,
                                                text)

    def submit(self):
        """Confirms the dialog. Returns its error message, or "" once it has closed."""
        self.find("dialog [type=submit]").click()
        self.wait(lambda: not self.texts("dialog") or self.text("dialog [role=alert]"))
        return self.text("dialog [role=alert]")

    def errors(self):
        """Exceptions, and violations of the content security policy."""
        return [entry["message"] for entry in self.get_log("browser")
                if entry["level"] == "SEVERE" and entry["source"] != "network"]
