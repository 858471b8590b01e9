"""An S3 server in memory, with one bucket, path-style addressing and injected faults.

    with S3Mock() as s3:
        subprocess.run([...], env={**os.environ, **s3.environment()})

It verifies signatures (Signature Version 4) and payload hashes, and enforces the limits of S3.
The public attributes may be changed at any time.
"""
import base64
import calendar
import email.utils
import hashlib
import hmac
import http.server
import random
import re
import socket
import threading
import time
import urllib.parse
from xml.etree import ElementTree
from xml.sax.saxutils import escape

KEY_BYTES_MAX = 1024
KEYS_MAX = 1000
PARTS_MAX = 10000
PART_BYTES_MIN = 5 << 20
SKEW_S_MAX = 15 * 60
NAMESPACE = "http://s3.amazonaws.com/doc/2006-03-01/"
FAULTS = ("internal_error", "slow_down", "cut_before", "cut_after", "cut_response", "delay")


class S3Error(Exception):
    def __init__(self, status, code, message="", headers=None, **fields):
        self.status, self.headers = status, headers or {}
        self.fields = {"Code": code, "Message": message, **fields}

    def response(self):
        return self.status, self.headers, document("Error", elements(**self.fields))


def elements(**fields):
    return "".join(f"<{name}>{escape(str(text))}</{name}>" for name, text in fields.items())


def document(root, content):
    namespace = "" if root == "Error" else f' xmlns="{NAMESPACE}"'
    return f'<?xml version="1.0" encoding="UTF-8"?>\n<{root}{namespace}>{content}</{root}>'.encode()


def parse(body):
    try:
        return ElementTree.fromstring(body)
    except ElementTree.ParseError as error:
        raise S3Error(400, "MalformedXML", str(error)) from error


def md5_base64(body):
    return base64.b64encode(hashlib.md5(body).digest()).decode()


def etag(body):
    return f'"{hashlib.md5(body).hexdigest()}"'


class S3Mock:
    """Serves from construction until close(). With `tls`, a server's ssl.SSLContext, over HTTPS."""

    def __init__(self, bucket="backups", seed=1, tls=None):
        self.bucket = bucket
        self.region = "us-east-1"
        self.access_key = "MOCKACCESSKEY0123456"
        self.secret_key = "mock/secret+key:0123456789abcdefghijklmn"
        self.session_token = None
        self.objects = {}  # Name: bytes.
        self.uploads = {}  # Unfinished multipart uploads. ID: (name, {part number: bytes}).
        self.requests = 0
        self.connections = 0
        self.multipart_uploads = 0  # Completed ones.
        self.down = False  # Every connection is cut.
        self.stalled = False  # Requests wait without a response.
        self.fault_rate = 0.0  # The share of requests that suffer one of `faults`.
        self.faults = FAULTS
        self.clock_offset_s = 0
        self.page_size = KEYS_MAX
        self.read_only = False
        self.ignores_range = False
        self.has_batch_delete = True
        self.denied = set()  # Names that cannot be written or deleted.
        # Called with the method, name and headers of each valid request. May raise an S3Error.
        self.hook = lambda method, name, headers: None
        self.deleted = None  # A set of deleted names whose folders are still listed, as by MinIO.
        self.lock = threading.Lock()  # Held while a request reads or changes `objects`.
        self._random = random.Random(seed)
        self._server = _Server(("127.0.0.1", 0), _Handler)
        self._server.mock = self
        if tls:
            self._server.socket = tls.wrap_socket(
                self._server.socket, server_side=True, do_handshake_on_connect=False)
        self.endpoint = f"{'https' if tls else 'http'}://127.0.0.1:{self._server.server_port}"
        threading.Thread(target=self._server.serve_forever, args=(0.05,), daemon=True).start()

    def environment(self):
        """The variables that direct a client to this server, and override the user's own."""
        return {"AWS_ENDPOINT_URL": self.endpoint, "AWS_ENDPOINT_URL_S3": self.endpoint,
                "AWS_REGION": self.region, "AWS_ACCESS_KEY_ID": self.access_key,
                "AWS_SECRET_ACCESS_KEY": self.secret_key,
                "AWS_SESSION_TOKEN": self.session_token or ""}

    def close(self):
        self.down = True
        self._server.shutdown()
        self._server.server_close()

    def __enter__(self):
        return self

    def __exit__(self, *exception):
        self.close()

    def _now(self):
        return time.time() + self.clock_offset_s

    def _next_fault(self):
        with self.lock:
            self.requests += 1
            if self._random.random() < self.fault_rate:
                return self._random.choice(self.faults)
            return None

    def _authenticate(self, method, path, query, headers, body, service="s3"):
        match = re.fullmatch(
            rf"AWS4-HMAC-SHA256 Credential=([^/]+)/(\d{{8}}/([^/]+)/{service}/aws4_request), ?"
            r"SignedHeaders=([^,]+), ?Signature=(\w{64})", headers.get("Authorization", ""))
        if not match:
            raise S3Error(403, "AccessDenied", "Access Denied")
        key, scope, region, signed, signature = match.groups()
        # These messages repeat the credentials, as those of some real servers do.
        if key != self.access_key:
            raise S3Error(403, "InvalidAccessKeyId", f"Unknown key {key}", AWSAccessKeyId=key)
        token = headers.get("x-amz-security-token")
        if token != self.session_token:
            raise S3Error(400, "InvalidToken", f"Invalid token {token}")
        if region != self.region:
            raise S3Error(400, "AuthorizationHeaderMalformed", "Wrong region", Region=self.region)
        names = signed.split(";")
        required = {name.lower() for name in headers if name.lower().startswith("x-amz-")}
        required |= {"x-amz-content-sha256"} if service == "s3" else set()
        if not required | {"host", "x-amz-date"} <= set(names):
            raise S3Error(403, "AccessDenied", "Headers are missing or not signed")
        date = headers["x-amz-date"]
        payload = headers.get("x-amz-content-sha256", hashlib.sha256(body).hexdigest())
        pairs = sorted((urllib.parse.quote(name, safe=""), urllib.parse.quote(value, safe=""))
                       for name, value in query.items())
        lines = [name + ":" + ",".join(" ".join(v.split()) for v in headers.get_all(name, []))
                 for name in sorted(names)]
        canonical = "\n".join([method, urllib.parse.quote(path), "&".join(map("=".join, pairs)),
                               *lines, "", signed, payload])
        digest = hashlib.sha256(canonical.encode()).hexdigest()
        mac = ("AWS4" + self.secret_key).encode()
        for text in [*scope.split("/"), f"AWS4-HMAC-SHA256\n{date}\n{scope}\n{digest}"]:
            mac = hmac.digest(mac, text.encode(), "sha256")
        if mac.hex() != signature or scope[:8] != date[:8]:
            raise S3Error(403, "SignatureDoesNotMatch", "The signature does not match",
                          AWSAccessKeyId=key, CanonicalRequest=canonical)
        if abs(calendar.timegm(time.strptime(date, "%Y%m%dT%H%M%SZ")) - self._now()) > SKEW_S_MAX:
            code = "RequestTimeTooSkewed" if service == "s3" else "SignatureDoesNotMatch"
            raise S3Error(403, code, "The request time is too far off")
        if payload != hashlib.sha256(body).hexdigest():
            raise S3Error(400, "XAmzContentSHA256Mismatch", "The payload hash does not match")
        if method == "PUT" and "Content-MD5" not in headers:
            raise S3Error(400, "InvalidRequest", "Content-MD5 is required with Object Lock")
        if "Content-MD5" in headers and headers["Content-MD5"] != md5_base64(body):
            raise S3Error(400, "BadDigest", "Content-MD5 does not match")

    def _execute(self, method, target, headers, body):
        """Returns the status, headers and body of the response."""
        path, _, query = target.partition("?")
        path = urllib.parse.unquote(path)
        query = dict(urllib.parse.parse_qsl(query, keep_blank_values=True))
        self._authenticate(method, path, query, headers, body)
        bucket, _, name = path[1:].partition("/")
        if bucket != self.bucket:
            raise S3Error(404, "NoSuchBucket", "The specified bucket does not exist")
        if len(name.encode()) > KEY_BYTES_MAX:
            raise S3Error(400, "KeyTooLongError", "The key is too long")
        if method != "GET" and (self.read_only or name in self.denied):
            raise S3Error(403, "AccessDenied", "Access Denied")
        self.hook(method, name, headers)
        with self.lock:
            if headers.get("If-None-Match") == "*" and name in self.objects:
                raise S3Error(412, "PreconditionFailed", "The object exists")
            if not name and method == "GET" and query.get("list-type") == "2":
                return self._list(query)
            if not name and method == "POST" and "delete" in query and self.has_batch_delete:
                return self._delete_batch(headers, body)
            if name and ("uploads" in query or "uploadId" in query):
                return self._multipart(method, name, query, body)
            if name and method == "GET":
                return self._get(name, headers.get("Range"))
            if name and method == "PUT":
                self.objects[name] = body
                return 200, {"ETag": etag(body)}, b""
            if name and method == "DELETE":
                self.objects.pop(name, None)
                return 204, {}, b""
        raise S3Error(501, "NotImplemented", "The operation is not implemented")

    def _get(self, name, wanted):
        body = self.objects.get(name)
        if body is None:
            raise S3Error(404, "NoSuchKey", "The specified key does not exist", Key=name)
        match = re.fullmatch(r"bytes=(\d+)-(\d*)", wanted or "")
        if not match or self.ignores_range:
            return 200, {}, body
        first, last = int(match[1]), min(int(match[2] or len(body)), len(body) - 1)
        if first >= len(body):
            raise S3Error(416, "InvalidRange", "The requested range is not satisfiable")
        return 206, {"Content-Range": f"bytes {first}-{last}/{len(body)}"}, body[first:last + 1]

    def _list(self, query):
        prefix, delimiter = query.get("prefix", ""), query.get("delimiter")
        after = query.get("start-after", "")
        if "continuation-token" in query:
            after = base64.b64decode(query["continuation-token"][3:]).decode()
        entries = {}  # Name: size, or None for a common prefix.
        for name, body in self.objects.copy().items():
            if name.startswith(prefix):
                head, found, _ = name[len(prefix):].partition(delimiter or "\0")
                entries[prefix + head + found] = None if found else len(body)
        for name in self.deleted or ():
            head, found, _ = name.removeprefix(prefix).partition("/")
            if name.startswith(prefix) and found:
                entries[prefix + head + found] = None
        names = sorted(name for name in entries if name > after)
        page = names[:min(self.page_size, int(query.get("max-keys", KEYS_MAX)), KEYS_MAX)]
        content = elements(Name=self.bucket, KeyCount=len(page),
                           IsTruncated=str(len(page) < len(names)).lower())
        encoded = query.get("encoding-type") == "url"
        if encoded:
            content += elements(EncodingType="url")

        def encode(name):
            return urllib.parse.quote_plus(name, safe="/") if encoded else name
        content += elements(Prefix=encode(prefix))
        if len(page) < len(names):
            token = "+/=" + base64.b64encode(page[-1].encode()).decode()
            content += elements(NextContinuationToken=token)
        content += "".join(f"<Contents>{elements(Key=encode(name), Size=entries[name])}</Contents>"
                           for name in page if entries[name] is not None)
        content += "".join(f"<CommonPrefixes>{elements(Prefix=encode(name))}</CommonPrefixes>"
                           for name in page if entries[name] is None)
        return 200, {}, document("ListBucketResult", content)

    def _delete_batch(self, headers, body):
        if "Content-MD5" not in headers:
            raise S3Error(400, "InvalidRequest", "Missing required header: Content-MD5")
        request = parse(body)
        names = [key.text for key in request.findall("{*}Object/{*}Key")]
        if not 1 <= len(names) <= KEYS_MAX:
            raise S3Error(400, "MalformedXML", "Wrong number of keys")
        content = ""
        for name in names:
            if name in self.denied:
                content += f"<Error>{elements(Key=name, Code='AccessDenied')}</Error>"
                continue
            self.objects.pop(name, None)
            if request.findtext("{*}Quiet") != "true":
                content += f"<Deleted>{elements(Key=name)}</Deleted>"
        return 200, {}, document("DeleteResult", content)

    def _multipart(self, method, name, query, body):
        if method == "POST" and "uploads" in query:
            upload = f"upload+/={self._random.getrandbits(64)}"
            self.uploads[upload] = (name, {})
            return 200, {}, document("InitiateMultipartUploadResult", elements(UploadId=upload))
        upload = query.get("uploadId")
        owner, parts = self.uploads.get(upload, (None, None))
        if owner != name:
            raise S3Error(404, "NoSuchUpload", "The specified upload does not exist")
        if method == "DELETE":
            del self.uploads[upload]
            return 204, {}, b""
        if method == "PUT":
            if not 1 <= int(query["partNumber"]) <= PARTS_MAX:
                raise S3Error(400, "InvalidArgument", "The part number is out of range")
            parts[int(query["partNumber"])] = body
            return 200, {"ETag": etag(body)}, b""
        # S3 sends the status of this operation before it knows the result.
        if self._random.random() < self.fault_rate:
            return S3Error(200, "InternalError", "Try again").response()
        listed = [(int(part.findtext("{*}PartNumber")), part.findtext("{*}ETag"))
                  for part in parse(body).findall("{*}Part")]
        if not listed or listed != sorted(set(listed)):
            raise S3Error(400, "InvalidPartOrder", "The parts are not in ascending order")
        if any(number not in parts or etag(parts[number]) != tag for number, tag in listed):
            raise S3Error(400, "InvalidPart", "A part was not found")
        if any(len(parts[number]) < PART_BYTES_MIN for number, _ in listed[:-1]):
            raise S3Error(400, "EntityTooSmall", "A part is too small")
        self.objects[name] = b"".join(parts[number] for number, _ in listed)
        del self.uploads[upload]
        self.multipart_uploads += 1
        return 200, {}, document("CompleteMultipartUploadResult", elements(Key=name))


class _Server(http.server.ThreadingHTTPServer):
    request_queue_size = 128


class _Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def handle(self):
        with self.server.mock.lock:
            self.server.mock.connections += 1
        try:
            super().handle()
        except OSError:
            pass  # The client has closed the connection.

    def log_message(self, *arguments):
        pass

    def cut(self):
        self.close_connection = True
        self.connection.shutdown(socket.SHUT_RDWR)

    def serve(self):
        mock = self.server.mock
        fault = mock._next_fault()
        while mock.stalled and not mock.down:
            time.sleep(0.02)
        if mock.down or fault == "cut_before":
            return self.cut()
        length = int(self.headers.get("Content-Length", 0))
        body = self.rfile.read(length)
        if len(body) < length:
            return self.cut()
        if fault == "delay":
            time.sleep(0.1)
        try:
            if fault == "internal_error":
                raise S3Error(500, "InternalError", "Try again")
            if fault == "slow_down":
                raise S3Error(503, "SlowDown", "Reduce the request rate")
            if self.command in ("PUT", "POST") and "Content-Length" not in self.headers:
                raise S3Error(411, "MissingContentLength", "Content-Length is required")
            status, headers, body = mock._execute(self.command, self.path, self.headers, body)
        except S3Error as error:
            status, headers, body = error.response()
        if fault == "cut_after":
            return self.cut()
        self.send_response_only(status)
        self.send_header("Date", email.utils.formatdate(mock._now(), usegmt=True))
        for name, value in {**headers, "Content-Length": len(body)}.items():
            self.send_header(name, value)
        self.end_headers()
        if fault == "cut_response":
            self.wfile.write(body[:len(body) // 2])
            return self.cut()
        self.wfile.write(body)

    do_GET = do_PUT = do_POST = do_DELETE = serve
