# An app on SQLite: PUT stores a row, and GET returns it. SIGTERM ends it at once, so the latest rows are only in the WAL.
import socketserver
import sqlite3
from http.server import BaseHTTPRequestHandler

db = sqlite3.connect("/srv/db/rows.db", isolation_level=None)
assert db.execute("pragma journal_mode = wal").fetchone() == ("wal",)
assert db.execute("pragma integrity_check").fetchone() == ("ok",)
db.execute("create table if not exists rows (name primary key, body)")


class Handler(BaseHTTPRequestHandler):
    timeout = 1

    def do_PUT(self):
        body = self.rfile.read(int(self.headers["Content-Length"]))
        db.execute("insert into rows values (?, ?)", (self.path, body))
        self.send_response_only(201)
        self.end_headers()

    def do_GET(self):
        row = db.execute("select body from rows where name = ?", (self.path,)).fetchone()
        self.send_response_only(200 if row else 404)
        self.end_headers()
        self.wfile.write(row[0] if row else b"")


socketserver.TCPServer.allow_reuse_address = True
socketserver.TCPServer(("", 8080), Handler).serve_forever()
