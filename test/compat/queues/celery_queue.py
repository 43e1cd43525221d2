"""Celery: one worker with a prefork pool of inFlight processes."""

import signal

from celery import Celery, signals
from celery.worker import state

from harness import add_one, report, setup, url

app = Celery("celery_queue", broker=url)
app.conf.task_default_queue = setup["queue"]
if setup["sentinels"]:
    app.conf.broker_url = ";".join(f"sentinel://{s['host']}:{s['port']}/{setup['database']}" for s in setup["sentinels"])
    app.conf.broker_transport_options = {"master_name": "mymaster", **({"socket_timeout": 2} if setup["detectHangs"] else {})}


@app.task(bind=True, name="send")
def send(self, to):
    report("done", self.request.id)
    add_one(lambda: send.delay(to))


@signals.worker_ready.connect
def stop_between_events(**_):
    """Celery's own handler raises an exception wherever SIGTERM interrupts the worker, also halfway through a task's dispatch."""
    signal.signal(signal.SIGTERM, lambda *_: setattr(state, "should_stop", 0))


if setup["inFlight"] == 0:
    add_one(lambda: send.delay("alice@example.com"))
else:
    app.Worker(concurrency=setup["inFlight"], hostname=setup["queue"], loglevel="ERROR", quiet=True).start()
