"""Publishes with RedisCluster, which finds the node for a channel through COMMAND."""

import sys

from redis.cluster import RedisCluster

host, port = sys.argv[1].rsplit(":", 1)
client = RedisCluster(host=host, port=int(port))

for i in range(10):
    channel = f"{sys.argv[2]}{i}"
    subscriber = client.pubsub()
    subscriber.subscribe(channel)
    assert subscriber.get_message(timeout=60)["type"] == "subscribe"
    assert client.publish(channel, "hello") == 1
    assert subscriber.get_message(timeout=60)["data"] == b"hello"
    subscriber.close()

    if hasattr(client, "spublish"):
        subscriber, node = client.pubsub(), client.get_node_from_key(channel)
        subscriber.ssubscribe(channel)
        assert subscriber.get_sharded_message(timeout=60, target_node=node)["type"] == "ssubscribe"
        assert client.spublish(channel, "hello") == 1
        assert subscriber.get_sharded_message(timeout=60, target_node=node)["data"] == b"hello"
        subscriber.close()
