package chaos

import (
	"strings"

	"github.com/katakv/katakv/internal/base/resp"
)

// fakeConn is what a fake knows of a connection.
type fakeConn struct {
	number int
	level  string
	last   fakeServed
}

// fakeServed is how a fake says that it has answered: its only shard counts writes.
type fakeServed struct {
	index int
	level string
	age   int64
	old   bool // from the state of the time when it fell ill
}

// answeredBy decides how a read is answered at the level of the connection.
func (c *fakeConn) answeredBy(f *fake) {
	c.last = fakeServed{index: f.mu.writes, level: "strong"}
	if c.level == "" {
		return
	}
	c.last.level = c.level
	c.last.old = map[sickness]string{
		staleSessions: "session", denialOfAge: "bounded", falseIndexes: "eventual", eventuallyNever: "eventual",
	}[f.mu.sick] == c.level
	if !c.last.old {
		return
	}
	if f.mu.sick != falseIndexes {
		c.last.index = f.mu.oldAt
	}
	if f.mu.sick != denialOfAge {
		c.last.age = -1
	}
}

// kata executes a command of KataKV's own. A fake that is asked at any node is the same one, so it needs no tokens.
func (f *fake) kata(w *resp.Writer, c *fakeConn, args []string) {
	switch {
	case args[0] == "CONSISTENCY":
		c.level, _, _ = strings.Cut(args[1], " ")
		w.SimpleString("OK")
	case args[0] == "SESSION" && len(args) > 1:
		w.SimpleString("OK")
	case args[0] == "SESSION":
		w.BulkString("token")
	case args[0] == "ONCE":
		f.executeIdempotent(w, c, args[1], args[2:])
	case args[0] == "LAST":
		w.ArrayHeader(1)
		w.MapHeader(5)
		for _, row := range []struct {
			name  string
			value int64
		}{{"shard", 1}, {"index", int64(c.last.index)}, {"node", 1}, {"age-ms", c.last.age}} {
			w.BulkString(row.name)
			w.Int(row.value)
		}
		w.BulkString("level")
		w.BulkString(c.last.level)
	}
}

// executeIdempotent executes a command under a request id. For a known id it repeats the stored reply.
func (f *fake) executeIdempotent(w *resp.Writer, c *fakeConn, id string, args []string) {
	if answer, known := f.mu.replies[id]; known && f.mu.sick != forgetsIDs {
		w.Raw(answer)
		return
	}
	answer := resp.NewWriter(nil, 2)
	f.execute(answer, c, args)
	f.mu.replies[id] = answer.Bytes()
	if f.mu.sick == leavesDoubt && f.mu.writes%everyNth == 0 {
		w.Error("UNKNOWN it may have taken effect")
		return
	}
	w.Raw(answer.Bytes())
}
