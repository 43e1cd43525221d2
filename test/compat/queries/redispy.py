"""Hybrid search in redis-py. Its cluster client cannot route FT.HYBRID as of version 7.4."""
import struct
import sys
import warnings

import redis
from redis.commands.search import reducers
from redis.commands.search.field import NumericField, TagField, TextField, VectorField
from redis.commands.search.hybrid_query import (
    CombinationMethods,
    CombineResultsMethod,
    HybridFilter,
    HybridPostProcessingConfig,
    HybridQuery,
    HybridSearchQuery,
    HybridVsimQuery,
    VectorSearchMethods,
)
from redis.commands.search.index_definition import IndexDefinition
from redis.commands.search.query import SortbyField

warnings.simplefilter("ignore")  # the API is marked as experimental
plain, protocol = sys.argv[1], int(sys.argv[3])
books = [("rivers and more rivers", "travel", 2019, 3), ("down the river", "travel", 1987, 0), ("bread", "food", 2001, 1)]


def equal(got, want):
    assert got == want, f"got {got!r}, want {want!r}"


def text(value):
    return value.decode() if isinstance(value, bytes) else value


def hybrid(index, search, vsim, **options):
    reply = index.hybrid_search(HybridQuery(search, vsim), params_substitution={"q": struct.pack("<f", 0)}, **options)
    reply = reply if isinstance(reply, dict) else vars(reply)  # RESP3 replies are not parsed
    equal((reply["warnings"], reply["execution_time"] > 0), ([], True))
    return reply["total_results"], [{name: text(value) for name, value in row.items()} for row in reply["results"]]


client = redis.Redis.from_url(f"redis://{plain}", protocol=protocol, decode_responses=True)
index = client.ft("books")
vector = VectorField("v", "FLAT", {"TYPE": "FLOAT32", "DIM": 1, "DISTANCE_METRIC": "L2"})
fields = [TextField("title"), TagField("genre"), NumericField("year"), vector]
index.create_index(fields, definition=IndexDefinition(prefix=["book:"]))
for i, (title, genre, year, v) in enumerate(books):
    client.hset(f"book:{i}", mapping={"title": title, "genre": genre, "year": year, "v": struct.pack("<f", v)})

rivers = HybridSearchQuery("rivers", scorer="DISMAX")
nearest = HybridVsimQuery("@v", "$q", VectorSearchMethods.KNN, {"K": 2})
rrf = CombineResultsMethod(CombinationMethods.RRF, CONSTANT=0, WINDOW=5)
equal(
    hybrid(index, rivers, nearest, combine_method=rrf, post_processing=HybridPostProcessingConfig().limit(0, 2)),
    (3, [{"__key": "book:1", "__score": "1.5"}, {"__key": "book:0", "__score": "1"}]),
)

bread = HybridSearchQuery("bread", scorer="BM25STD.NORM", yield_score_as="text")
within = HybridVsimQuery("@v", "$q", VectorSearchMethods.RANGE, {"RADIUS": 9}, HybridFilter("@year:[2000 +inf]"), "near")
linear = CombineResultsMethod(CombinationMethods.LINEAR, ALPHA=0.5, BETA=2, YIELD_SCORE_AS="both")
steps = HybridPostProcessingConfig().load("@year AS y").sort_by(SortbyField("@both"))
equal(
    hybrid(index, bread, within, combine_method=linear, post_processing=steps, timeout=60_000),
    (2, [{"near": "0.1", "both": "0.2", "y": "2019"}, {"text": "1", "near": "0.5", "both": "1.5", "y": "2001"}]),
)

steps = HybridPostProcessingConfig().load("@genre").group_by(["@genre"], reducers.count().alias("n"))
steps.apply(tens="@n * 10").filter(HybridFilter("@n > 1"))
equal(hybrid(index, rivers, nearest, post_processing=steps), (1, [{"genre": "travel", "n": "2", "tens": "20"}]))
index.dropindex(delete_documents=True)
