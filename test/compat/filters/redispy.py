"""The Bloom filter API of redis-py, on a plain port and a cluster port."""
import sys

import redis

plain, cluster, protocol = sys.argv[1], sys.argv[2], int(sys.argv[3])


def equal(got, want):
    assert got == want, f"got {got!r}, want {want!r}"


for kind, addr, options in (
    (redis.Redis, plain, {"protocol": protocol}),
    (redis.Redis, plain, {}),
    (redis.RedisCluster, cluster, {"protocol": protocol}),
):
    client = kind.from_url(f"redis://{addr}", **options)
    bf = client.bf()
    equal(bf.create("seen", 0.01, 2, expansion=4), True)
    equal(bf.add("seen", "a"), 1)
    equal(bf.madd("seen", "a", "b", "c"), [0, 1, 1])
    equal(bf.exists("seen", "c"), 1)
    equal(bf.mexists("seen", "b", "z"), [1, 0])
    equal(bf.card("seen"), 3)
    info = bf.info("seen")
    if isinstance(info, dict):
        equal((info[b"Capacity"], info[b"Number of filters"], info[b"Expansion rate"]), (10, 2, 4))
    else:
        equal((info.capacity, info.filterNum, info.expansionRate), (10, 2, 4))
    equal(bf.insert("fixed", ["a", "a"], capacity=10, error=0.001, noScale=True), [1, 0])
    cursor, chunk = bf.scandump("seen", 0)
    while cursor:
        bf.loadchunk("copy", cursor, chunk)
        cursor, chunk = bf.scandump("seen", cursor)
    equal(bf.mexists("copy", "a", "c", "z"), [1, 1, 0])
    for key in "seen", "fixed", "copy":
        equal(client.delete(key), 1)
