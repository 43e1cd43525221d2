"""The JSON API of redis-py, on a plain port and a cluster port."""
import sys

import redis

plain, cluster, protocol = sys.argv[1], sys.argv[2], int(sys.argv[3])
user = {"name": "Zoë 🚲", "id": 2**63 - 1, "age": 30, "active": True, "tags": ["a"], "address": {"city": "Oslo"}}


def equal(got, want):
    assert got == want, f"got {got!r}, want {want!r}"


for kind, addr, a, b in (redis.Redis, plain, "a", "b"), (redis.RedisCluster, cluster, "{user}a", "{user}b"):
    client = kind.from_url(f"redis://{addr}", protocol=protocol, decode_responses=True)
    json = client.json()
    equal(json.set(a, "$", user), True)
    equal(json.set(a, "$", {}, nx=True), None)
    equal(list(json.get(a).items()), list(user.items()))
    equal(json.get(a, "$.age", "$..city"), {"$.age": [30], "$..city": ["Oslo"]})
    equal(json.type(a, ".age"), "integer" if protocol == 2 else ["integer"])
    equal(json.numincrby(a, ".age", 1), 31 if protocol == 2 else [31])
    equal(json.numincrby(a, "$.age", 0.5), [31.5])
    equal(json.toggle(a, "$.active"), [0])
    equal(json.strappend(a, "!", ".address.city"), 5)
    equal(json.strlen(a, "$..city"), [5])
    equal(json.arrappend(a, ".tags", "c", {"d": 1}), 3)
    equal(json.arrinsert(a, ".tags", 1, "b"), 4)
    equal(json.arrindex(a, ".tags", "c"), 2)
    equal(json.arrpop(a, ".tags"), {"d": 1})
    equal(json.arrtrim(a, ".tags", 1, 2), 2)
    equal(json.arrlen(a, ".tags"), 2)
    equal(json.merge(a, "$.address", {"city": None, "zip": 150}), True)
    equal(json.objkeys(a, ".address"), ["zip"])
    equal(json.objlen(a), 6)
    equal(json.resp(a, ".address"), ["{", "zip", 150])
    equal(json.clear(a, ".tags"), 1)
    equal(json.debug("MEMORY", a) > 0, True)
    equal(json.mset([(a, "$.age", 1), (b, "$", {"age": 2})]), True)
    equal(json.mget([a, b], "$.age"), [[1], [2]])
    equal(json.pipeline().numincrby(a, "$.age", 1).get(b).execute(), [[2], {"age": 2}])
    equal([json.delete(a), json.forget(b), json.get(a)], [1, 1, None])
