package operation

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/test/harness"
)

// TestRestoreAnyMoment archives a cluster, and restores what was there at several moments: all types, before and after deletes and
// FLUSHALL.
func TestRestoreAnyMoment(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, localcluster.Options{})
	dir, scratch := t.TempDir(), t.TempDir()
	harness.Change(t, c, "set", "archive="+dir)
	conn := harness.Dial(t, c.Nodes[0].Plain)
	harness.Do(t, conn, "ACL", "SETUSER", "guest", "on", ">password", "+ping")
	type moment struct {
		at   time.Time
		keys map[string]string
	}
	var moments []moment
	others := harness.Dial(t, c.Nodes[0].Plain)
	harness.Do(t, others, "SELECT", 3)
	remember := func() {
		t.Helper()
		now := time.Now()
		harness.Do(t, others, "INCR", "moments") // while nothing changes, the next moment comes a minute later
		moments = append(moments, moment{harness.ArchivedAfter(t, dir, now), everything(t, conn)})
	}

	for i := range 200 {
		tag := fmt.Sprintf("{%d}", i)
		harness.Do(t, conn, "SET", tag+"string", strings.Repeat("v", i*i))
		harness.Do(t, conn, "RPUSH", tag+"list", "a", i, "b")
	}
	harness.Do(t, conn, "HSET", "hash", "a", 1, "b", 2)
	harness.Do(t, conn, "SADD", "set", "a", "b")
	harness.Do(t, conn, "ZADD", "sorted", 1.5, "a", 2, "b")
	harness.Do(t, conn, "XADD", "stream", "1-1", "a", "b")
	harness.Do(t, conn, "SET", "later", "x", "EX", 3600)
	harness.Do(t, conn, "SET", "soon", "x", "PX", 1)
	remember()
	for i := range 100 {
		tag := fmt.Sprintf("{%d}", i)
		harness.Do(t, conn, "DEL", tag+"string")
		harness.Do(t, conn, "LPOP", tag+"list")
	}
	harness.Do(t, conn, "HSET", "hash", "a", 3)
	harness.Do(t, conn, "RENAME", "{150}string", "{150}renamed")
	remember()
	harness.Do(t, conn, "FLUSHALL")
	harness.Do(t, conn, "SET", "after", "1")
	remember()

	target := harness.Start(t, localcluster.Options{Nodes: 1}).Nodes[0]
	restored := harness.Dial(t, target.Plain)
	wantSuccess(t, "restore", dir, "--addr", target.HTTP, "--scratch", scratch)
	if got := harness.Do(t, restored, "AUTH", "guest", "password"); got.Text() != "OK" {
		t.Errorf("the user: got %v", got)
	}
	restored = harness.Dial(t, target.Plain)
	for i, m := range moments {
		harness.Do(t, restored, "FLUSHALL")
		wantSuccess(t, "restore", dir, "--addr", target.HTTP, "--scratch", scratch, "--at", m.at.Format(time.RFC3339Nano))
		got := everything(t, restored)
		for _, key := range slices.Sorted(maps.Keys(m.keys)) {
			if got[key] != m.keys[key] {
				t.Errorf("moment %d, %s: got %.100q, want %.100q", i, key, got[key], m.keys[key])
			}
		}
		if len(got) != len(m.keys) {
			t.Errorf("moment %d: got %d keys, want %d", i, len(got), len(m.keys))
		}
	}
	wantSuccess(t, "restore", dir, "--addr", target.HTTP, "--scratch", scratch, "--at", moments[0].at.Format(time.RFC3339Nano),
		"--database", "0", "--into", "7", "--prefix", "{1")
	harness.Do(t, restored, "SELECT", 7)
	for key := range everything(t, restored) {
		if !strings.HasPrefix(key, "{1") || moments[0].keys[key] == "" {
			t.Errorf("%s was restored, too", key)
		}
	}
	wantSuccess(t, "archive", "verify", dir, "--scratch", scratch)
}

// everything reads all keys of a database, with values and expiry.
func everything(t *testing.T, conn *client.Conn) map[string]string {
	t.Helper()
	all := make(map[string]string)
	for _, name := range harness.Do(t, conn, "KEYS", "*").Elems {
		key := name.Text()
		kind := harness.Do(t, conn, "TYPE", key).Text()
		read := map[string][]any{
			"string": {"GET", key}, "list": {"LRANGE", key, 0, -1}, "hash": {"HGETALL", key}, "set": {"SMEMBERS", key},
			"zset": {"ZRANGE", key, 0, -1, "WITHSCORES"}, "stream": {"XRANGE", key, "-", "+"},
		}[kind]
		words := flatten(harness.Do(t, conn, read...))
		if kind == "set" {
			slices.Sort(words)
		}
		all[key] = fmt.Sprint(kind, words, harness.Do(t, conn, "PEXPIRETIME", key).Int)
	}
	return all
}

func flatten(v client.Value) (words []string) {
	if len(v.Elems) == 0 {
		return []string{v.Text()}
	}
	for _, e := range v.Elems {
		words = append(words, flatten(e)...)
	}
	return words
}
