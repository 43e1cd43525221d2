package operation

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/test/harness"
)

const (
	ledgerAccounts = 20
	ledgerJobs     = 50
	// moveJob moves a job between two lists in different slots.
	moveJob = `local job = redis.call('LPOP', KEYS[1]); if job then redis.call('RPUSH', KEYS[2], job) end`
)

// ledger is the load of an upgrade that needs nodes of two releases to work together: cross-shard transfers under WATCH,
// each logged in a stream, and cross-shard scripts.
type ledger struct {
	committed atomic.Int64 // acknowledged transfers
	unknown   atomic.Int64 // rounds of unknown outcome
}

func ledgerAccount(i int) string { return fmt.Sprint("account:", i%ledgerAccounts) }

func (l *ledger) fill(t *testing.T, addr string) {
	t.Helper()
	push := []any{"RPUSH", "jobs:0"}
	for i := range ledgerJobs {
		push = append(push, i)
	}
	harness.Do(t, harness.Dial(t, addr), push...)
}

// start runs a client on each of the nodes. finish stops them, once each has completed another round.
func (l *ledger) start(t *testing.T, nodes []*localcluster.Node) (finish func()) {
	t.Helper()
	var group sync.WaitGroup
	var finishing atomic.Bool
	for _, n := range nodes {
		conn := harness.Dial(t, n.Plain)
		group.Go(func() {
			for i := n.ID; t.Context().Err() == nil; i += 3 {
				last := finishing.Load()
				err := l.round(context.WithoutCancel(t.Context()), conn, i)
				reply, _ := errors.AsType[*client.ReplyError](err)
				switch {
				case err == nil && last:
					return
				case err == nil:
				case reply != nil && reply.Prefix == "UNKNOWN":
					l.unknown.Add(1)
				case reply == nil || reply.Prefix != "TRYAGAIN" && reply.Prefix != "CLUSTERDOWN":
					t.Errorf("through node %d: %v", n.ID, err)
					return
				}
			}
		})
	}
	t.Cleanup(group.Wait)
	return func() {
		finishing.Store(true)
		group.Wait()
	}
}

func (l *ledger) round(ctx context.Context, conn *client.Conn, i int) error {
	from, to := ledgerAccount(i), ledgerAccount(7*i+1)
	var reply client.Value
	var err error
	for _, command := range [][]any{
		{"WATCH", from}, {"MULTI"}, {"INCRBY", from, -5}, {"INCRBY", to, 5}, {"XADD", "transfers", "*", from, to}, {"EXEC"},
	} {
		if reply, err = conn.Do(ctx, command...); err != nil {
			return err
		}
	}
	if !reply.IsNull() {
		l.committed.Add(1)
	}
	_, err = conn.Do(ctx, "EVAL", moveJob, 2, fmt.Sprint("jobs:", i%2), fmt.Sprint("jobs:", 1-i%2))
	return err
}

// check verifies that the balances are those that the stream implies, and that no transfer or job is lost or doubled.
func (l *ledger) check(t *testing.T, addr string) {
	t.Helper()
	conn := harness.Dial(t, addr)
	transfers := harness.Do(t, conn, "XRANGE", "transfers", "-", "+").Elems
	if got, least := int64(len(transfers)), l.committed.Load(); least == 0 || got < least || got > least+l.unknown.Load() {
		t.Errorf("got %d transfers, want the %d acknowledged ones, and at most %d more", got, least, l.unknown.Load())
	}
	balances := map[string]int64{}
	for _, entry := range transfers {
		balances[entry.Elems[1].Elems[0].Text()] -= 5
		balances[entry.Elems[1].Elems[1].Text()] += 5
	}
	for account, want := range balances {
		if got := harness.Do(t, conn, "GET", account).Text(); got != strconv.FormatInt(want, 10) {
			t.Errorf("%s: got %s, want %d", account, got, want)
		}
	}
	var jobs []string
	for _, list := range []string{"jobs:0", "jobs:1"} {
		for _, job := range harness.Do(t, conn, "LRANGE", list, 0, -1).Elems {
			jobs = append(jobs, job.Text())
		}
	}
	if slices.Sort(jobs); len(jobs) != ledgerJobs || len(slices.Compact(jobs)) != ledgerJobs {
		t.Errorf("got the jobs %v, want each of %d once", jobs, ledgerJobs)
	}
}
