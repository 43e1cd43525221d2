"""Sets one new key after another. The arguments, if any, are the hosts of sentinels. See program in workload_test.go."""

import itertools
import os
import sys
import time

import redis

PAUSE_SECONDS = float(os.environ.get("PAUSE_SECONDS", "0.02"))
OPTIONS = {"client_name": "writer", "socket_timeout": 1}

if sentinels := [(host, 26379) for host in sys.argv[1:]]:
    client = redis.Sentinel(sentinels, **OPTIONS).master_for("mymaster", password="secret")
else:
    client = redis.from_url(os.environ["REDIS_URL"], **OPTIONS)

for number in itertools.count(1):
    try:
        client.set(f"written:{number}", "value")
        print(f"acknowledged {number}\ndone {number}", flush=True)
    except redis.RedisError as error:
        print(f"error {error!r}", flush=True)
    time.sleep(PAUSE_SECONDS)
