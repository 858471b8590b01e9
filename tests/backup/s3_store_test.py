"""Runs the cases of s3_store_test.cc that need a server, against the mock and its faults."""
import os
import re
import ssl
import subprocess
import tempfile
import time
import unittest

from s3_mock import S3Error, S3Mock


class S3StoreTest(unittest.TestCase):
    def setUp(self):
        self.s3 = self.enterContext(S3Mock())

    def start(self, cases, **variables):
        environment = {name: value for name, value in os.environ.items() if "SAN_OPTIONS" in name}
        environment |= {**self.s3.environment(), "KVD_TEST_S3_BUCKET": self.s3.bucket,
                        "KVD_SMALL_BUDGETS": "1", **variables}
        return subprocess.Popen(
            [os.environ["KVD_BACKUP_TESTS"], f"--gtest_filter={cases}"], env=environment,
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)

    def finish(self, process, command=""):
        output = process.communicate(command)[0]
        self.assertEqual(process.returncode, 0, output)
        self.assertRegex(output, r"PASSED  \] [1-9]")
        self.assertNotIn("SKIPPED", output)
        return output

    def check_contract(self, cases="*", **variables):
        self.finish(self.start("S3ContractTest." + cases, **variables))

    def status_of(self, operation, **variables):
        process = self.start("S3ScenarioTest.*", KVD_TEST_S3_OPERATION=operation, **variables)
        return re.search("^status: (.*)", self.finish(process), re.MULTILINE)[1]

    def test_clean(self):
        self.check_contract()
        self.assertEqual((self.s3.multipart_uploads, self.s3.uploads), (1, {}))
        self.assertLess(self.s3.connections, self.s3.requests / 4)

    def test_faults(self):
        self.s3.fault_rate = 0.15
        self.s3.page_size = 2
        self.check_contract()

    def test_clock_skew_with_a_session_token(self):
        self.s3.session_token = "token/+="
        self.s3.page_size = 2
        for self.s3.clock_offset_s in (3600, -2 * 86400):
            self.check_contract()

    def test_limited_server(self):
        self.s3.page_size = 1
        self.s3.ignores_range = True
        self.s3.has_batch_delete = False
        self.check_contract()

    def test_wrong_configuration(self):
        self.s3.session_token = "hidden-token"
        for variables, expected in [
                ({"AWS_ACCESS_KEY_ID": "hidden-key"}, "InvalidAccessKeyId"),
                ({"AWS_SECRET_ACCESS_KEY": "hidden-secret"}, "SignatureDoesNotMatch"),
                ({"AWS_SESSION_TOKEN": "hidden-other"}, "InvalidToken"),
                ({"AWS_ACCESS_KEY_ID": "", "AWS_SECRET_ACCESS_KEY": ""}, "no S3 credentials"),
                ({"AWS_REGION": "north"}, "in region us-east-1"),
                ({"KVD_TEST_S3_BUCKET": "missing"}, "NoSuchBucket")]:
            for operation in ("get", "put"):
                status = self.status_of(operation, **variables)
                self.assertRegex(status, f"^FAILED_PRECONDITION: .*/name: .*{expected}")
                self.assertNotRegex(status, f"hidden|{self.s3.access_key}")

    def test_denied_writes(self):
        self.s3.denied = {"other"}
        self.assertRegex(self.status_of("delete"), "^FAILED_PRECONDITION.*AccessDenied: key other")
        self.s3.read_only = True
        self.assertRegex(self.status_of("put"), "^FAILED_PRECONDITION.*AccessDenied")

    def test_keys_that_xml_cannot_contain_are_deleted(self):
        self.s3.objects.update({"a\x01\r": b"", "a/../b": b"", "b": b""})
        self.assertEqual(self.status_of("delete_control"), "OK")
        self.assertEqual(list(self.s3.objects), ["b"])

    def test_failed_multipart_upload_is_aborted(self):
        multipart = self.s3._multipart

        def reject_second_part(method, name, query, body):
            if query.get("partNumber") == "2":
                raise S3Error(403, "QuotaExceeded")
            return multipart(method, name, query, body)
        self.s3._multipart = reject_second_part
        self.assertRegex(self.status_of("multipart"), "^FAILED_PRECONDITION.*QuotaExceeded")
        self.assertEqual((self.s3.objects, self.s3.uploads), ({}, {}))

    def test_only_the_endpoint_is_contacted(self):
        other = self.enterContext(S3Mock())

        def redirect(*request):
            raise S3Error(307, "TemporaryRedirect", headers={"Location": other.endpoint})
        self.s3._execute = redirect
        status = self.status_of("get", http_proxy=other.endpoint, ALL_PROXY=other.endpoint)
        self.assertRegex(status, "^FAILED_PRECONDITION.*redirects are not followed")
        self.assertEqual(other.connections, 0)

    def test_proxy_parameter(self):
        proxy = self.enterContext(S3Mock())
        proxy._execute = lambda method, url, *rest: self.s3._execute(
            method, url.removeprefix(self.s3.endpoint), *rest)
        self.assertEqual(
            self.status_of("put", KVD_TEST_S3_PROXY=proxy.endpoint, no_proxy="*"), "OK")
        self.assertEqual((self.s3.connections, list(self.s3.objects)), (0, ["name"]))

    def test_outage(self):
        self.s3.down = True
        self.assertRegex(self.status_of("get"), "^UNAVAILABLE")
        self.assertIn(self.s3.requests, range(2, 9))

    def test_stall(self):
        self.s3.stalled = True
        self.assertRegex(self.status_of("put"), "^UNAVAILABLE.*stalled")
        self.assertEqual(self.s3.requests, 1)

    def test_stopping_cancels_transfers_and_retries(self):
        # The retry stalls, so the attempts cannot run out before the request to stop.
        def throttle(*request):
            self.s3.stalled = True
            raise S3Error(503, "SlowDown")
        self.s3._execute = throttle
        for self.s3.stalled in (False, True):
            requests, deadline = self.s3.requests, time.monotonic() + 60
            process = self.start("S3ScenarioTest.*", KVD_TEST_S3_OPERATION="get")
            while self.s3.requests == requests and time.monotonic() < deadline:
                time.sleep(0.01)
            self.assertIn("status: CANCELLED", self.finish(process, "stop"))

    def test_tls(self):
        folder = self.enterContext(tempfile.TemporaryDirectory())
        certificate, key = folder + "/certificate.pem", folder + "/key.pem"
        subprocess.run(["openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-subj",
                        "/CN=mock", "-addext", "subjectAltName=IP:127.0.0.1", "-out", certificate,
                        "-keyout", key], check=True, capture_output=True)
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(certificate, key)
        self.s3 = self.enterContext(S3Mock(tls=context))
        self.assertRegex(self.status_of("get"), "^FAILED_PRECONDITION.*certificate")
        self.assertRegex(self.status_of("get", AWS_CA_BUNDLE=folder + "/missing.pem"),
                         "^FAILED_PRECONDITION.*missing.pem")
        self.check_contract(AWS_CA_BUNDLE=certificate)
