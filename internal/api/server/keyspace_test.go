package server_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/katakv/katakv/internal/api/server"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/kv/kvtest"
)

// manyKeys fills a store with keys that lie all over the place, and some hundred in one slot, and returns them sorted.
func manyKeys(s *kvtest.Store) (keys []string) {
	for i := range 700 {
		keys = append(keys, fmt.Sprintf("key:%d", i), fmt.Sprintf("{tag}:%d", i))
		set(s, keys[2*i], "x")
		set(s, keys[2*i+1], "y")
	}
	slices.Sort(keys)
	return keys
}

func set(s *kvtest.Store, key, value string) {
	op := command.New("set", []byte(key), []byte(value))
	s.Execute(&op)
}

// scanKeys returns what a whole scan finds, sorted, and in how many calls.
func scanKeys(c *testClient, options ...string) (keys []string, calls int) {
	c.t.Helper()
	for cursor := "0"; ; {
		reply := c.value(append([]string{"SCAN", cursor}, options...)...)
		if calls++; len(reply.Elems) != 2 {
			c.t.Fatalf("SCAN %s %v: %+v", cursor, options, reply)
		}
		for _, key := range reply.Elems[1].Elems {
			keys = append(keys, string(key.Bytes))
		}
		if cursor = string(reply.Elems[0].Bytes); cursor == "0" {
			slices.Sort(keys)
			return keys, calls
		}
	}
}

// TestRandomKeysWhileTimeStandsStill has one client ask again and again at one moment.
func TestRandomKeysWhileTimeStandsStill(t *testing.T) {
	n := startNode(t, router.Forward, func(config *server.Config, _ *fakeBackend) {
		config.Now = func() time.Time { return time.Unix(1_775_000_000, 0) }
	})
	manyKeys(n.backend.store)
	c := connect(t, n.address())
	drawn := make(map[string]bool)
	for range 50 {
		drawn[c.do("RANDOMKEY")] = true
	}
	if len(drawn) < 10 {
		t.Errorf("%d different keys of 50", len(drawn))
	}
}

func TestKeyspace(t *testing.T) {
	n := startNode(t, router.Forward, nil)
	all := manyKeys(n.backend.store)
	c := connect(t, n.address())
	tagged := slices.DeleteFunc(slices.Clone(all), func(key string) bool { return !strings.HasPrefix(key, "{tag}") })
	for _, tt := range []struct {
		options  string
		want     []string
		maxCalls int
	}{
		{"", all, 150},
		{"COUNT 1", all, 800},
		{"COUNT 100000", all, 10},
		{"MATCH {tag}*", tagged, 20},
		{"MATCH key:7 TYPE string", []string{"key:7"}, 1},
		{"MATCH nobody*", nil, 10},
		{"TYPE hash", nil, 10},
	} {
		got, calls := scanKeys(c, strings.Fields(tt.options)...)
		if !slices.Equal(got, tt.want) || calls > tt.maxCalls {
			t.Errorf("SCAN %s: %d keys in %d calls, want %d keys", tt.options, len(got), calls, len(tt.want))
		}
	}
	keys := c.value("KEYS", "{tag}:*")
	if len(keys.Elems) != len(tagged) {
		t.Errorf("KEYS finds %d keys, want %d", len(keys.Elems), len(tagged))
	}
	tag := fmt.Sprint(slot.Of([]byte("tag")))
	if got := c.value("CLUSTER", "GETKEYSINSLOT", tag, "12"); len(got.Elems) != 12 {
		t.Errorf("CLUSTER GETKEYSINSLOT: got %+v", got)
	}
	for range 20 {
		if _, found := slices.BinarySearch(all, string(c.value("RANDOMKEY").Bytes)); !found {
			t.Error("RANDOMKEY answers what is no key")
		}
	}
	runSteps(t, c, []step{
		{"DBSIZE", ":1400"},
		{"CLUSTER GETKEYSINSLOT 16384 1", "-ERR Invalid slot or number of keys"},
		{"CLUSTER GETKEYSINSLOT 0 -1", "-ERR Invalid slot or number of keys"},
		{"CLUSTER GETKEYSINSLOT 0 x", "-ERR value is not an integer or out of range"},
		{"SCAN x", "-ERR invalid cursor"},
		{"SCAN 18446744073709551615", `["0" []]`},
		{"SCAN 0 COUNT 0", "-ERR syntax error"},
		{"SCAN 0 COUNT x", "-ERR value is not an integer or out of range"},
		{"SCAN 0 MATCH", "-ERR syntax error"},
		{"FLUSHDB NOW", "-ERR syntax error"},
		{"FLUSHALL SYNC ASYNC", "-ERR syntax error"},
		{"DBSIZE", ":1400"},
		{"FLUSHDB ASYNC", "+OK"},
		{"DBSIZE", ":0"},
		{"KEYS *", "[]"},
		{"RANDOMKEY", "nil"},
		{"SET a 1", "+OK"},
		{"FLUSHALL", "+OK"},
		{"EXISTS a", ":0"},
	})
}

// On the cluster port clients ask every node for its own keys.
func TestKeyspaceOfCluster(t *testing.T) {
	nodes := startCluster(t, router.Redirect, 7)
	all := manyKeys(nodes[0].backend.store)
	var scanned, listed []string
	counted := 0
	for _, n := range nodes {
		c := connect(t, n.address())
		found, _ := scanKeys(c)
		scanned = append(scanned, found...)
		for _, key := range c.value("KEYS", "*").Elems {
			listed = append(listed, string(key.Bytes))
		}
		counted += int(c.value("DBSIZE").Int)
	}
	slices.Sort(scanned)
	slices.Sort(listed)
	if !slices.Equal(scanned, all) || !slices.Equal(listed, all) || counted != len(all) {
		t.Errorf("SCAN finds %d, KEYS %d, DBSIZE %d; want %d", len(scanned), len(listed), counted, len(all))
	}
	runSteps(t, connect(t, nodes[1].address()), []step{{"FLUSHALL", "+OK"}})
	runSteps(t, connect(t, nodes[0].address()), []step{{"DBSIZE", ":0"}})
}
