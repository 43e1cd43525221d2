package e2e

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/internal/testbed/require"
	"github.com/katakv/katakv/test/harness"
)

// TestClientTransactsThroughSplitsAndKilledLeaders moves money between two accounts of a database in one slot, and between two of one
// that is spread over all, whose keys it lists, while shards are split and nodes are killed. No transfer is lost or made twice, and
// every listing has every key once.
func TestClientTransactsThroughSplitsAndKilledLeaders(t *testing.T) {
	t.Parallel()
	nodes := harness.Start(t, localcluster.Options{Shards: 2})
	keys := &harness.Bulk{Count: 3000, ValueBytes: 10, Prefix: "key:", Seed: require.Seed(t)}
	keys.Write(t, nodes.Nodes...)
	c := open(t, ports(nodes, clusterPort))
	banks := []client.Commands{c.With(client.Database(2)), c.With(client.Database(0))}
	var stop atomic.Bool
	var group sync.WaitGroup
	made := make([][3]int, len(banks))
	for b, bank := range banks {
		if err := bank.MSet(t.Context(), map[string][]byte{"mine": []byte("1000"), "yours": []byte("1000")}); err != nil {
			t.Fatal(err)
		}
		for i := range made[b] {
			group.Go(func() {
				for !stop.Load() {
					if transfer(t, bank) {
						made[b][i]++
					}
				}
			})
		}
	}
	listings := 0
	group.Go(func() {
		for !stop.Load() {
			listAll(t, c, keys)
			listings++
		}
	})
	for i, n := range nodes.Nodes {
		if i < 2 {
			harness.Change(t, nodes, "split", fmt.Sprintf("s%d", i+1))
		}
		if err := n.Restart(); err != nil { // with kill -9
			t.Error(err)
		}
		harness.Settled(t, n)
	}
	stop.Store(true)
	group.Wait()

	for b, bank := range banks {
		total := made[b][0] + made[b][1] + made[b][2]
		t.Logf("%d transfers, %d listings", total, listings)
		values, err := bank.MGet(t.Context(), "mine", "yours", "log")
		if err != nil || string(values[0]) != fmt.Sprint(1000-total) || string(values[1]) != fmt.Sprint(1000+total) || len(values[2]) != total || total == 0 {
			t.Errorf("%d transfers leave %q and %q, and %d lines in the log: %v", total, values[0], values[1], len(values[2]), err)
		}
	}
	if n, err := banks[0].Count(t.Context()); n != 3 || err != nil {
		t.Errorf("%d keys, %v", n, err)
	}
}

// transfer moves one coin, if nobody else moves one at the same time. It also sends a transaction that is rolled back.
func transfer(t *testing.T, bank client.Commands) bool {
	mine, err := bank.GetRecord(t.Context(), "mine")
	if err != nil {
		t.Error(err)
		return false
	}
	left, _ := strconv.Atoi(string(mine.Value))
	var b client.Batch
	b.Set("mine", []byte(strconv.Itoa(left-1)))
	b.Incr("yours")
	b.Append("log", []byte("."))
	b.Require("mine", client.IfValue(mine.Value))
	done, err := bank.Transact(t.Context(), &b, client.Unchanged{Key: "mine", Revision: mine.Revision})
	if err != nil {
		t.Error(err)
	}
	var spoiled client.Batch
	spoiled.Incr("yours")
	spoiled.Append("log", []byte("!"))
	spoiled.Incr("log")
	committed, err := bank.Transact(t.Context(), &spoiled)
	wantRollback(t, committed, err, 3, "log")
	return done
}

// listAll wants every key exactly once.
func listAll(t *testing.T, c *client.Client, keys *harness.Bulk) {
	found := map[string]bool{}
	for key, err := range c.Keys(t.Context(), keys.Prefix+"*") {
		if err != nil {
			t.Error(err)
			return
		}
		if found[key] {
			t.Errorf("%s is listed twice", key)
		}
		found[key] = true
	}
	for i := range keys.Count {
		if !found[keys.Key(i)] {
			t.Errorf("%s is missing among %d keys", keys.Key(i), len(found))
			return
		}
	}
}

// TestExpiryAtEveryDoor lets keys expire through one door, and looks at them through the others. A listing takes that along.
func TestExpiryAtEveryDoor(t *testing.T) {
	t.Parallel()
	nodes := harness.Borrow(t)
	c := open(t, ports(nodes, clusterPort))
	in := nodes.Nodes[0]
	if r := harness.RunKatakv(t, "put", "cli", "v", "--ttl", "1h", "--database", "2", "--addr", in.Plain); r.Code != 0 {
		t.Fatal(r.Stderr)
	}
	ask(t, 200, "PUT", in.HTTP, "/v1/kv/http?database=2&ttl=1h", []byte("v"))
	if err := c.With(client.Database(2), client.ExpireIn(time.Hour)).MSet(t.Context(), map[string][]byte{"go": []byte("v")}); err != nil {
		t.Fatal(err)
	}
	listing := ask(t, 200, "GET", nodes.Nodes[1].HTTP, "/v1/kv?database=2", nil)
	file := filepath.Join(t.TempDir(), "listing")
	if err := os.WriteFile(file, listing.Body, 0o600); err != nil {
		t.Fatal(err)
	}
	if r := harness.RunKatakv(t, "load", file, "--addr", in.Plain); r.Code != 0 { // into database 0
		t.Fatal(r.Stderr)
	}
	for _, key := range []string{"cli", "http", "go"} {
		record, err := c.With(client.Database(2)).GetRecord(t.Context(), key)
		if left := time.Until(record.ExpiresAt); err != nil || left < 50*time.Minute || left > time.Hour+time.Minute {
			t.Errorf("%s expires in %v, %v", key, left, err)
		}
		again, err := c.GetRecord(t.Context(), key)
		if err != nil || !again.ExpiresAt.Equal(record.ExpiresAt) {
			t.Errorf("%s expires at %v where it was loaded, want %v: %v", key, again.ExpiresAt, record.ExpiresAt, err)
		}
		head := ask(t, 200, "HEAD", nodes.Nodes[2].HTTP, "/v1/kv/"+key, nil)
		if got := head.Header.Get("Kata-Expires"); got != record.ExpiresAt.UTC().Format("2006-01-02T15:04:05.000Z") {
			t.Errorf("%s expires at %v, over HTTP at %s", key, record.ExpiresAt, got)
		}
	}
}

// TestExpiredKeysInTransactions depends on a key that expires: to whom it was there it has changed, and to others it is absent.
func TestExpiredKeysInTransactions(t *testing.T) {
	t.Parallel()
	c := open(t, ports(harness.Borrow(t), clusterPort))
	transact := func(condition client.Unchanged) bool {
		var b client.Batch
		b.Incr("{u}n")
		done, err := c.Transact(t.Context(), &b, condition)
		if err != nil {
			t.Fatal(err)
		}
		return done
	}
	var lease client.Unchanged
	for ttl := 300 * time.Millisecond; ; ttl *= 2 { // until a transaction runs within the TTL
		key, began := "{u}lease:"+ttl.String(), time.Now()
		seen, err := c.With(client.ExpireIn(ttl)).SetIf(t.Context(), key, []byte("me"), client.IfAbsent())
		if err != nil || !seen.Applied {
			t.Fatalf("got %+v, %v", seen, err)
		}
		lease = client.Unchanged{Key: key, Revision: seen.Revision}
		if transact(lease) {
			break
		}
		if time.Since(began) < ttl-time.Millisecond { // expiry times are whole milliseconds
			t.Fatal("the key has changed before it expires")
		}
	}
	harness.Eventually(t, func() error {
		value, err := c.Get(t.Context(), lease.Key)
		if err != nil {
			t.Fatal(err)
		}
		if value != nil {
			return errors.New("the key has not expired")
		}
		return nil
	})
	if transact(lease) || !transact(client.Unchanged{Key: lease.Key}) {
		t.Error("once it has expired, it is not absent")
	}
}
