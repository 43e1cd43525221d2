"""The typical work of app_test.go with redis-py."""

import json
import sys
from uuid import uuid4

from redis import Redis, Sentinel
from redis.cluster import ClusterNode, RedisCluster
from redis.exceptions import RedisClusterException

from serve import serve

setup = json.loads(sys.argv[1])
addresses = [node.rsplit(":", 1) for node in setup["nodes"]]
secured = {"ssl": True, "ssl_ca_certs": setup["ca"], "password": setup["password"]} if setup["ca"] else {}


def connect():
    if setup["sentinel"]:
        timeouts = {"socket_timeout": 2} if setup["detectHangs"] else {}
        return Sentinel(addresses, **timeouts).master_for("mymaster")
    if not setup["cluster"]:
        return Redis(*addresses[0], **secured, db=setup["database"], client_name=setup["name"], health_check_interval=1)
    nodes = [ClusterNode(*address) for address in addresses]
    return RedisCluster(startup_nodes=nodes, **secured, read_from_replicas=setup["replicas"], client_name=setup["name"])


client = connect()


def save(key, data, lifetime):
    return client.set(key, data, px=lifetime)


def load(key, lifetime):
    return client.getex(key, px=lifetime)


def fetch(key, lifetime, computed):
    cached = client.get(key)
    if cached is None:
        client.set(key, computed, px=lifetime)
        return computed
    return cached


def lock(key, lifetime):
    token = uuid4().bytes
    return token if client.set(key, token, px=lifetime, nx=True) else None


def unlock(key, token):
    with master_of(key).pipeline() as tx:
        tx.watch(key)
        if tx.get(key) != token:
            return False
        tx.multi()
        tx.delete(key)
        return tx.execute() == [1]


def allow(key, limit, window):
    with master_of(key).pipeline() as tx:
        tx.set(key, 0, px=window, nx=True)
        tx.incr(key)
        return tx.execute()[1] <= limit


def count(*keys):
    if setup["cluster"]:
        return count_in_cluster(*keys)
    with client.pipeline(transaction=False) as pipeline:
        for key in keys:
            pipeline.incr(key)
        return pipeline.execute()


def count_in_cluster(*keys):
    """When a node dies, pipelines of redis-py 4.3 go on asking it, and a client may fail to look for the others."""
    global client
    try:
        return [client.incr(key) for key in keys]
    except RedisClusterException:
        client = connect()
        raise


def find(prefix):
    return list(client.scan_iter(match=prefix + b"*"))


def master_of(key):
    """Transactions go to one node."""
    return client.get_redis_connection(client.get_node_from_key(key)) if setup["cluster"] else client


serve(globals())
