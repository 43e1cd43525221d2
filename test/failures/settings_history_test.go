package failures_test

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/lab/check"
	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/internal/testbed/require"
	"github.com/katakv/katakv/test/harness"
)

// The checker sees a user as a key whose value is its password hash, and the two parameters of a limit as two keys.
var limitKeys = []string{"{limit}maxmemory", "{limit}maxmemory-policy"}

// drawSettingsCall returns a command, and the operation that models it.
func drawSettingsCall(rng *rand.Rand) ([]any, check.Operation) {
	user := []string{"alice", "bob"}[rng.IntN(2)]
	switch rng.IntN(7) {
	case 0:
		hash := fmt.Sprintf("%x", sha256.Sum256(fmt.Append(nil, rng.Uint64())))
		return []any{"ACL", "SETUSER", user, "resetpass", "#" + hash},
			check.Operation{Kind: check.Set, Keys: []string{user}, Values: []string{hash}}
	case 1:
		return []any{"ACL", "DELUSER", user}, check.Operation{Kind: check.Del, Keys: []string{user}}
	case 2, 3:
		return []any{"ACL", "GETUSER", user}, check.Operation{Kind: check.Get, Keys: []string{user}}
	case 4: // few values, so that many changes look like no-ops on a stale map
		i := rng.IntN(3)
		size, policy := strconv.Itoa((100+i)<<20), []string{"noeviction", "allkeys-lru", "volatile-ttl"}[i]
		return []any{"CONFIG", "SET", "maxmemory", size, "maxmemory-policy", policy},
			check.Operation{Kind: check.MSet, Keys: limitKeys, Values: []string{size, policy}}
	}
	return []any{"CONFIG", "GET", "maxmemory", "maxmemory-policy"}, check.Operation{Kind: check.MGet, Keys: limitKeys}
}

func settingsReply(kind check.Kind, v client.Value) check.Reply {
	bulk := func(v client.Value) check.Reply { return check.Reply{Kind: check.Bulk, Bulk: v.Text()} }
	switch {
	case v.IsNull():
		return check.Reply{Kind: check.Nil}
	case kind == check.Del:
		return check.Reply{Kind: check.Int, Int: v.Int}
	case kind == check.Get:
		return bulk(v.Elems[3].Elems[0])
	case kind == check.MGet:
		return check.Reply{Kind: check.Array, Array: []check.Reply{bulk(v.Elems[1]), bulk(v.Elems[3])}}
	}
	return check.Reply{Kind: check.OK}
}

// checkSettingsHistory has concurrent clients change and read users and settings, each command at a random node.
func checkSettingsHistory(t *testing.T, c *localcluster.Cluster) {
	histories, began, calls := make([]check.History, 6), time.Now(), harness.Sized(100, 1000)
	var clients sync.WaitGroup
	for id := range histories {
		rng, conns := rand.New(rand.NewPCG(require.Seed(t), uint64(id))), dialEachNode(t, c)
		clients.Go(func() {
			for range calls {
				args, op := drawSettingsCall(rng)
				op.Client, op.Call, op.Served.Level = id, time.Since(began), katakv.LevelStrong
				v, err := conns[rng.IntN(len(conns))].Do(t.Context(), args...)
				if err == nil {
					op.Return, op.Outcome, op.Reply = time.Since(began), katakv.OutcomeApplied, settingsReply(op.Kind, v)
				} else if refused, ok := errors.AsType[*client.ReplyError](err); ok && refused.Prefix != "ERR" {
					op.Return, op.Outcome = check.Never, katakv.OutcomeUnknown
				} else {
					t.Errorf("%v: %v", args, err)
					return
				}
				histories[id] = append(histories[id], op)
			}
		})
	}
	clients.Wait()
	verdict := check.Linearizable(slices.Concat(histories...), check.LinearizableOptions{
		Initial: map[string]string{limitKeys[0]: "0", limitKeys[1]: "noeviction"},
	})
	if err := verdict.Failed(); err != nil {
		t.Error(err)
	}
	if answered := verdict.Operations - verdict.Indefinite; answered < len(histories)*calls*9/10 {
		t.Errorf("only %d of %d commands succeeded", answered, len(histories)*calls)
	}
}

func dialEachNode(t *testing.T, c *localcluster.Cluster) (conns []*client.Conn) {
	t.Helper()
	for _, n := range c.Nodes {
		conns = append(conns, harness.Dial(t, n.Plain))
	}
	return conns
}
