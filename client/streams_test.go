package client_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/client"
)

// idsOf returns the ids of entries.
func idsOf(entries []client.StreamEntry, err error) ([]string, error) {
	ids := []string{}
	for _, e := range entries {
		ids = append(ids, e.ID)
	}
	return ids, err
}

func TestStreams(t *testing.T) {
	c, ctx := openReal(t), t.Context()
	const key = "stream:\x00"
	fields := []client.Field{{Name: "", Value: []byte{}}, {Name: "\x00\r\n", Value: []byte("\xff")}, {Name: "", Value: []byte("again")}}
	check(t, "add to no stream", "")(c.XAddWith(ctx, key, client.XAddOptions{NoCreate: true}, fields...))
	check(t, "add with an id", "1-1")(c.XAddWith(ctx, key, client.XAddOptions{ID: "1-1"}, fields...))
	if _, err := c.XAddWith(ctx, key, client.XAddOptions{ID: "1-1"}, fields...); !errors.Is(err, client.ErrNotApplied) {
		t.Errorf("add an old id: got %v", err)
	}
	large := []client.Field{{Name: "large", Value: elements["large"]}}
	last, err := c.XAdd(ctx, key, large...)
	if err != nil {
		t.Fatal(err)
	}
	all := []client.StreamEntry{{ID: "1-1", Fields: fields}, {ID: last, Fields: large}}
	check(t, "all", all)(c.XRange(ctx, key, "-", "+", 0))
	check(t, "the first", all[:1])(c.XRange(ctx, key, "-", "+", 1))
	check(t, "the next page", all[1:])(c.XRange(ctx, key, "(1-1", "+", 1))
	check(t, "the newest", all[1:])(c.XRevRange(ctx, key, "-", "+", 1))
	check(t, "from an id down", all[:1])(c.XRevRange(ctx, key, "-", "1-1", 0))
	check(t, "behind an id", all[1:])(c.XRead(ctx, key, "1-1", 0, 0))
	check(t, "nothing new", []client.StreamEntry(nil))(c.XRead(ctx, key, "$", 1, time.Millisecond))
	check(t, "their number", int64(2))(c.XLen(ctx, key))
	info, err := c.XInfoStream(ctx, key)
	check(t, "what it is", client.StreamInfo{Entries: 2, LastID: last, EntriesAdded: 2})(info, err)
	check(t, "delete", int64(1))(c.XDel(ctx, key, "1-1", "1-2"))
	check(t, "delete nothing", int64(0))(c.XDel(ctx, key))
	check(t, "trim by id", int64(0))(c.XTrimMinID(ctx, key, last))
	check(t, "trim all", int64(1))(c.XTrimMaxLen(ctx, key, 0))
	for range 3 {
		if _, err := c.XAddWith(ctx, key, client.XAddOptions{MaxLen: 2, Exactly: true}, fields...); err != nil {
			t.Fatal(err)
		}
	}
	check(t, "at most two are kept", int64(2))(c.XLen(ctx, key))
	for what, options := range map[string]client.XAddOptions{"no fields": {}, "two limits": {MaxLen: 1, MinID: "1"}} {
		given := fields
		if what == "no fields" {
			given = nil
		}
		if _, err := c.XAddWith(ctx, key, options, given...); !errors.Is(err, client.ErrNotApplied) {
			t.Errorf("%s: got %v", what, err)
		}
	}
	if _, err := c.XRead(ctx, key, "$", 1, -time.Second); !errors.Is(err, client.ErrNotApplied) {
		t.Errorf("a timeout below zero: got %v", err)
	}
}

// TestConsumerGroups has one worker leave entries that another takes over, some of them larger than a remembered reply.
func TestConsumerGroups(t *testing.T) {
	c, ctx := openReal(t), t.Context()
	const key, group = "stream", "\x00group"
	one, two := client.Consumer{Group: group, Name: ""}, client.Consumer{Group: group, Name: "two\xff"}
	if _, err := c.XReadGroup(ctx, key, one, 1, time.Second); !errors.Is(err, &katakv.Error{Code: katakv.CodeNoGroup}) {
		t.Errorf("read for no group: got %v", err)
	}
	check(t, "create", true)(c.XGroupCreate(ctx, key, group, "0"))
	check(t, "create again", false)(c.XGroupCreate(ctx, key, group, "$"))
	var b client.Batch
	for i := range 3 {
		value := make([]byte, i*katakv.MaxRememberedReplyBytes)
		b.XAddWith(key, client.XAddOptions{ID: fmt.Sprint(i+1, "-0")}, client.Field{Name: "n", Value: value})
	}
	if err := c.Run(ctx, &b); err != nil {
		t.Fatal(err)
	}
	check(t, "deliver", []string{"1-0", "2-0"})(idsOf(c.XReadGroup(ctx, key, one, 2, 0)))
	check(t, "deliver the rest", []string{"3-0"})(idsOf(c.XReadGroup(ctx, key, two, 0, time.Minute)))
	check(t, "nothing is left", []string{})(idsOf(c.XReadGroup(ctx, key, two, 0, time.Millisecond)))
	check(t, "pending", []string{"1-0", "2-0"})(idsOf(c.XReadPending(ctx, key, one, "0", 0)))
	groups, err := c.XInfoGroups(ctx, key)
	check(t, "groups", []client.GroupInfo{{Name: group, Consumers: 2, Pending: 3, LastDelivered: "3-0"}})(groups, err)

	check(t, "claim too early", []string{})(idsOf(c.XClaim(ctx, key, two, time.Hour, "1-0")))
	check(t, "claim", []string{"1-0"})(idsOf(c.XClaim(ctx, key, two, 0, "1-0")))
	check(t, "claim nothing", []string{})(idsOf(c.XClaim(ctx, key, two, 0)))
	entries, next, err := c.XAutoClaim(ctx, key, two, 0, "2-0", 1)
	check(t, "claim from an id on", []string{"2-0"})(idsOf(entries, err))
	check(t, "where to go on", "3-0")(next, nil)
	check(t, "acknowledge", int64(2))(c.XAck(ctx, key, group, "1-0", "2-0", "9-9"))
	check(t, "acknowledge nothing", int64(0))(c.XAck(ctx, key, group))
	check(t, "delete a pending entry", int64(1))(c.XDel(ctx, key, "3-0"))
	check(t, "its id is left", []client.StreamEntry{{ID: "3-0"}})(c.XReadPending(ctx, key, two, "0", 0))

	pending, err := c.XPending(ctx, key, group, "-", "+", 10)
	if err != nil || len(pending) != 1 || pending[0].ID != "3-0" || pending[0].Consumer != two.Name || pending[0].Deliveries != 1 {
		t.Errorf("got %+v, %v", pending, err)
	}
	consumers, err := c.XInfoConsumers(ctx, key, group)
	slices.SortFunc(consumers, func(a, b client.ConsumerInfo) int { return strings.Compare(a.Name, b.Name) })
	if err != nil || len(consumers) != 2 || consumers[0].Name != "" || consumers[1].Pending != 1 {
		t.Errorf("got %+v, %v", consumers, err)
	}
	check(t, "delete a consumer", int64(1))(c.XGroupDelConsumer(ctx, key, two))
	if err := c.XGroupSetID(ctx, key, group, "0"); err != nil {
		t.Error(err)
	}
	check(t, "deliver again", []string{"1-0"})(idsOf(c.XReadGroup(ctx, key, one, 1, 0)))
	check(t, "destroy", true)(c.XGroupDestroy(ctx, key, group))
	check(t, "destroy again", false)(c.XGroupDestroy(ctx, key, group))
}

// TestReadGroupIsSentAgain loses the connection over which a worker waits: the cluster is asked for the same reply.
func TestReadGroupIsSentAgain(t *testing.T) {
	f := startScripted(t, 2, false)
	c := f.open(nil)
	entry := "*2\r\n" + bulk("1-0") + "*2\r\n" + bulk("f") + bulk("v")
	f.on(inSequence("KATA ONCE", hangUp, "*1\r\n*2\r\n"+bulk("s")+"*1\r\n"+entry))
	got, err := c.XReadGroup(t.Context(), "s", client.Consumer{Group: "g", Name: "c"}, 5, 9*time.Second)
	check(t, "the entry", []client.StreamEntry{{ID: "1-0", Fields: []client.Field{{Name: "f", Value: []byte("v")}}}})(got, err)
	seen := f.take()
	if len(seen) != 2 || !strings.HasSuffix(seen[0], " XREADGROUP GROUP g c COUNT 5 BLOCK 9000 STREAMS s >") {
		t.Fatalf("sent %q", seen)
	}
	if _, first, _ := strings.Cut(seen[0], ": "); !strings.HasSuffix(seen[1], first) {
		t.Errorf("sent %q: want the same request twice", seen)
	}
}
