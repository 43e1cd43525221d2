"""../writer with redis-py: writer.py plain|cluster|sentinel HOST:PORT PREFIX PASSWORD"""

import itertools
import select
import sys
import time

import redis

mode, address, prefix, password = sys.argv[1:]
host, port = address.split(":")
if mode == "sentinel":
    sentinel = redis.Sentinel([(host, int(port))], sentinel_kwargs={"password": password})
    client = sentinel.master_for("mymaster", password=password)
else:
    client = (redis.RedisCluster if mode == "cluster" else redis.Redis)(host=host, port=int(port), password=password)

for i in itertools.count():
    input_ended, _, _ = select.select([sys.stdin], [], [], 0.025)
    if input_ended:
        break
    key, start, result = f"{prefix}:{i}", time.monotonic(), "ok"
    try:
        client.set(key, key)
    except Exception as error:
        result = repr(error)
    print(key, round((time.monotonic() - start) * 1000), result, flush=True)
