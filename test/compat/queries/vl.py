"""Highlighting and narrow vectors in RedisVL."""
import sys

from redisvl.index import SearchIndex
from redisvl.query import TextQuery, VectorQuery, VectorRangeQuery
from redisvl.redis.utils import array_to_buffer

URL = f"redis://{sys.argv[1]}"
books = [
    ("rivers and more rivers", [3, 0]),
    ("one two three four five down the river by raft six seven eight nine ten", [0, 0]),
    ("baking bread", [1, 0]),
]


def equal(got, want, context):
    assert got == want, f"{context}: got {got!r}, want {want!r}"


for storage, algorithm in ("hash", "hnsw"), ("json", "flat"):
    for dtype in "float16", "bfloat16", "int8", "uint8":
        case = storage, dtype
        attrs = {"dims": 2, "algorithm": algorithm, "distance_metric": "l2", "datatype": dtype}
        fields = [{"name": "title", "type": "text"}, {"name": "v", "type": "vector", "attrs": attrs}]
        schema = {"index": {"name": "books", "prefix": "book", "storage_type": storage}, "fields": fields}
        index = SearchIndex.from_dict(schema, redis_url=URL, validate_on_load=True)
        index.create()
        equal(SearchIndex.from_existing("books", redis_url=URL).schema.to_dict(), index.schema.to_dict(), case)
        rows = [{"title": title, "v": array_to_buffer(v, dtype) if storage == "hash" else v} for title, v in books]
        index.load(rows, keys=["book:0", "book:1", "book:2"])
        for query in (
            VectorQuery([3, 4], "v", dtype=dtype, num_results=2),
            VectorRangeQuery([3, 4], "v", dtype=dtype, distance_threshold=20),
        ):
            found = [(row["id"], row["vector_distance"]) for row in index.query(query)]
            equal(found, [("book:0", "16"), ("book:2", "20")], case)

        river = TextQuery("river", "title", return_fields=["title"], stopwords=None).highlight()
        equal(index.query(river)[0]["title"], "<b>rivers</b> and more <b>rivers</b>", case)
        river.highlight(["title"], ["[", "]"]).summarize(["title"], context_len=4, num_frags=1, sep="|")
        equal(index.query(river)[1]["title"], "down the [river] by raft|", case)
        index.delete(drop=True)
