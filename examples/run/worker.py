"""A program that must never run twice. Start it with:

    regent run worker --on-lost USR1 -- python3 worker.py
"""

import os
import signal
import sys
import time

# Each new instance gets a higher epoch. Send it with every write, so that your database can refuse an old instance.
epoch = int(os.environ["REGENT_EPOCH"])


def say(text):
    print(f"epoch {epoch}: {text}", flush=True)


def on_lost(*_):
    # SIGKILL follows very soon. Drop the work: the next instance continues it.
    say("lost the lease")
    sys.exit(1)


def on_stop(*_):
    # The lease is still valid, so there is time to finish the work.
    say("stopped")
    sys.exit(0)


signal.signal(signal.SIGUSR1, on_lost)
signal.signal(signal.SIGTERM, on_stop)
signal.signal(signal.SIGINT, on_stop)

while True:
    say("working")
    time.sleep(1)
