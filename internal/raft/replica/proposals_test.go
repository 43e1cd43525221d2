package replica

import (
	"testing"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv"
)

func write(bytes int) *Request {
	return &Request{Operations: []command.Operation{command.New("set", []byte("k"), make([]byte, bytes))}}
}

func TestEntriesTakeRequestsUpToTheirSize(t *testing.T) {
	tests := []struct {
		name  string
		sizes []int
		want  int
	}{
		{"small ones share an entry", []int{10, 10, 10}, 3},
		{"a large one waits for the next", []int{10, maxEntryBytes, 10}, 1},
		{"a large one travels alone", []int{2 * maxEntryBytes, 10}, 1},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			var r Replica
			r.connect()
			r.writes.evaluator = kv.NewEvaluator(engine.NewMemory(), machineAt(t, 50, 11))
			for _, s := range tt.sizes {
				r.writes.proposals.queue = append(r.writes.proposals.queue, write(s))
			}
			requests, _, _, err := r.writes.evaluate(51)
			if err != nil || len(requests) != tt.want {
				t.Errorf("the entry has %d requests of %d, %v; want %d", len(requests), len(tt.sizes), err, tt.want)
			}
		})
	}
}

// propose makes one proposal for an entry of the term.
func propose(p *proposals, term katakv.Term, index katakv.Index) *Request {
	r := write(1)
	p.proposed([]evaluated{{Request: r, bytes: 100}}, nil, term, index)
	return r
}

func entry(term, index uint64) *raftpb.Entry {
	return &raftpb.Entry{Term: new(term), Index: new(index), Data: []byte{1}}
}

func TestProposalsAreNumberedByTheirOwnEntries(t *testing.T) {
	var p proposals
	first, second := propose(&p, 5, 9), propose(&p, 5, 10)
	p.number([]*raftpb.Entry{
		entry(4, 7), // another leader's
		{Term: new(uint64(5)), Index: new(uint64(8))}, // the empty one of a new leader
		entry(5, 9), entry(5, 10),
	})
	for i, want := range []*Request{first, second} {
		pr, ok := p.take(katakv.Index(9+i), 5)
		if !ok || pr.index != katakv.Index(9+i) || pr.term != 5 || pr.requests[0].Request != want {
			t.Fatalf("take(%d): got %+v, %v", 9+i, pr, ok)
		}
	}
	if _, ok := p.take(100, 5); ok || p.replyBytes != 0 {
		t.Errorf("something is left, with %d bytes of replies", p.replyBytes)
	}
}

// Terms never go back in a log: an entry of a later one tells the fate of all that was proposed before it.
func TestLaterTermsOverwriteProposals(t *testing.T) {
	var p proposals
	propose(&p, 5, 12)
	propose(&p, 5, 13)
	p.number([]*raftpb.Entry{entry(5, 12), entry(5, 13)})
	if pr, ok := p.take(11, 5); ok {
		t.Errorf("an entry before them tells the fate of %+v", pr)
	}
	for range 2 {
		if _, ok := p.take(11, 6); !ok {
			t.Error("they wait although they are overwritten")
		}
	}
}

func TestReadsShareARound(t *testing.T) {
	var r reads
	r.queue = []read{{Request: &Request{}}, {Request: &Request{}}}
	first, ok := r.startRound(0)
	if !ok {
		t.Fatal("no round")
	}
	r.queue = []read{{Request: &Request{}}}
	if _, ok := r.startRound(0); ok {
		t.Fatal("two rounds at a time")
	}
	for range readRetryTicks {
		r.tick(0)
	}
	second, ok := r.startRound(0)
	if !ok || string(first) == string(second) {
		t.Fatalf("the round was not tried again with a new context: %x, %x", first, second)
	}
	r.confirm(first, 5) // late
	if len(r.ready(100)) != 0 {
		t.Fatal("the answer to an old context was believed")
	}
	r.confirm(second, 7)
	if n := len(r.ready(6)); n != 0 {
		t.Errorf("%d reads ran before their index was applied", n)
	}
	if n := len(r.ready(7)); n != 3 {
		t.Errorf("%d reads ran; want 3", n)
	}
}
