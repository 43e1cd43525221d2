"""Celery: one worker with a prefork pool of inFlight processes."""

from celery import Celery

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


if setup["inFlight"] == 0:
    add_one(lambda: send.delay("alice@example.com"))
else:
    app.Worker(concurrency=setup["inFlight"], hostname=setup["queue"], loglevel="ERROR", quiet=True).start()
