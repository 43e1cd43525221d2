package spool_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/node/spool"
	"github.com/katakv/katakv/internal/raft/wire"
	"github.com/katakv/katakv/internal/store/command"
)

// pair is the spools of the nodes 1 and 2.
type pair struct {
	spools     [3]*spool.Spool
	spareBytes int64
	drops      int // how many of the next messages are lost
	suspected  bool
}

func newPair(t *testing.T) *pair {
	p := &pair{spareBytes: 1 << 30}
	for self := katakv.NodeID(1); self <= 2; self++ {
		p.spools[self] = spool.New(t.Context(), spool.Config{
			MemoryBytes: 128 << 10, Dir: t.TempDir(), SpareBytes: func() int64 { return p.spareBytes },
			Timeout: 5 * time.Second, Self: func() katakv.NodeID { return self },
			Suspected: func(katakv.NodeID) bool { return p.suspected },
			Go:        func(f func()) bool { f(); return true },
			Send: func(to katakv.NodeID, m wire.Message) bool {
				if p.drops--; p.drops < 0 {
					p.spools[to].Receive(self, m.(*wire.SpoolPage))
				}
				return true
			},
		})
	}
	return p
}

// read spools a reply of about 1 MB on node 1, and returns its call and its encoding.
func (p *pair) read() (calls []router.Call, want string, ok bool) {
	w := p.spools[1].NewWriter()
	defer w.Close(true)
	w.Begin(command.RESP3)
	want = "~40\r\n"
	for i := range 40 {
		member := strings.Repeat(fmt.Sprint(i), 701*i)
		w.Add(command.ReplySet, command.BulkReply([]byte(member)))
		want += fmt.Sprintf("$%d\r\n%s\r\n", len(member), member)
	}
	reply, ok := w.Finish(command.Reply{Kind: command.ReplySet})
	op := command.Operation{Spec: &command.Spec{Flags: command.SpecReadOnly}}
	return []router.Call{{Operation: op, Reply: reply, Served: katakv.Served{Node: 1}}}, want, ok
}

func (p *pair) wantEmpty(t *testing.T) {
	t.Helper()
	if a, b := p.spools[1].Bytes(), p.spools[2].Bytes(); a+b != 0 {
		t.Errorf("the spools still take %d and %d bytes", a, b)
	}
}

func sent(t *testing.T, o *spool.Outbox) (all string) {
	t.Helper()
	if err := o.Send(50_000, func(piece []byte) error { all += string(piece); return nil }); err != nil {
		t.Fatal(err)
	}
	return all
}

func TestReplyReachesEitherNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t)
		p.drops = 2
		for _, s := range p.spools[1:] {
			calls, want, _ := p.read()
			o := spool.Outbox{Spool: s}
			o.Claim(calls)
			o.Spill([]byte("before"))
			o.Queue(calls[0].Reply.Spooled().Head, calls[0].Reply.Spooled().ID)
			o.Spill([]byte("after"))
			if got := sent(t, &o); got != "before"+want+"after" {
				t.Errorf("got %d bytes: %.30q", len(got), got)
			}
			p.wantEmpty(t)
		}
	})
}

func TestLostReplyIsRepeatedAndExpires(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t)
		p.drops = 1000
		o := spool.Outbox{Spool: p.spools[2], Wanted: command.RESP3}
		for _, next := range []command.Encoding{command.RESP3, command.NoEncoding} {
			calls, _, _ := p.read()
			if o.Claim(calls); !calls[0].Postponed() || o.Encoding() != next {
				t.Errorf("got %v and encoding %d, want a repetition with %d", calls[0].Reply, o.Encoding(), next)
			}
		}
		time.Sleep(time.Hour)
		p.wantEmpty(t)
	})
}

func TestTransferFromASuspectEndsAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, began := newPair(t), time.Now()
		p.drops, p.suspected = 1000, true
		calls, _, _ := p.read()
		o := spool.Outbox{Spool: p.spools[2]}
		if o.Claim(calls); !calls[0].Postponed() || time.Since(began) > 0 {
			t.Errorf("got %v after %v of virtual time, want a repetition", calls[0].Reply, time.Since(began))
		}
	})
}

func TestFullSpool(t *testing.T) {
	p := newPair(t)
	p.spareBytes = 512 << 10
	if _, _, ok := p.read(); ok {
		t.Error("the reply was spooled")
	}
	o := spool.Outbox{Spool: p.spools[1]}
	if !o.Spill([]byte("a")) || o.Spill(make([]byte, 1<<20)) || !o.Spill([]byte("b")) || sent(t, &o) != "ab" {
		t.Error("a spill that failed has changed the output")
	}
	p.wantEmpty(t)
}

func TestCongestionEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		relieved := 0
		s := spool.New(t.Context(), spool.Config{MemoryBytes: 100, Relieved: func() { relieved++ }})
		a, b := spool.Outbox{Spool: s}, spool.Outbox{Spool: s}
		a.Expect(60)
		if b.Expect(60); !s.Congested() {
			t.Error("not congested by two replies")
		}
		if a.Expect(0); s.Congested() || relieved != 1 {
			t.Errorf("congested by one reply, or relieved %d times", relieved)
		}
		a.Expect(60)
		if time.Sleep(time.Minute); s.Congested() {
			t.Error("still congested by replies that do not move")
		}
	})
}
