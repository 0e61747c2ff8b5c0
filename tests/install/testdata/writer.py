"""writer.py sqlite|postgresql fill|run ROWS: a table with rows of 2 kB, of which 30 random ones change in each second."""
import random, socket, sqlite3, sys, time

kind, action, rows = sys.argv[1], sys.argv[2], int(sys.argv[3])


def connect():
    if kind == "sqlite":  # without WAL, each commit changes the large file
        return sqlite3.connect("/srv/db/data.db", isolation_level=None).cursor()
    import psycopg2
    db = psycopg2.connect("dbname=postgres")
    db.autocommit = True
    return db.cursor()


def change(db):
    db.execute(f"update a set n = n + 1 where id = {random.randint(1, rows)}")


db = connect()
if action == "fill" and kind == "sqlite":
    db.execute("pragma journal_mode = off")
    db.execute("create table a(id integer primary key, n int, pad blob)")
    db.execute(f"with recursive c(i) as (select 1 union all select i + 1 from c where i < {rows}) insert into a select i, 0, randomblob(1900) from c")
elif action == "fill":
    db.execute(f"create table a as select i as id, 0 as n, repeat(md5(i::text), 59) as pad from generate_series(1, {rows}) i")
    db.execute("alter table a add primary key (id)")
    db.execute("vacuum freeze a")
else:
    if kind == "postgresql" and socket.gethostname() == "a":  # this fills the server's cache with changed pages
        db.execute("set synchronous_commit = off")
        for _ in range(10_000):
            change(db)
        db.execute("reset synchronous_commit")
    with open("/var/log/commits", "a", buffering=1) as notes:
        while True:
            due = time.monotonic() + 1 / 30
            change(db)
            print(time.time_ns() // 1_000_000, file=notes)
            time.sleep(max(due - time.monotonic(), 0))
