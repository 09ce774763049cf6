"""An HTTP client with a timeout."""

import json
import os
import urllib.request
from http.client import HTTPException

from runtime import Client, RetriableError, Row, request

TIMEOUT_SECONDS = 5


class Api(Client):
    @request
    def post(self, path: str, body: Row, idempotency_key: str | None = None) -> None:
        headers = {"Content-Type": "application/json"}
        if idempotency_key:
            headers["Idempotency-Key"] = idempotency_key
        url = os.environ["API_URL"] + path
        http_request = urllib.request.Request(url, json.dumps(body).encode(), headers)
        try:
            urllib.request.urlopen(http_request, timeout=TIMEOUT_SECONDS).close()
        except (OSError, HTTPException) as error:
            raise RetriableError(error) from error
