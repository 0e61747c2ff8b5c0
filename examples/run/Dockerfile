FROM python:3-slim
# Use the version that "docker load" has printed.
COPY --from=regent:0.8.0 /usr/bin/regent /usr/bin/regent
COPY worker.py /opt/worker.py
USER 65534
# The JSON form starts no shell, so regent gets the signals.
ENTRYPOINT ["regent", "run", "container-worker", "--on-lost", "USR1", "--", "python3", "/opt/worker.py"]
