"""Celery: one worker with a prefork pool of inFlight processes."""

from celery import Celery

from harness import add_one, report, setup, url

app = Celery("celery_queue", broker=url)
app.conf.task_default_queue = setup["queue"]


@app.task(bind=True, name="send")
def send(self, to):
    report("done", self.request.id)
    add_one(lambda: send.delay(to))


if setup["inFlight"] == 0:
    add_one(lambda: send.delay("alice@example.com"))
else:
    app.Worker(concurrency=setup["inFlight"], hostname=setup["queue"], loglevel="ERROR", quiet=True).start()
