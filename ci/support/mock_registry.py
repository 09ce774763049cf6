"""Usage: mock_registry.py USER:PASSWORD. Serve an empty image under any name; print the port."""

import base64
import gzip
import hashlib
import json
import socket
import sys
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer


def digest(content: bytes) -> str:
    return "sha256:" + hashlib.sha256(content).hexdigest()


def descriptor(kind: str, content: bytes) -> dict[str, object]:
    media_type = f"application/vnd.docker.{kind}"
    return {"mediaType": media_type, "size": len(content), "digest": digest(content)}


EMPTY_TAR = bytes(1024)
LAYER = gzip.compress(EMPTY_TAR)
ROOTFS = {"type": "layers", "diff_ids": [digest(EMPTY_TAR)]}
CONFIG = json.dumps({"architecture": "amd64", "os": "linux", "rootfs": ROOTFS}).encode()
BLOBS = {digest(blob): blob for blob in (CONFIG, LAYER)}
MANIFEST_TYPE = "application/vnd.docker.distribution.manifest.v2+json"
MANIFEST = {
    "schemaVersion": 2,
    "mediaType": MANIFEST_TYPE,
    "config": descriptor("container.image.v1+json", CONFIG),
    "layers": [descriptor("image.rootfs.diff.tar.gzip", LAYER)],
}
REJECTED = {"errors": [{"code": "UNAUTHORIZED", "message": "the mock rejects this login"}]}


class Registry(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        login = "Basic " + base64.b64encode(sys.argv[1].encode()).decode()
        if self.headers["Authorization"] != login:
            self.respond(401, "application/json", json.dumps(REJECTED).encode())
        elif "/manifests/" in self.path:
            self.respond(200, MANIFEST_TYPE, json.dumps(MANIFEST).encode())
        else:
            self.respond(200, "application/octet-stream", BLOBS.get(self.path.split("/")[-1], b""))

    def do_HEAD(self) -> None:
        self.do_GET()

    def respond(self, status: int, media_type: str, body: bytes) -> None:
        self.send_response(status)
        self.send_header("WWW-Authenticate", 'Basic realm="mock"')
        self.send_header("Content-Type", media_type)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        if self.command == "GET":
            self.wfile.write(body)

    def handle(self) -> None:
        # The engine tries TLS first. Its handshake need not contain a line break.
        if self.connection.recv(1, socket.MSG_PEEK) == b"\x16":
            self.connection.recv(65536)
            self.wfile.write(b"HTTP/1.0 400 Bad Request\r\n\r\n")
        else:
            super().handle()


if __name__ == "__main__":
    with ThreadingHTTPServer(("127.0.0.1", 0), Registry) as server:
        print(server.server_port, flush=True)
        server.serve_forever()
