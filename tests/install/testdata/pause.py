"""Catches a pause of a slice, and stops the node in it. Arguments: the slice, a file that the app appends to, the node's
process, and a shell command that must meet the pause."""
import os
import signal
import subprocess
import sys
import time

cgroup, log, node, command = sys.argv[1], sys.argv[2], int(sys.argv[3]), sys.argv[4]


def has(file, text):
    try:
        with open(f"{cgroup}/{file}") as f:
            return text in f.read()
    except OSError:
        return False


def paused():
    return has("cgroup.freeze", "1")


def wait(what, seconds, ok):
    end = time.monotonic() + seconds
    while not ok():
        if time.monotonic() > end:
            sys.exit(f"not within {seconds} s: {what}")
        time.sleep(0.001)


def meet():
    """Returns the command's process, or None if the pause was over too soon."""
    time.sleep(0.02)
    size = os.path.getsize(log)
    time.sleep(0.03)
    has_written = os.path.getsize(log) != size
    if not paused():
        return None
    if has_written:
        sys.exit("the app has written during a pause")
    other = subprocess.Popen(command, shell=True)
    wait("the app thaws while its node hangs", 10, lambda: not paused())
    return other


for _ in range(20):
    wait("a pause", 60, lambda: paused() and has("cgroup.events", "frozen 1"))
    os.kill(node, signal.SIGSTOP)
    try:
        other = meet()
    finally:
        try:
            os.kill(node, signal.SIGCONT)
        except ProcessLookupError:  # the command has killed it
            pass
    if other:
        sys.exit(other.wait())
sys.exit("each pause was too short to look at it")
