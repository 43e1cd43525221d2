"""RQ: inFlight workers, each of which forks for every job."""

import os
import signal

from redis import Redis
from rq import Queue, Worker, get_current_job

from harness import add_one, report, setup, url

queue = Queue(setup["queue"], connection=Redis.from_url(url))


def send(to):
    report("done", get_current_job().id)
    add(to)


def add(to):
    add_one(lambda: queue.enqueue("__main__.send", to))


def work():
    workers = []
    for _ in range(setup["inFlight"]):
        workers.append(os.fork())
        if workers[-1] == 0:
            return Worker([queue], connection=queue.connection).work(logging_level="ERROR")
    signal.signal(signal.SIGTERM, lambda *_: [os.kill(worker, signal.SIGTERM) for worker in workers])
    for worker in workers:
        os.waitpid(worker, 0)


if setup["inFlight"] == 0:
    add("alice@example.com")
else:
    work()
