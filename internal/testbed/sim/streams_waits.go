package sim

import (
	"fmt"
	"slices"
	"time"

	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/datatype/stream"
	"github.com/katakv/katakv/internal/testbed/simcheck"
)

// While other entries follow, a reader that was not told of one gets it together with the next. So in the end, when all
// is well, readers wait without a limit for the last entry of a stream of their own.
const (
	waitingReaders = 3
	lastEntries    = 6
	// noticeTime is how long it may take until all have the last entry, in a cluster that works.
	noticeTime = 15 * time.Second
)

// checkWaits adds some entries, one to three in quick succession, and returns an error if a waiting reader does not get
// the last of them. The next ones are added once all have it.
func (s *streams) checkWaits() error {
	key := []byte("last entries")
	var last simcheck.StreamID
	seen := make([]simcheck.StreamID, waitingReaders)
	for i := range seen {
		s.follow(key, &seen[i])
	}
	p := s.client()
	p.usesRequestIDs = true
	for range lastEntries {
		adding := pick(p.rng, 1, 2, 3)
		for range adding {
			s.cluster.after(between(p.rng, 0, 10*time.Millisecond), kindClient, uint64(p.number), func() {
				op := command.New("xadd", key, []byte{'*'}, []byte("value"), []byte{'v'})
				p.send(maxPatience, op, func(a requestResult) {
					if id := idIn(&a.reply); id.Compare(last) > 0 {
						last = id
					}
					adding--
				})
			})
		}
		behind := func(id simcheck.StreamID) bool { return id.Compare(last) < 0 }
		done := func() bool { return adding == 0 && !slices.ContainsFunc(seen, behind) }
		if err := s.cluster.RunUntil(noticeTime, done); err != nil {
			return err
		}
		if !done() {
			return fmt.Errorf("readers of a stream wait behind %v, while its last entry is %v; %d are being added",
				seen, last, adding)
		}
	}
	return nil
}

// follow has a client read a stream from its beginning on, and store the id of the last entry that it got.
func (s *streams) follow(key []byte, seen *simcheck.StreamID) {
	r := s.client()
	var read func()
	read = func() {
		after := stream.ID(*seen).AppendText(nil)
		op := command.New("xread", []byte("BLOCK"), []byte{'0'}, []byte("STREAMS"), key, after)
		r.send(2*noticeTime, op, func(a requestResult) {
			if len(a.reply.Array) == 2 {
				for _, e := range entriesIn(&a.reply.Array[1]) {
					*seen = e.ID
				}
			}
			s.cluster.after(between(r.rng, 0, 2*time.Millisecond), kindClient, uint64(r.number), read)
		})
	}
	read()
}
