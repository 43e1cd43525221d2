package redisserver

import (
	"fmt"
	"strconv"
	"strings"
	"testing"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/testbed/require"
	"github.com/katakv/katakv/test/harness"
)

// TestMembersActAsOneServer spreads the connections of an application over all members, as their shared name does.
func TestMembersActAsOneServer(t *testing.T) {
	m := newMembers(t)
	m.start("")
	var pool []*client.Conn
	var ids []int64
	for i, s := range m {
		pool = append(pool, harness.Dial(t, s.address()))
		harness.Do(t, pool[i], "CLIENT", "SETNAME", fmt.Sprint("worker-", i))
		ids = append(ids, harness.Do(t, pool[i], "CLIENT", "ID").Int)
	}
	awaitListed := func(want int, text string, options ...any) {
		t.Helper()
		harness.Eventually(t, func() error {
			list := harness.Do(t, pool[0], append([]any{"CLIENT", "LIST"}, options...)...).Text()
			if got := strings.Count(list, text); got != want {
				return fmt.Errorf("got %q %d times, want %d:\n%s", text, got, want, list)
			}
			return nil
		})
	}
	awaitListed(len(m), " name=worker-")
	awaitListed(1, " name=worker-", "NODE", "MYSELF")
	for _, id := range ids {
		awaitListed(1, fmt.Sprintf("id=%d ", id))
	}

	const evalSHA = "EVALSHA e0e1f9fabfc9d4800c877a703b823ac0578ff8db 0 => "
	m[0].want(`EVAL "return 1" 0 => 1`)
	m[2].want("SCRIPT EXISTS e0e1f9fabfc9d4800c877a703b823ac0578ff8db => 1")
	m[1].want(evalSHA + "1")
	m[2].want("SCRIPT FLUSH => OK")
	for _, s := range m {
		s.want(evalSHA + "NOSCRIPT")
	}

	must(t, pool[1].Send("BLPOP", "jobs", 0))
	must(t, pool[1].Flush(t.Context()))
	awaitListed(1, " flags=b ", "ID", ids[1])
	m[2].want(fmt.Sprintf("CLIENT UNBLOCK %d ERROR => 1", ids[1]))
	if _, err := pool[1].Receive(t.Context()); err == nil || !strings.Contains(err.Error(), "UNBLOCKED") {
		t.Errorf("BLPOP: got %v, want UNBLOCKED", err)
	}
	m[2].want(fmt.Sprintf("CLIENT KILL ID %d => 1", ids[1]))
	awaitListed(len(m)-1, " name=worker-")

	listener := m[1].launch("invalidations", "CLIENT ID\nSUBSCRIBE __redis__:invalidate\n", require.Tool(t, "redis-cli"),
		"-p", m[1].port, "--csv")
	defer func() { _ = listener.Process.Kill(); _ = listener.Wait() }()
	m[1].await("invalidations", "subscribe")
	line, _, _ := strings.Cut(m[1].read("invalidations"), "\n")
	target, err := strconv.ParseInt(line, 10, 64)
	must(t, err)
	harness.Do(t, pool[2], "CLIENT", "TRACKING", "ON", "REDIRECT", target)
	harness.Do(t, pool[2], "GET", "cached")
	harness.Do(t, pool[0], "SET", "cached", 1)
	m[1].await("invalidations", `"cached"`)
	flushes := strings.Count(m[1].read("invalidations"), "NULL")
	m[2].kill() // the listener stays connected, but nobody tracks its keys any more
	harness.Eventually(t, func() error {
		if got := m[1].read("invalidations"); strings.Count(got, "NULL") == flushes {
			return fmt.Errorf("the cache was not flushed:\n%s", got)
		}
		return nil
	})
}
