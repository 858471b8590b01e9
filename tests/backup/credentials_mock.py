"""STS, a container's agent and the instance metadata service, on one loopback port."""
import json
import time
import urllib.parse

from s3_mock import S3Error, S3Mock, document, elements

ROLE = "arn:aws:iam::123456789012:role/backup"
TOKEN = "hidden.identity-token"
ROLES_PATH = "/latest/meta-data/iam/security-credentials/"


class CredentialsMock(S3Mock):
    """Issues the credentials of `s3`. Its own keys may assume ROLE."""

    def __init__(self, s3):
        super().__init__()
        self.s3, self.access_key, self.secret_key = s3, "SOURCEKEY", "hidden/source+secret"
        self.lifetime_s = 3600
        self.issued = []  # The parameters of each request that got credentials.

    def _issue(self, parameters, token_field):
        self.issued.append(parameters)
        end = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(self._now() + self.lifetime_s))
        return {"AccessKeyId": self.s3.access_key, "SecretAccessKey": self.s3.secret_key,
                token_field: self.s3.session_token, "Expiration": end}

    def _assume_role(self, headers, body):
        form = dict(urllib.parse.parse_qsl(body.decode()))
        action, token = form["Action"], form.get("WebIdentityToken")
        if action == "AssumeRole":
            self._authenticate("POST", "/", {}, headers, body, "sts")
        if form["RoleArn"] != ROLE or (action != "AssumeRole" and token != TOKEN):
            error = elements(Code="AccessDenied", Message=f"Not authorized with {token}")
            return 403, {}, document("ErrorResponse", f"<Error>{error}</Error>")
        keys = f"<Credentials>{elements(**self._issue(form, 'SessionToken'))}</Credentials>"
        return 200, {}, document(f"{action}Response", f"<{action}Result>{keys}</{action}Result>")

    def _execute(self, method, target, headers, body):
        if (method, target) == ("POST", "/"):
            return self._assume_role(headers, body)
        if (method, target) == ("PUT", "/latest/api/token"):
            assert int(headers["x-aws-ec2-metadata-token-ttl-seconds"]) > 0
            return 200, {}, TOKEN.encode()
        if headers["Authorization" if target == "/agent" else "x-aws-ec2-metadata-token"] != TOKEN:
            raise S3Error(401, "Unauthorized")
        if target == ROLES_PATH:
            return 200, {}, b"backup\n"
        assert target in ("/agent", ROLES_PATH + "backup"), target
        return 200, {}, json.dumps(self._issue({"path": target}, "Token")).encode()
