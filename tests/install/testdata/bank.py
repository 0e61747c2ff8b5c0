# Usage: bank.py run|audit KIND NAME
# A bank in one of several databases. Its commits have the numbers 1, 2, 3 and so on.
# "audit" prints the number of the last commit, and fails if the data is damaged or breaks the invariant.
# "run" audits, and then commits: ten times a second, or without a rest while /var/log/bank/NAME.heavy exists.
# It notes the number and the time of each acknowledged commit in /var/log/bank/NAME.
import os
import pwd
import random
import socket
import sqlite3
import subprocess
import sys
import time


def expect(what, got, want):
    if got != want:
        sys.exit(f"{what}: got {str(got)[:500]}, want {str(want)[:100]}")


def when_up(connect, refusal):
    while True:
        try:
            return connect()
        except refusal:
            time.sleep(0.3)


class SQL:
    """A commit moves money between two of the accounts, which have 20 MB. The sum stays 0, and each move is counted."""

    accounts = 20000

    def query(self, text):
        self.cursor.execute(text)
        return [tuple(row) for row in self.cursor.fetchall()] if self.cursor.description else []

    def create(self):
        if self.query(self.find_table):
            return
        self.query("begin")
        self.query("create table accounts (id int primary key, balance int, moves int, pad text)")
        self.query("create index by_balance on accounts (balance)")
        for first in range(0, self.accounts, 500):
            rows = (f"({i}, 0, 0, '{os.urandom(450).hex()}')" for i in range(first, first + 500))
            self.query("insert into accounts values " + ",".join(rows))
        self.query("create table commits (n int)")
        self.query("insert into commits values (0)")
        self.query("commit")

    def commit(self, n):
        self.query("begin")
        amount = random.randint(1, 1000)
        for change in (amount, -amount):
            self.query(f"update accounts set balance = balance + {change}, moves = moves + 1 where id = {random.randrange(self.accounts)}")
        self.query(f"update commits set n = {n}")
        self.query("commit")

    def audit(self):
        self.check_files()
        [(n,)] = self.query("select n from commits")
        expect("accounts, sum and moves", self.query("select count(*), sum(balance), sum(moves) from accounts"), [(self.accounts, 0, 2 * n)])
        return n


class SQLite(SQL):
    find_table = "select 1 from sqlite_master where name = 'commits'"

    def __init__(self, name, journal):
        if name == "large":  # 30 MB
            self.accounts = 30000
        self.cursor = sqlite3.connect(f"/srv/{name}/bank.db", isolation_level=None).cursor()
        expect("the journal", self.query("pragma journal_mode = " + journal), [(journal,)])

    def check_files(self):
        expect("integrity_check", self.query("pragma integrity_check"), [("ok",)])


class PostgreSQL(SQL):
    find_table = "select 1 from pg_tables where tablename = 'commits'"

    def __init__(self):
        import psycopg2

        os.setuid(pwd.getpwnam("postgres").pw_uid)
        db = when_up(lambda: psycopg2.connect("dbname=postgres"), psycopg2.OperationalError)
        db.autocommit = True
        self.cursor = db.cursor()

    def check_files(self):
        self.query("create extension if not exists amcheck")
        expect("verify_heapam", self.query("select * from verify_heapam('accounts')"), [])
        self.query("select bt_index_check('accounts_pkey', true), bt_index_check('by_balance', true)")


class MariaDB(SQL):
    find_table = "show tables like 'commits'"

    def __init__(self):
        import pymysql

        db = when_up(lambda: pymysql.connect(unix_socket="/run/mysqld/mysqld.sock", user="root", autocommit=True), pymysql.OperationalError)
        self.cursor = db.cursor()
        self.query("create database if not exists bank")
        self.query("use bank")

    def check_files(self):
        expect("check table", self.query("check table accounts"), [("bank.accounts", "check", "status", "OK")])


class Slapd:
    """A commit can change only one entry. It replaces the oldest number, so the entries have the latest numbers without a gap."""

    entries = 1000

    def __init__(self):
        import ldap

        def connect():
            server = ldap.initialize("ldapi:///")
            server.sasl_external_bind_s()
            return server

        self.ldap, self.server = ldap, when_up(connect, ldap.SERVER_DOWN)
        [(config, keys)] = self.server.search_s("cn=config", ldap.SCOPE_ONELEVEL, "(olcSuffix=*)", ["olcSuffix", "olcRootDN"])
        self.suffix = keys["olcSuffix"][0].decode()
        self.server.modify_s(config, [(ldap.MOD_REPLACE, "olcRootPW", b"bank")])  # the package has made a random one
        self.server.simple_bind_s(keys["olcRootDN"][0].decode(), "bank")

    def entry(self, n):
        return f"cn={n * 387 % self.entries},{self.suffix}"

    def values(self, n):
        return [("sn", str(n).encode()), ("description", os.urandom(2000).hex().encode())]

    def numbers(self):
        found = self.server.search_s(self.suffix, self.ldap.SCOPE_ONELEVEL, "(objectClass=person)", ["sn"])
        return sorted(int(keys["sn"][0]) for _, keys in found)

    def create(self):
        if not self.numbers():
            for n in range(1 - self.entries, 1):
                self.server.add_s(self.entry(n), [("objectClass", b"person")] + self.values(n))

    def commit(self, n):
        self.server.modify_s(self.entry(n), [(self.ldap.MOD_REPLACE, key, value) for key, value in self.values(n)])

    def audit(self):
        numbers = self.numbers()
        n = numbers[-1]
        expect("the numbers", numbers, list(range(n + 1 - self.entries, n + 1)))
        return n


class Git:
    """A commit moves money between two files, and is pushed to the daemon."""

    served, clone, url = "/srv/git/bank", "/var/tmp/clone", "git://127.0.0.1/bank"

    def git(self, repository, *args, text=None):
        return subprocess.run(["git", "-C", repository, *args], input=text, stdout=subprocess.PIPE, text=True, check=True).stdout

    def balances(self, repository):
        return {name: int(balance) for _, name, balance in (line.split(":") for line in self.git(repository, "grep", ".", "main").split())}

    def create(self):
        when_up(lambda: socket.create_connection(("127.0.0.1", 9418)), OSError).close()
        is_new = not os.path.exists(self.served)
        if is_new:
            self.git("/", "init", "-q", "--bare", "-b", "main", self.served)
        self.git("/", "clone", "-q", "--bare", self.url, self.clone)
        self.accounts = {str(i): 0 for i in range(100)} if is_new else self.balances(self.clone)
        if is_new:
            self.push(0, self.accounts)

    def push(self, n, names):
        script = f"commit refs/heads/main\ncommitter bank <bank@example.org> now\ndata <<END\n{n}\nEND\n"
        script += "from refs/heads/main^0\n" if n else ""
        script += "".join(f"M 644 inline {name}\ndata <<END\n{self.accounts[name]}\nEND\n" for name in names)
        self.git(self.clone, "fast-import", "--quiet", "--date-format=now", text=script)
        self.git(self.clone, "push", "-q", self.url, "main")

    def commit(self, n):
        payer, payee = random.sample(list(self.accounts), 2)
        self.accounts[payer] -= n
        self.accounts[payee] += n
        self.push(n, (payer, payee))

    def audit(self):
        self.git(self.served, "fsck", "--full", "--no-dangling")
        expect("the sum", sum(self.balances(self.served).values()), 0)
        n = int(self.git(self.served, "log", "-1", "--format=%s", "main"))
        expect("the commits", int(self.git(self.served, "rev-list", "--count", "main")), n + 1)
        return n


class Orders(SQLite):
    """Each commit goes here first, and then to the app ledger. So the ledger is never ahead, and at most one commit behind."""

    def __init__(self):
        super().__init__("orders", "wal")

    def create(self):
        super().create()
        self.ledger = when_up(lambda: socket.create_connection(("127.0.0.1", 7000)), OSError).makefile("rw")
        booked = int(self.ledger.readline())
        if self.compare(booked) > booked:
            self.book(booked + 1)

    def book(self, n):
        print(n, file=self.ledger, flush=True)
        expect("the answer of the ledger", self.ledger.readline(), f"{n}\n")

    def commit(self, n):
        super().commit(n)
        self.book(n)

    def compare(self, booked):
        n = super().audit()
        if n - booked not in (0, 1):
            sys.exit(f"the orders have {n} commits, and the ledger has {booked}")
        return n

    def audit(self):
        if hasattr(self, "ledger"):  # create() has compared them
            return super().audit()
        return self.compare(SQLite("ledger", "wal").audit())


class Pair(PostgreSQL):
    """Each commit goes to PostgreSQL first, and then to SQLite. So SQLite is never ahead, and at most one commit behind."""

    def __init__(self):
        super().__init__()
        self.second = SQLite("pair", "wal")

    def create(self):
        super().create()
        self.second.create()
        n = self.audit()
        if self.second.audit() < n:
            self.second.commit(n)

    def commit(self, n):
        super().commit(n)
        self.second.commit(n)

    def audit(self):
        n, second = super().audit(), self.second.audit()
        if n - second not in (0, 1):
            sys.exit(f"PostgreSQL has {n} commits, and SQLite has {second}")
        return n


def serve_ledger():
    bank = SQLite("ledger", "wal")
    bank.create()
    server = socket.create_server(("127.0.0.1", 7000))
    while True:
        orders = server.accept()[0].makefile("rw")
        print(bank.audit(), file=orders, flush=True)
        while line := orders.readline():
            bank.commit(int(line))
            print(int(line), file=orders, flush=True)


def connect(kind, name):
    if kind in ("wal", "delete"):
        return SQLite(name, kind)
    return {"postgresql": PostgreSQL, "mariadb": MariaDB, "slapd": Slapd, "git": Git, "orders": Orders, "pair": Pair}[kind]()


def run(kind, name):
    notes = open("/var/log/bank/" + name, "a", buffering=1)
    bank = connect(kind, name)
    bank.create()
    n = bank.audit()
    while True:
        n += 1
        bank.commit(n)
        notes.write(f"{n} {time.time_ns()}\n")
        if not os.path.exists(f"/var/log/bank/{name}.heavy"):
            time.sleep(0.1)


action, kind, name = sys.argv[1:]
if kind == "ledger":
    serve_ledger()
elif action == "run":
    run(kind, name)
else:
    print(connect(kind, name).audit())
