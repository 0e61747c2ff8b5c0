"""A client of the NATS server on the hub. "work" joins a queue group and notes each message. "send" publishes 200 messages."""
import socket
import sys

server = socket.create_connection(("10.0.0.99", 4333))


def say(*lines):
    server.sendall("".join(line + "\r\n" for line in lines).encode())


say('CONNECT {"verbose": false}')
if sys.argv[1] == "send":
    for _ in range(200):
        say("PUB tasks 4", "task")
else:
    say("SUB tasks members 1")
say("PING")

for line in server.makefile():
    word = line.strip()
    if word == "PING":
        say("PONG")
    elif word == "PONG" and sys.argv[1] == "send":
        break
    elif word in ("PONG", "task"):
        with open("/run/member", "a") as notes:
            print(word, file=notes)
