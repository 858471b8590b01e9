"""kvd acts as the identity and at the endpoints that botocore would use, or refuses.

Needs a current botocore, and KVD_BACKUP_TESTS. Neither side sends a request: kvd prints its plan,
and botocore's transport is replaced.
"""
import io
import json
import os
import pathlib
import random
import re
import subprocess
import tempfile
import unittest
import urllib.parse
from unittest import mock

import botocore.awsrequest
import botocore.exceptions
import botocore.httpsession
import botocore.loaders
import botocore.session

CASES = int(os.environ.get("KVD_AWS_CASES", 2000))
PROFILES = ["default", "a", "b c"]
REGIONS = ["eu-west-1", "us-east-2", "cn-north-1", "us-gov-west-1", "us-iso-east-1",
           "us-isob-east-1", "eu-isoe-west-1", "us-isof-south-1", "eusc-de-east-1"]
# kvd may refuse a configuration that botocore accepts only with one of these names.
REFUSALS = ["credential_process", "sso_", "mfa_serial", "endpoint_url", "AWS_DEFAULT_PROFILE"]
LOADER = botocore.loaders.create_loader()


def role(name):
    return f"arn:aws:iam::000000000000:role/{name}"


def keys(name):
    """The name of a profile may have a space, but the ID of a key may not."""
    return {"aws_access_key_id": name.replace(" ", "-"), "aws_secret_access_key": "secret"}


def generate(chance, home):
    """Writes the files of a configuration, and returns its variables."""
    def some(*choices):
        return {name: value for odds, fields in choices if chance.random() < odds
                for name, value in fields.items()}

    def token(name):
        (home / name).write_text(str(home / name))
        return str(home / name)

    def write(file, sections):
        (home / file).write_text("".join(
            f"[{title}]\n" + "".join(f"{name} = {value}\n" for name, value in fields.items())
            for title, fields in sections.items()))
        return f"{chance.choice([home, '~', '$HOME', '${HOME}'])}/{file}"
    profiles = {name if name == "default" else f"profile '{name}'": some(
        (1, {"region": chance.choice(REGIONS)}), (0.4, keys(f"CONFIG-{name}")),
        (0.4, {"role_arn": role(name), **chance.choice([
            *({"source_profile": other} for other in PROFILES),
            {"credential_source": chance.choice(["Environment", "EcsContainer"])},
            {"web_identity_token_file": token(name)}, {}])}),
        (0.1, {"credential_process": "echo " + json.dumps(json.dumps(
            {"Version": 1, "AccessKeyId": "PROCESS", "SecretAccessKey": "secret"}))}),
        (0.05, {"sso_start_url": "https://sso.invalid", "sso_region": "eu-west-1",
                "sso_account_id": "0", "sso_role_name": "r"}),
        (0.1, {"endpoint_url": "https://profile.invalid"}), (0.15, {"services": "private"}),
        (0.1, {"ignore_configured_endpoint_urls": "true"}), (0.15, {"use_fips_endpoint": "true"}),
        (0.15, {"use_dualstack_endpoint": "true"}),
        (0.1, {"s3": f"\n  use_{chance.choice(['dualstack', 'accelerate'])}_endpoint = true"}))
        for name in PROFILES}
    second = some((0.1, {"profile default": {"region": "eu-west-1", **keys("SECOND")}}))
    profiles = chance.choice([second | profiles, profiles | second])
    profiles["DEFAULT"] = some((0.05, {"role_arn": role("all"), "source_profile": "a"}))
    service = chance.choice(["s3", "sts"])
    profiles["services private"] = {service: f"\n  endpoint_url = https://{service}.invalid"}
    return some(
        (1, {"AWS_CONFIG_FILE": write("config", profiles), "HOME": str(home),
             "AWS_EC2_METADATA_DISABLED": "true", "BOTO_CONFIG": os.devnull,
             "AWS_SHARED_CREDENTIALS_FILE": write("credentials", some(
                 *((0.25, {name: keys(f"SHARED-{name}")}) for name in PROFILES))),
             "bucket": chance.choice(["backups", "backups", "a.b.c", "My_backups"])}),
        (0.2, {"profile": chance.choice(PROFILES)}),
        (0.3, {"AWS_PROFILE": chance.choice(PROFILES)}),
        (0.2, {"AWS_DEFAULT_PROFILE": chance.choice(PROFILES)}),
        (0.2, {"AWS_ACCESS_KEY_ID": "ENVIRONMENT", "AWS_SECRET_ACCESS_KEY": "secret"}),
        (0.25, {"AWS_WEB_IDENTITY_TOKEN_FILE": token("pod"), "AWS_ROLE_ARN": role("pod")}),
        (0.5, {"AWS_CONTAINER_CREDENTIALS_FULL_URI": "http://127.0.0.1/agent"}),
        (0.2, {"AWS_DEFAULT_REGION": chance.choice(REGIONS)}),
        (0.1, {"AWS_USE_FIPS_ENDPOINT": chance.choice(["true", "false"])}),
        (0.1, {"AWS_USE_DUALSTACK_ENDPOINT": chance.choice(["true", "false"])}),
        *((0.07, {f"AWS_ENDPOINT_URL{suffix}": f"https://variable{suffix[1:].lower()}.invalid"})
          for suffix in ("", "_S3", "_STS")))


def plan_of_botocore(variables):
    """The source of the credentials, each role with its STS, the region and the object's URL."""
    words = []

    def send(_, request):
        url, body = urllib.parse.urlsplit(request.url), b""
        issued = {"AccessKeyId": "container" if url.path == "/agent" else "ROLE",
                  "SecretAccessKey": "secret", "Expiration": "2999-01-01T00:00:00Z"}
        signer = re.search(r"Credential=([^/]*)/\d+/([^/]*)", str(request.headers))
        form = dict(urllib.parse.parse_qsl(request.body or ""))
        if url.path == "/agent":
            body = json.dumps(issued | {"Token": "token"}).encode()
        elif not words:
            words.append(form.get("WebIdentityToken") or signer[1])
        if action := form.get("Action"):
            words.append(f"{form['RoleArn']}@{url.netloc}")
            fields = "".join(f"<{name}>{value}</{name}>"
                             for name, value in (issued | {"SessionToken": "token"}).items())
            body = (f"<{action}Response><{action}Result><Credentials>{fields}</Credentials>"
                    f"</{action}Result></{action}Response>").encode()
        elif url.path != "/agent":
            words.extend([signer[2], url.netloc + url.path])
        return botocore.awsrequest.AWSResponse(request.url, 200, {},
                                               mock.Mock(io.BytesIO, stream=lambda: [body]))
    with mock.patch.dict(os.environ, variables | {"PATH": os.environ["PATH"]}, clear=True), \
            mock.patch.object(botocore.httpsession.URLLib3Session, "send", send):
        session = botocore.session.Session(profile=variables.get("profile"))
        session.register_component("data_loader", LOADER)
        try:
            session.create_client("s3").head_object(Bucket=variables["bucket"], Key="k")
        except botocore.exceptions.BotoCoreError as error:
            return f"refused {type(error).__name__}: {error}"
    return " ".join(words)


def agree(ours, theirs):
    if ours.startswith("refused"):
        return theirs.startswith("refused") or any(name in ours for name in REFUSALS)
    # Where botocore gives up, kvd keeps an endpoint that has no variant for FIPS or IPv6, and ends
    # a cycle of source profiles at a profile with keys.
    return ours == theirs or bool(re.match(
        "refused (EndpointResolution|UnsupportedS3|EndpointVariant|InfiniteLoop)", theirs))


class Botocore(unittest.TestCase):
    def test_generated_configurations(self):
        home = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(prefix="kvd-")))
        cases = []
        for seed in range(CASES):
            (home / str(seed)).mkdir()
            cases.append(generate(random.Random(seed), home / str(seed)))
        (home / "cases").write_text("".join(json.dumps(case) + "\n" for case in cases))
        output = subprocess.run(
            [os.environ["KVD_BACKUP_TESTS"], "--gtest_filter=S3CredentialsTest.PrintsPlans"],
            env={"KVD_TEST_S3_CASES": home / "cases"}, capture_output=True, text=True, check=True)
        same = refused = 0
        for seed, ours in zip(range(CASES), re.findall("^plan: (.*)", output.stdout, re.M),
                              strict=True):
            theirs = plan_of_botocore(cases[seed])
            same += ours == theirs
            refused += ours.startswith("refused")
            with self.subTest(seed):
                self.assertTrue(agree(ours, theirs), f"\nkvd:      {ours}\nbotocore: {theirs}\n"
                                f"{cases[seed]}\n{(home / str(seed) / 'config').read_text()}")
        print(f"of {CASES} configurations, {same} have the same plan, and kvd refuses {refused}")
        self.assertGreater(same, CASES / 3)


if __name__ == "__main__":
    unittest.main()
