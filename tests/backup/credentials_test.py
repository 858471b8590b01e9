"""The sources of S3 credentials, and server-side encryption. All servers are on loopback."""
import pathlib
import tempfile
import threading
import unittest
from unittest import mock

from credentials_mock import ROLE, TOKEN, CredentialsMock
from s3_mock import S3Error, S3Mock
from stores import until
from targets import Bucket, Stores


class Credentials(unittest.TestCase):
    def setUp(self):
        self.home = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(prefix="kvd-")))
        self.s3 = self.enterContext(S3Mock())
        self.s3.session_token = "session/token+1"
        self.issuer = self.enterContext(CredentialsMock(self.s3))
        self.target = Bucket(self.s3, "p")
        self.config, self.token = self.home / "config", self.home / "token"
        self.token.write_text(TOKEN + "\n")

    def start(self, parameters="", **variables):
        self.cluster = self.enterContext(Stores(
            1, "--backup-target", f"s3://{self.s3.bucket}?{parameters}", environment={
                "HOME": self.home, "AWS_CONFIG_FILE": self.config,
                "AWS_ENDPOINT_URL_S3": self.s3.endpoint,
                "AWS_ENDPOINT_URL_STS": self.issuer.endpoint,
                "AWS_EC2_METADATA_SERVICE_ENDPOINT": self.issuer.endpoint, **variables}))

    def assert_backs_up(self):
        now = self.cluster.now()
        self.assertGreaterEqual(self.cluster.create(self.target)["timestamp"], now)
        self.cluster.ctl("backup", "verify", self.target)

    def assert_refused(self, cause):
        message = self.cluster.refusal("backup", "list", self.target)
        self.assertIn(cause, message)
        self.assertNotIn("hidden", message)

    def test_roles_of_profiles(self):
        def configure(role, source):
            self.config.write_text(
                f"[default]\nendpoint_url: {self.s3.endpoint}\nrole_arn: {role}\n{source}\n"
                f"external_id = a=b\n[profile keys]\naws_access_key_id: {self.issuer.access_key}\n"
                f"aws_secret_access_key = {self.issuer.secret_key}\n")
        configure(ROLE, "source_profile = keys")
        self.start("endpoint=profile", AWS_ENDPOINT_URL_S3=self.issuer.endpoint)
        self.assert_backs_up()
        self.assertEqual([form["ExternalId"] for form in self.issuer.issued], ["a=b"])
        for role, source, cause in [(ROLE + "x", "source_profile = keys", "AccessDenied"),
                                    (ROLE, "source_profile = default", "a cycle"),
                                    (ROLE, "source_profile = typo", "[profile typo]"),
                                    (ROLE, "", "needs source_profile"),
                                    (ROLE, "source_profile = keys\nmfa_serial = 1", "mfa_serial"),
                                    ("", "credential_process = true", "credential_process"),
                                    ("", "sso_role_name = a", "sso_role_name")]:
            configure(role, source)
            self.assert_refused(cause)
        self.issuer.clock_offset_s = 7200
        configure(ROLE, "source_profile = keys\nrole_session_name = skewed")
        self.assert_backs_up()

    def test_web_identity_and_an_expired_token(self):
        self.start(AWS_WEB_IDENTITY_TOKEN_FILE=self.token, AWS_ROLE_ARN=ROLE)
        self.token.write_text("hidden.wrong")
        self.assert_refused("AccessDenied")
        self.token.write_text(TOKEN)
        until(lambda: self.cluster.succeeds("backup", "list", self.target))

        def expire(*request):
            if len(self.issuer.issued) < 2:
                raise S3Error(400, "ExpiredToken")
        self.s3.hook = expire
        self.assert_backs_up()
        self.assertEqual(len(self.issuer.issued), 2)

    def test_a_container_renews_by_the_clock_of_its_agent(self):
        self.issuer.lifetime_s, self.issuer.clock_offset_s = 3, 7200
        self.start(AWS_CONTAINER_CREDENTIALS_FULL_URI=self.issuer.endpoint + "/agent",
                   AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE=self.token)
        until(lambda: self.assert_backs_up() or len(self.issuer.issued) > 1)

    def test_a_renewal_delays_nobody_and_its_failure_is_reported(self):
        self.start(AWS_CONTAINER_CREDENTIALS_FULL_URI=self.issuer.endpoint + "/agent",
                   AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE=self.token)
        for body in (b"no role, hidden.identity-token\n", b'{"code": "A", "message": "no role"}'):
            with mock.patch.object(self.issuer, "_execute", return_value=(400, {}, body)):
                self.assert_refused("no role")
        self.issuer.lifetime_s = 30
        self.assert_backs_up()
        asked, released = threading.Event(), threading.Event()

        def refuse_later(*request):
            asked.set()
            released.wait()
            return 403, {}, b"the role was deleted"
        self.issuer._execute = refuse_later
        self.addCleanup(released.set)
        until(lambda: self.cluster.ctl("backup", "list", self.target) and asked.is_set())
        self.cluster.ctl("backup", "list", self.target)
        released.set()
        until(lambda: "the role was deleted" in self.cluster.ctl("health", code=None))
        self.assertIn("cannot be renewed", self.cluster.log(1))

    def test_an_idle_store_reports_a_failing_renewal_until_one_succeeds(self):
        def is_reported():
            return "the role was deleted" in self.cluster.ctl("health", code=None)
        self.issuer.lifetime_s = 2
        self.start(AWS_CONTAINER_CREDENTIALS_FULL_URI=self.issuer.endpoint + "/agent",
                   AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE=self.token)
        self.cluster.ctl("backup", "list", self.target)
        refusal = 403, {}, b"the role was deleted"
        with mock.patch.object(self.issuer, "_execute", return_value=refusal):
            until(is_reported)
            until(lambda: not self.cluster.succeeds("backup", "list", self.target))
            self.assertTrue(is_reported())
        until(lambda: not is_reported())

    def test_the_instance_is_asked_only_if_configured(self):
        self.start()
        self.assert_refused("no S3 credentials")
        self.assertEqual(self.issuer.connections, 0)
        self.start("credentials=instance")
        self.assert_backs_up()
        self.assertEqual(len(self.issuer.issued), 1)

    def test_only_writes_name_the_kms_key(self):
        seen, name, key = set(), "x-amz-server-side-encryption", "arn:aws:kms:us-east-1:1:key/a-1"
        self.s3.hook = lambda method, _, headers: seen.add(
            (method == "PUT", headers[name], headers[name + "-aws-kms-key-id"]))
        self.start(f"sse-kms-key={key}", **self.s3.environment())
        self.assert_backs_up()
        self.assertEqual(seen, {(True, "aws:kms", key), (False, None, None)})
