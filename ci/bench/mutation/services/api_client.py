"""An HTTP client with a timeout."""

import json
import os
import urllib.error
import urllib.request
from http.client import HTTPException

from runtime import Client, RetriableError, Row, request

TIMEOUT_SECONDS = 5


class Api(Client):
    @request
    def post(self, path: str, body: Row, idempotency_key: str | None = None) -> None:
        status = self.send(path, body, idempotency_key)
        if status >= 300:
            raise RetriableError(f"status {status}")

    @request
    def send(self, path: str, body: Row, idempotency_key: str | None = None) -> int:
        """Posts the body, and returns the response's status."""
        headers = {"Content-Type": "application/json"}
        if idempotency_key:
            headers["Idempotency-Key"] = idempotency_key
        url = os.environ["API_URL"] + path
        http_request = urllib.request.Request(url, json.dumps(body).encode(), headers)
        try:
            with urllib.request.urlopen(http_request, timeout=TIMEOUT_SECONDS) as response:
                return int(response.status)
        except urllib.error.HTTPError as error:
            error.close()
            return error.code
        except (OSError, HTTPException) as error:
            raise RetriableError(error) from error
