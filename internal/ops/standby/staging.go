package standby

import (
	"strconv"

	"github.com/katakv/katakv/internal/store/command/internode"
)

const (
	// chunkBytes is the most that one record holds of a batch. Only a batch with a large value needs several.
	chunkBytes = 4 << 20
	// maxDeletedChunks is how many chunks one log entry deletes.
	maxDeletedChunks = 256
)

// staging describes the batches that are stored but not applied. A batch is stored as consecutive chunks, and has the
// number of the first one. A chunk starts with 1 if its batch continues, else with 0.
//
// Invariant: Kept <= First <= Next <= End, and none of them ever decreases.
type staging struct {
	// Chunks from Kept to First are no longer needed. Those from First to Next are complete batches. Those from Next to
	// End belong to a batch whose staging was interrupted.
	Kept  uint64 `json:"kept"`
	First uint64 `json:"first"`
	Next  uint64 `json:"next"`
	End   uint64 `json:"end"`
	Bytes int64  `json:"bytes,omitempty"`
}

func (g *staging) empty() bool { return g.First == g.Next }

// drop forgets all staged batches. Their numbers are not used again.
func (g *staging) drop() { g.First, g.Next, g.Bytes = g.End, g.End, 0 }

func chunkKey(number uint64) []byte {
	return strconv.AppendUint([]byte("replication:chunk:"), number, 10)
}

// stage stores a batch of replicated changes in the standby's internal database, where it waits until its cut is
// complete. A large batch takes several chunks, whose first byte is 1 if another chunk follows. advance makes the other
// changes of the state. They are stored with the last chunk, so an interrupted batch never counts as staged.
func (s *State) stage(c Cluster, steps []byte, advance func()) error {
	g := &s.Staging
	for number, rest := g.Next, steps; ; number++ {
		size := min(len(rest), chunkBytes)
		chunk := internode.StandbyRecord{Key: chunkKey(number), Value: append([]byte{0}, rest[:size]...)}
		// End covers every chunk that is written, so that those of an interrupted batch can be deleted. Next moves only
		// past a complete batch.
		if g.End, rest = max(g.End, number+1), rest[size:]; len(rest) == 0 {
			g.Next, g.Bytes = number+1, g.Bytes+int64(len(steps))
			advance()
			return s.store(c, chunk)
		}
		chunk.Value[0] = 1
		if err := s.store(c, chunk); err != nil {
			return err
		}
	}
}

// readBatch reassembles a staged batch of replicated changes from its chunks in the standby's internal database, and
// returns the number of the next batch. The first byte of a chunk is 0 if it is the batch's last.
func readBatch(c Cluster, number uint64) (steps []byte, next uint64, err error) {
	for next = number; ; {
		chunk, err := read(c, chunkKey(next))
		if err != nil {
			return nil, 0, err
		}
		if len(chunk) == 0 { // another node has applied the batch and deleted its chunks
			return nil, 0, ErrSuperseded
		}
		if steps, next = append(steps, chunk[1:]...), next+1; chunk[0] == 0 {
			return steps, next, nil
		}
	}
}

// storeAndPrune stores the replication state, and deletes the staged chunks of batches that were applied or dropped. It
// writes several times if necessary, to bound the size of each log entry. Each write records the progress in Kept, so a
// crash leaves no chunk behind for good.
func (s *State) storeAndPrune(c Cluster) error {
	for g := &s.Staging; ; {
		var deleted []internode.StandbyRecord
		for ; g.Kept < g.First && len(deleted) < maxDeletedChunks; g.Kept++ {
			deleted = append(deleted, internode.StandbyRecord{Key: chunkKey(g.Kept)})
		}
		if err := s.store(c, deleted...); err != nil || g.Kept == g.First {
			return err
		}
	}
}

// reserve drops the staged batches, and reserves count batch numbers for batches that are applied without being staged,
// such as those of a base copy. It returns the first. A shard ignores batches below its position, so the numbers must
// be above all that any shard has seen. reserve queries the shards for that, because 'katakv recover' may have restored
// an older state.
func (s *State) reserve(c Cluster, shards *shards, count uint64) (first uint64, err error) {
	seen, err := shards.discover()
	if err != nil {
		return 0, err
	}
	if s.Staging.drop(); s.Staging.Kept < s.Staging.First {
		if err := s.storeAndPrune(c); err != nil {
			return 0, err
		}
	}
	first = max(s.Staging.End, seen+1)
	end := first + count
	s.Staging = staging{Kept: end, First: end, Next: end, End: end} // nothing is staged, and staging resumes at end
	return first, s.store(c)
}
