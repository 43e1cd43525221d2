package retained_test

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"testing"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/katakv/katakv/internal/raft/retained"
	"github.com/katakv/katakv/internal/raft/retained/retainedtest"
	"github.com/katakv/katakv/internal/testbed/require"
)

// fixture is a Log with all entries that it was ever given. entries[0] is the one before the first.
type fixture struct {
	t       *testing.T
	rng     *rand.Rand
	log     retained.Log
	disk    retainedtest.Disk
	entries []*raftpb.Entry
}

func newFixture(t *testing.T, seed uint64) *fixture {
	t.Helper()
	return &fixture{t: t, rng: rand.New(rand.NewPCG(seed, 0)), entries: []*raftpb.Entry{{Term: new(uint64(1))}}}
}

func (f *fixture) last() uint64 { return uint64(len(f.entries) - 1) }

// more draws entries of at most maxBytes that follow the last one.
func (f *fixture) more(count, maxBytes int) retained.Append {
	previous := f.last()
	for range count {
		index := f.last() + 1
		f.entries = append(f.entries, &raftpb.Entry{
			Index: new(index), Term: new(f.entries[index-1].GetTerm() + f.rng.Uint64N(8)/7),
			Type: raftpb.EntryType(f.rng.IntN(3)).Enum(), Data: bytes.Repeat([]byte{byte(index)}, f.rng.IntN(maxBytes+1)),
		})
	}
	return retained.Append{
		Entries: f.entries[previous+1:], PreviousTerm: f.entries[previous].GetTerm(), Create: f.disk.Create,
	}
}

// work runs the next job, and calls meanwhile before it is finished.
func (f *fixture) work(add retained.Append, meanwhile func(), readers ...retained.Reader) error {
	job := f.log.Next(add, readers)
	if job == nil {
		return nil
	}
	meanwhile()
	job.Run()
	return f.log.Finish(0)
}

func (f *fixture) mustWork(add retained.Append, readers ...retained.Reader) {
	f.t.Helper()
	err := f.work(add, func() {}, readers...)
	if err != nil {
		f.t.Fatal(err)
	}
}

// check reads from an index, and compares the entries and their terms with the originals.
func (f *fixture) check(index uint64) {
	f.t.Helper()
	f.mustWork(retained.Append{}, retained.Reader{Next: index})
	loaded := f.log.Loaded(index)
	if len(loaded) == 0 || f.log.Term(index-1) != f.entries[index-1].GetTerm() {
		f.t.Fatalf("at %d: got %d entries after term %d", index, len(loaded), f.log.Term(index-1))
	}
	for i, got := range loaded {
		want := f.entries[index+uint64(i)]
		samePosition := got.GetIndex() == want.GetIndex() && got.GetTerm() == want.GetTerm()
		if !samePosition || got.GetType() != want.GetType() || !bytes.Equal(got.GetData(), want.GetData()) {
			f.t.Fatalf("entry %d differs", want.GetIndex())
		}
	}
}

func TestLogReturnsWhatItWasGiven(t *testing.T) {
	for _, seed := range require.Seeds(t, 20) {
		f := newFixture(t, seed)
		for range 60 {
			maxBytes := []int{0, 100, 100, 5000, 1 << 20}[f.rng.IntN(5)]
			add := f.more(1+f.rng.IntN(4), maxBytes)
			released := f.last() - min(f.last(), f.rng.Uint64N(200))
			err := f.work(add, func() { f.log.Release(released) })
			if err != nil || f.log.Last() != f.last() {
				t.Fatalf("seed %d: got %v and a log up to %d, want %d", seed, err, f.log.Last(), f.last())
			}
			f.check(f.log.Base() + 1)
			f.check(f.log.Base() + 1 + f.rng.Uint64N(f.last()-f.log.Base()))
		}
		f.log.Release(f.last())
		f.mustWork(retained.Append{})
		if len(f.disk.Files) > 0 || f.log.BytesAfter(0) > 0 {
			t.Errorf("seed %d: an empty log has %d files", seed, len(f.disk.Files))
		}
	}
}

func TestFilesStayFewAndAreFreedWhileAMemberCatchesUp(t *testing.T) {
	f := newFixture(t, 1)
	for range 1000 {
		f.mustWork(f.more(10, 100))
	}
	if got := len(f.disk.Files); got > 15 {
		t.Errorf("got %d files for 1,000 appends", got)
	}
	for range 5000 { // a member that stays 100 entries behind
		f.log.Release(f.last() - 100)
		f.mustWork(f.more(10, 100))
	}
	if got, needed := f.disk.Bytes(), int(f.log.BytesAfter(0)); got > 2*needed {
		t.Errorf("the files have %d bytes, of which %d are needed", got, needed)
	}
}

func TestOnlyWhatReadersNeedStaysInMemory(t *testing.T) {
	f := newFixture(t, 1)
	for range 100 {
		f.mustWork(f.more(1, 0)) // a chunk each
	}
	f.mustWork(retained.Append{}, retained.Reader{Next: 10, AheadBytes: 5 * retained.EntryOverheadBytes})
	f.mustWork(retained.Append{}, retained.Reader{Next: 13}, retained.Reader{Next: 50}, retained.Reader{Next: 101})
	for index := uint64(1); index <= f.last(); index++ {
		if got, want := f.log.Loaded(index) != nil, index == 13 || index == 50; got != want {
			t.Errorf("entry %d is in memory: got %v, want %v", index, got, want)
		}
	}
}

func TestAnErrorEmptiesTheLog(t *testing.T) {
	for name, fail := range map[string]func(*fixture) error{
		"a write fails": func(f *fixture) error {
			f.disk.WriteError = errors.New("no space")
			return f.work(f.more(5, 100), func() {})
		},
		"a bit flips": func(f *fixture) error {
			f.disk.Files[0].Data[1] ^= 1
			return f.work(retained.Append{}, func() {}, retained.Reader{Next: 1})
		},
		"a file is cut": func(f *fixture) error {
			f.disk.Files[0].Data = nil
			return f.work(retained.Append{}, func() {}, retained.Reader{Next: 1})
		},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t, 1)
			f.mustWork(f.more(5, 100))
			err := fail(f)
			f.mustWork(retained.Append{})
			if err == nil || !f.log.Empty() || len(f.disk.Files) > 0 {
				t.Errorf("got %v, a log up to %d and %d files", err, f.log.Last(), len(f.disk.Files))
			}
		})
	}
}
