"""Appends each request to the file `heard`, as one line: its time, its path and its body."""

import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path


class Receiver(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        body = self.rfile.read(int(self.headers.get("Content-Length", 0))).decode()
        with Path("heard").open("a") as heard:
            heard.write(f"{time.time():.0f} {self.path} {body}\n")
        self.send_response(204)
        self.end_headers()

    def do_POST(self) -> None:
        self.do_GET()


ThreadingHTTPServer(("192.168.99.254", 8080), Receiver).serve_forever()
