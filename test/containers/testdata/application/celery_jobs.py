"""A Celery producer and worker. See program in workload_test.go."""

import itertools
import os
import time

from celery import Celery

app = Celery("celery_jobs", broker=os.environ["REDIS_URL"])


def report(line: str) -> None:
    os.write(1, f"{line}\n".encode())


@app.task(name="job")
def job(number: int) -> None:
    report(f"done {number}")


def produce() -> None:
    for number in itertools.count(1):
        try:
            job.delay(number)
            report(f"acknowledged {number}")
        except Exception as error:
            report(f"error {error!r}")
        time.sleep(0.1)


if os.fork() == 0:
    produce()
else:
    app.Worker(concurrency=1, loglevel="WARNING", quiet=True).start()
