"""SQL through the Jobs service: the spec must match the statement, since permissions follow it."""
import json
import unittest

import grpc

from rpc import as_user
from stores import Cluster, until

OWN = [{"prefix": b"own/"}]


class Queries(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cluster = cls.cluster = cls.enterClassContext(
            Cluster(1, "--audit-log", "{store}.audit", tls=True))
        cluster.issue("--users", "analyst")
        cluster.ctl("role", "grant", "analyst", "read,write,job", "own/")
        cluster.ctl("user", "add", "analyst", "--roles", "analyst")
        cluster.ctl("auth", "enable")
        cluster.ctl("txn", "put own/a 1\nput own/b 2\nput secret/a 3")
        cls.analyst = as_user(cluster, "analyst")

    def prepare(self, text, **fields):
        return self.analyst.call("Jobs.PrepareQuery", query={"text": text, **fields}).spec

    def rows(self, spec):
        job = {"job_id": self.analyst.call("Jobs.SubmitJob", spec=spec).job_id}
        *_, last = self.analyst.stream("Jobs.WatchJob", [job])
        self.assertEqual(last.job.reason, "")
        return [row.value for row in self.analyst.call("Jobs.FetchResult", **job).rows]

    def assert_refused(self, method, spec, code, words):
        with self.assertRaises(grpc.RpcError) as raised:
            self.analyst.call(f"Jobs.{method}", spec=spec)
        self.assertEqual(raised.exception.code().name, code, raised.exception.details())
        self.assertIn(words, raised.exception.details())

    def test_a_user_queries_only_permitted_tables(self):
        self.assertEqual(self.rows(self.prepare("SELECT 1 + 1")), [b"2"])
        self.assertEqual(self.rows(self.prepare("SELECT sum(value::bigint) FROM own")), [b"3"])
        for text in ("SELECT * FROM own, secret", "CREATE TABLE secret.copy AS SELECT 1"):
            for method in ("SubmitJob", "ExplainQuery"):
                self.assert_refused(method, self.prepare(text), "PERMISSION_DENIED", "secret/")

    def test_the_spec_must_match_the_statement(self):
        output = {"kind": "REPLACE", "prefix": b"own/copy/"}
        for text, fields, words in [
                ("SELECT * FROM secret", {}, "inputs"),
                ("SELECT * FROM secret", {"inputs": OWN}, "inputs"),
                ("CREATE TABLE secret.copy AS SELECT 1", {}, "output.kind"),
                ("CREATE TABLE secret.copy AS SELECT 1", {"output": output}, "output.prefix"),
                ("CREATE TABLE own.copy AS SELECT 1", {"output": output, "standing": True},
                 "standing"),
                ("SELECT 1", {"recipe": "word-count"}, "recipe"),
                ("SELECT 1", {"map": {"builtin": "identity"}}, "map"),
                ("", {"map": {"builtin": "identity"}}, "query.text"),
                ("SELECT 1", {"timestamp": 1 << 63}, "timestamp")]:
            for method in ("SubmitJob", "ExplainQuery"):
                with self.subTest(method=method, text=text, fields=fields):
                    self.assert_refused(method, {"query": {"text": text}, **fields},
                                        "INVALID_ARGUMENT", words)

    def test_explain_and_dry_run_start_no_job(self):
        spec = self.prepare("EXPLAIN SELECT count(*) AS n FROM own")
        plan = self.analyst.call("Jobs.ExplainQuery", spec=spec)
        self.assertEqual((plan.output_columns, plan.output_types), (["n"], ["bigint"]))
        self.assertIn("own/", "\n".join(plan.lines))
        self.assert_refused("SubmitJob", spec, "INVALID_ARGUMENT", "call ExplainQuery")
        self.assert_refused("DryRun", self.prepare("SELECT 1"), "INVALID_ARGUMENT", "no dry run")

    def test_the_audit_log_has_the_statement_without_its_parameters(self):
        text = "SELECT $1 AS audited"
        self.assertEqual(self.rows(self.prepare(text, parameters=[{"text": b"private"}])),
                         [b"private"])
        log = self.cluster.home / "1.audit"
        line, = until(lambda: [line for line in log.read_text().splitlines() if text in line])
        self.assertEqual([json.loads(line)[field] for field in ("user", "action", "detail")],
                         ["analyst", "SubmitJob", text])
        self.assertNotIn("private", log.read_text())
