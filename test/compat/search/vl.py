from redisvl.extensions.cache.llm import SemanticCache
from redisvl.extensions.message_history import MessageHistory, SemanticMessageHistory
from redisvl.extensions.router import Route, SemanticRouter
from redisvl.index import SearchIndex
from redisvl.query import AggregateHybridQuery, CountQuery, FilterQuery, TextQuery, VectorQuery, VectorRangeQuery
from redisvl.query.filter import Num, Tag, Text
from redisvl.utils.vectorize import CustomVectorizer
from rounds import DIMS, URL, embed, equal, repeat

SEMANTIC = {"redis_url": URL, "vectorizer": CustomVectorizer(embed)}

# From the second round on, the constructors compare their schema with FT.INFO.


def column(rows, name):
    return [row[name] for row in rows]


def cache():
    fields = [{"name": "user", "type": "tag"}]
    answers = SemanticCache("answers", distance_threshold=0.3, ttl=3600, filterable_fields=fields, **SEMANTIC)
    equal(answers.check("capital of France"), [])
    key = answers.store("the capital of France", "Paris", metadata={"tokens": 3}, filters={"user": "ann-1"})
    answers.store("the old capital of France", "Vichy", filters={"user": "bob"})
    hits = answers.check("capital of France", num_results=5)
    equal((column(hits, "response"), hits[0]["metadata"]), (["Paris", "Vichy"], {"tokens": 3}))
    equal(column(answers.check("capital of France", filter_expression=Tag("user") != "ann-1"), "response"), ["Vichy"])
    equal(answers.check("boiling point of water"), [])
    answers.drop(keys=[key])
    equal(column(answers.check("capital of France"), "response"), ["Vichy"])
    answers.clear()


def history():
    plain = MessageHistory("chat", redis_url=URL)
    semantic = SemanticMessageHistory("recall", distance_threshold=0.5, **SEMANTIC)
    for messages in plain, semantic:
        for role, content in ("user", "when do trains leave"), ("assistant", "at noon"), ("user", "thank you"):
            messages.add_message({"role": role, "content": content})
        messages.add_message({"role": "user", "content": "trains leave"}, session_tag="other")
        equal(messages.get_recent(top_k=2, as_text=True), ["at noon", "thank you"])
        equal(messages.get_recent(role="assistant", as_text=True), ["at noon"])
        messages.drop()
        equal(column(messages.messages, "content"), ["when do trains leave", "at noon"])
    equal(semantic.get_relevant("trains leave", as_text=True), ["when do trains leave"])
    for messages in plain, semantic:
        messages.clear()
        equal(messages.get_recent(session_tag="other"), [])


def router():
    routes = [
        Route(name="Billing", references=["refund my invoice", "invoice is wrong"], distance_threshold=0.8),
        Route(name="tech support", references=["reset my password"], distance_threshold=0.7),
    ]
    SemanticRouter("topics", routes, **SEMANTIC)
    topics = SemanticRouter("topics", routes, **SEMANTIC)
    equal(topics("wrong invoice").name, "Billing")
    equal(topics("sunny weather").name, None)
    for method in "avg", "min", "sum":
        matches = topics.route_many("my password", max_k=2, aggregation_method=method)
        equal([(m.name, round(m.distance, 3)) for m in matches], [("tech support", 0.184), ("Billing", 0.592)])
    topics.add_route_references("Billing", ["card declined"])
    equal(topics("declined").name, "Billing")
    topics.remove_route("tech support")
    equal(topics("password").name, None)
    topics.delete()


def queries():
    fields = [
        {"name": "title", "type": "text"},
        {"name": "kind", "type": "tag", "attrs": {"index_missing": True}},
        {"name": "year", "type": "numeric", "attrs": {"sortable": True}},
        {"name": "v", "type": "vector", "attrs": {"dims": DIMS, "algorithm": "hnsw", "distance_metric": "cosine"}},
    ]
    schema = {"index": {"name": "books", "prefix": "book", "storage_type": "json"}, "fields": fields}
    index = SearchIndex.from_dict(schema, redis_url=URL)
    index.create(overwrite=True, drop=True)
    equal(SearchIndex.from_existing("books", redis_url=URL).schema.to_dict(), index.schema.to_dict())
    books = [
        {"title": "red apples grow here", "kind": "garden", "year": 1},
        {"title": "green apples taste sour", "kind": "food", "year": 2},
        {"title": "trains leave at noon", "year": 3},
    ]
    index.load([book | {"v": embed(book["title"])} for book in books])
    near, year = embed("sour apples"), {"return_fields": ["year"]}
    for query, want in [
        (VectorQuery(near, "v", ef_runtime=20, **year), "213"),
        (VectorQuery(near, "v", filter_expression=Num("year") != 2, hybrid_policy="ADHOC_BF", **year), "13"),
        (VectorRangeQuery(near, "v", distance_threshold=0.7, epsilon=0.05, **year), "21"),
        (FilterQuery(Tag("kind").is_missing() | (Text("title") % "*row"), sort_by="year", **year), "13"),
        (TextQuery("sour apples", {"title": 2.0}, stopwords=None, **year), "21"),
        (TextQuery("sour apples", "title", filter_expression=Tag("kind") == "garden", stopwords=None, **year), "1"),
        (AggregateHybridQuery("trains", "title", near, "v", alpha=0.3, stopwords=None, **year), "321"),
    ]:
        equal("".join(column(index.query(query), "year")), want, query)
    equal(index.query(CountQuery(Num("year") > 1)), 2)
    batch = index.batch_query([FilterQuery(Num("year") == n, **year) for n in (3, 1)])
    equal([column(rows, "year") for rows in batch], [["3"], ["1"]])


repeat(cache, history, router, queries)
