package e2e

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/test/harness"
)

// blockingLines has a call of each blocking command. The prefix @ stands for a hash tag, or for none.
var blockingLines = []string{
	"BLPOP @none {q}list 0", "BRPOP @none {q}list 0", "BLMPOP 0 2 @none {q}list LEFT",
	"BLMOVE {q}list @none LEFT LEFT 0", "BRPOPLPUSH {q}list @none 0",
	"BZPOPMIN @none {q}zset 0", "BZPOPMAX @none {q}zset 0", "BZMPOP 0 2 @none {q}zset MIN",
	"XREADGROUP GROUP g c BLOCK 0 STREAMS @idle {q}stream > >", "XREAD BLOCK 0 STREAMS @idle {q}stream $ $",
}

// TestChangesReachWaitingClients changes users and settings while clients of all nodes wait in all blocking commands.
func TestChangesReachWaitingClients(t *testing.T) {
	t.Parallel()
	for _, spec := range command.All() {
		if spec.MayWait() && !strings.Contains(strings.Join(blockingLines, " "), strings.ToUpper(spec.Name)+" ") {
			t.Errorf("blockingLines lacks %s", spec.Name)
		}
	}
	c := harness.Start(t, localcluster.Options{})
	admin := harness.Dial(t, c.Nodes[0].Plain)
	split := func(line string) (args []any) {
		for word := range strings.FieldsSeq(line) {
			args = append(args, word)
		}
		return args
	}
	do := func(line string) client.Value { return harness.Do(t, admin, split(line)...) }
	login := func(n *localcluster.Node) *client.Conn {
		conn := harness.DialWith(t, n.Plain, client.Options{Timeout: harness.Patience})
		harness.Do(t, conn, "AUTH", "worker", "x")
		return conn
	}
	const grant = "ACL SETUSER worker on nopass ~* &* +@all"
	block := func(lines []string) map[*client.Conn]string {
		do(grant)
		do("FLUSHALL")
		for _, stream := range []string{"idle", "{q}idle", "{q}stream"} {
			do("XGROUP CREATE " + stream + " g $ MKSTREAM")
		}
		blocked := make(map[*client.Conn]string)
		for _, n := range c.Nodes {
			for _, line := range lines {
				for _, tag := range []string{"{q}", ""} {
					conn := login(n)
					blocked[conn] = strings.ReplaceAll(line, "@", tag)
					if err := errors.Join(conn.Send(split(blocked[conn])...), conn.Flush(t.Context())); err != nil {
						t.Fatal(err)
					}
				}
			}
			wantBlocked(t, n, "q", 2*len(lines))
		}
		return blocked
	}
	wantErrors := func(blocked map[*client.Conn]string, want string) {
		t.Helper()
		for conn, line := range blocked {
			value, err := conn.Receive(t.Context())
			if got := fmt.Sprint(value.Text(), err); !strings.Contains(got, want) && (want != "NOAUTH" || !errors.Is(err, io.ErrUnexpectedEOF)) {
				t.Fatalf("%s: got %v, %v, want %s", line, value, err, want)
			}
		}
	}

	for _, tt := range []struct{ change, want string }{
		{"ACL SETUSER worker resetkeys", "NOPERM"}, {"ACL SETUSER worker -@blocking", "NOPERM"}, {"ACL DELUSER worker", "NOAUTH"},
	} {
		blocked := block(blockingLines)
		do("ACL SETUSER worker -get") // unblocks nobody
		awaitClients(t, admin, "blocked_clients", 2*len(blockingLines))
		do(tt.change)
		do("RPUSH {q}list job")
		do("ZADD {q}zset 1 job")
		do("XADD {q}stream * job 1")
		if do("EXISTS {q}list {q}zset").Int != 2 || do("XPENDING {q}stream g").Elems[0].Int != 0 {
			t.Fatalf("a job was taken after %s", tt.change)
		}
		wantErrors(blocked, tt.want)
	}

	do(grant)
	listeners := make(map[string]*bufio.Reader)
	for _, line := range []string{"SUBSCRIBE news", "PSUBSCRIBE *", "CLIENT TRACKING ON BCAST", "MONITOR"} {
		conn, err := net.Dial("tcp", c.Nodes[1].Plain)
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		_ = conn.SetDeadline(time.Now().Add(harness.Patience))
		_, _ = fmt.Fprintf(conn, "HELLO 3 AUTH worker x\r\n%s\r\nPING ?\r\n", line)
		listeners[line] = bufio.NewReader(conn)
		if _, err := listeners[line].ReadString('?'); err != nil {
			t.Fatal(line, err)
		}
	}
	do("ACL DELUSER worker")
	do("SET secret 1")
	do("PUBLISH news secret")
	for line, listener := range listeners {
		if rest, err := io.ReadAll(listener); err != nil || strings.Contains(string(rest), "secret") {
			t.Errorf("%s: got %q, %v, want a closed connection", line, rest, err)
		}
	}

	// A switchover begins by making the primary read-only. Only XREAD may go on waiting.
	blocked := block(blockingLines[:len(blockingLines)-1])
	awaitClients(t, admin, "total_blocking_keys", 7)
	harness.Change(t, c, "set", "read-only=true")
	wantErrors(blocked, "READONLY")
	awaitClients(t, admin, "total_blocking_keys", 0)
}
