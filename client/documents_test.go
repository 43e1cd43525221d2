package client_test

import (
	"encoding/json"
	"errors"
	"testing"
	"time"

	"github.com/katakv/katakv/client"
)

func TestDocuments(t *testing.T) {
	c, ctx := openReal(t), t.Context()
	type raw = json.RawMessage
	const key = "document"
	expiring := c.With(client.ExpireIn(time.Hour))
	check(t, "absent", raw(nil))(c.JSONGet(ctx, key, "."))
	check(t, "create", true)(expiring.JSONSet(ctx, key, "$", raw(`{"n":9007199254740992,"a":[]}`)))
	check(t, "no match", false)(c.JSONSet(ctx, key, "$.x.y", raw("1")))
	check(t, "no match, with a TTL", false)(expiring.JSONSet(ctx, key, "$.x.y", raw("1")))
	check(t, "add", []json.Number{"9007199254740993", ""})(c.JSONNumIncrBy(ctx, key, "$.*", "1"))
	check(t, "add to one", []json.Number{"9007199254740995"})(c.JSONNumIncrBy(ctx, key, ".n", "2"))
	check(t, "append", []int64{-1, 2})(c.JSONArrAppend(ctx, key, "$.*", raw("1"), raw("2")))
	check(t, "append to one", []int64{3})(c.JSONArrAppend(ctx, key, ".a", raw("3")))
	check(t, "merge", true)(c.JSONMerge(ctx, key, "$", raw(`{"n":null}`)))
	check(t, "delete", int64(2))(c.JSONDel(ctx, key, "$.a[0:2]"))
	if _, err := c.JSONSet(ctx, key, "$", raw("{")); !errors.Is(err, client.ErrNotApplied) {
		t.Errorf("invalid JSON: got %v", err)
	}
	record, err := c.JSONGetRecord(ctx, key, ".")
	if err != nil || string(record.Value) != `{"a":[3]}` || record.ExpiresAt.IsZero() {
		t.Fatalf("got %+v, %v", record, err)
	}
	change, err := c.JSONSetIf(ctx, key, "$.n", raw("1"), client.IfRevision(record.Revision))
	check(t, "compare and set", true)(change.Applied, err)
	check(t, "stale", client.Change{Revision: change.Revision})(c.JSONSetIf(ctx, key, "$.n", raw("7"), client.IfRevision(record.Revision)))

	var b client.Batch
	others := []string{"document:a", "document:b", "document:c", "document:d"} // in several shards
	for _, other := range others {
		b.JSONSet(other, "$", raw("[]"))
	}
	b.JSONMerge(key, "$", raw(`{"m":0}`))
	b.JSONNumIncrBy(key, "$.n", "1")
	b.JSONArrAppend(key, "$.a", raw("4"))
	b.JSONDel(key, "$.a[0]")
	got := b.JSONGet(key, ".")
	check(t, "transaction", true)(expiring.Transact(ctx, &b, client.Unchanged{Key: key, Revision: change.Revision}))
	check(t, "its result", raw(`{"a":[4],"n":2,"m":0}`))(got.Value())
	for _, other := range others {
		check(t, "its TTL", true)(c.Persist(ctx, other))
	}
	expired := c.With(client.ExpireAt(time.Unix(1, 0)))
	check(t, "an expiry in the past", client.Change{Applied: true})(expired.JSONSetIf(ctx, key, "$.n", raw("0"), client.IfPresent()))
	check(t, "deletes the key", int64(0))(c.Exists(ctx, key))
}
