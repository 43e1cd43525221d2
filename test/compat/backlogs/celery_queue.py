"""See backlogs_test.go for what a program does."""

import json
import sys

from celery import Celery

setup = json.loads(sys.argv[1])
app = Celery(broker=f"redis://{setup['host']}:{setup['port']}")
app.conf.task_default_queue = setup["queue"]


def delete():
    with app.connection_for_write() as connection:
        queue = app.amqp.queues[setup["queue"]](connection.default_channel)
        queue.declare()
        queue.delete()


{"purge": lambda: print(app.control.purge()), "delete": delete}[setup["operation"]]()
