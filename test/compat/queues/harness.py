"""What the programs for Python share. See queues_test.go for what a program does."""

import json
import os
import sys
import time

setup = json.loads(sys.argv[1])
url = f"redis://{setup['host']}:{setup['port']}/{setup['database']}"


def report(event, what):
    os.write(1, (json.dumps({"event": event, "id": str(what)}) + "\n").encode())


def add_one(add):
    """Calls add, which returns a job, until it succeeds."""
    while True:
        try:
            return report("added", add().id)
        except Exception as error:
            report("error", repr(error))
            time.sleep(0.05)
