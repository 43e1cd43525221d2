"""See backlogs_test.go for what a program does."""

import json
import sys

from redis import Redis
from rq import Queue
from rq.job import Job

setup = json.loads(sys.argv[1])
queue = Queue(setup["queue"], connection=Redis(setup["host"], setup["port"]))


def fetch_many():
    print(len({job.id for job in Job.fetch_many(queue.job_ids, queue.connection) if job.args == ("alice@example.com",)}))


def requeue():
    """Retries every failed job, like the command `rq requeue --all`."""
    for job_id in queue.failed_job_registry.get_job_ids():
        queue.failed_job_registry.requeue(job_id)


{
    "fetch_many": fetch_many,
    "requeue": requeue,
    "empty": lambda: print(queue.empty()),
    "cleanup": queue.finished_job_registry.cleanup,
    "delete": queue.delete,
}[setup["operation"]]()
