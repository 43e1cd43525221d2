package sim

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"syscall"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/engine/pebble"
	"github.com/katakv/katakv/internal/store/kv/inventory"
	"github.com/katakv/katakv/internal/store/space"
	"github.com/katakv/katakv/internal/testbed/crashfs"
)

// Directories on a node's disk.
const (
	logDir   = "log"
	stateDir = "state"
)

const (
	// cacheBytes is small, so that reads go to tables on disk.
	cacheBytes = 256 << 10
	// memTableBytes is far more than a run writes between two flushes. Pebble must not flush by itself: the time of
	// such a flush would not be determined by the seed.
	memTableBytes = 64 << 20
)

// diskFault is the current fault of a disk.
type diskFault uint8

const (
	diskGood   diskFault = iota
	diskFull             // writes fail with ENOSPC
	diskBroken           // syncs fail with EIO and lose what they should have written
)

// storage is a node's crashable disk. Log and state lie on it, and a crash loses the unsynced writes of both.
type storage struct {
	cluster *Cluster
	fs      *crashfs.FS
	engine  engine.Engine  // nil while the node is down
	memory  *engine.Memory // the in-memory engine, if the plan does not use Pebble
	indexes indexFiles

	fault        diskFault
	nearlyFull   bool          // there is space for writes that other nodes replicate here, and little more
	reserve      space.Reserve // while it is nearly full
	space        *diskSpace    // nil unless it is nearly full
	suspect      bool          // its fault may lose the node for good
	damaged      string        // the file with a flipped bit; "" if none
	slow         time.Duration // the longest duration of a sync; zero means Options.Disk
	stalledUntil time.Duration // no sync ends before this time
}

// newStorage creates the disk of a bootstrapped node.
func newStorage(c *Cluster, self katakv.NodeID, m *placement.Map) (*storage, error) {
	s := &storage{cluster: c, fs: crashfs.New()}
	e, err := s.open()
	if err != nil {
		return nil, err
	}
	if err := inventory.WriteInitialState(e, self, m); err != nil {
		return nil, err
	}
	metas, err := inventory.ListMetas(e)
	if err != nil {
		return nil, err
	}
	c.witness.bootstrapped(metas)
	if !c.opts.Pebble {
		return s, nil
	}
	return s, e.Close()
}

// open opens the state engine.
func (s *storage) open() (engine.Engine, error) {
	s.fs.Intercept(s.intercept)
	if !s.cluster.opts.Pebble {
		if s.memory == nil {
			s.memory = engine.NewMemory()
		}
		s.engine = s.memory
		return s.engine, nil
	}
	e, err := pebble.Open(stateDir, pebble.Options{
		FS: s.fs, CacheBytes: cacheBytes, MemTableBytes: memTableBytes, ManualCompaction: true,
	})
	if err != nil {
		return nil, err
	}
	s.engine = e
	return e, nil
}

// closeEngine closes the engine after a start that failed.
func (s *storage) closeEngine() {
	if s.engine != nil && s.cluster.opts.Pebble {
		_ = s.engine.Close() // the start has a better error to report
	}
	s.engine = nil
}

// intercept fails operations on the log while the disk is full or broken. It spares those of Pebble, which would end
// the process, and the simulator with it.
func (s *storage) intercept(op errorfs.Op) error {
	if s.fault == diskGood || !strings.HasPrefix(op.Path, logDir) {
		return nil
	}
	switch {
	case s.fault == diskBroken && isSync(op.Kind):
		return syscall.EIO
	case s.fault == diskFull && takesSpace(op.Kind):
		return syscall.ENOSPC
	}
	return nil
}

func takesSpace(k errorfs.OpKind) bool {
	return k == errorfs.OpFileWrite || k == errorfs.OpFileWriteAt || k == errorfs.OpFilePreallocate ||
		k == errorfs.OpCreate
}

func isSync(k errorfs.OpKind) bool {
	return k == errorfs.OpFileSync || k == errorfs.OpFileSyncData || k == errorfs.OpFileSyncTo
}

// failing reports whether errors of the disk are expected.
func (s *storage) failing() bool { return s.fault != diskGood }

// mend ends the faults of the disk itself, except for a broken disk.
func (s *storage) mend() {
	s.slow, s.stalledUntil = 0, 0
	if s.fault == diskFull {
		s.fault = diskGood
	}
}

// syncTime draws the duration of a sync.
func (s *storage) syncTime() time.Duration {
	c := s.cluster
	d := c.opts.Disk
	delay := between(c.rng, d.MinSync, d.MaxSync)
	if s.slow > 0 {
		delay = between(c.rng, d.MinSync, s.slow)
	}
	if chance(c.rng, d.Stall) {
		delay = between(c.rng, d.MinSync, d.StallTime)
	}
	return max(delay, s.stalledUntil-c.queue.now)
}

// contentAfter returns what is on the disk after the node ends now.
func (s *storage) contentAfter(how ending) *crashfs.FS {
	if how == endProcess {
		return s.fs.Clone()
	}
	// A separate generator, so that the rest of the run does not depend on how many numbers the crash draws.
	rng := rand.New(rand.NewPCG(s.cluster.rng.Uint64(), 0))
	return s.fs.Crash(crashfs.KeepSome, rng)
}

// contentAfterDuring runs work and returns what is on the disk if the node ends at the first sync of that work.
func (s *storage) contentAfterDuring(how ending, work func()) *crashfs.FS {
	var left *crashfs.FS
	s.fs.Intercept(func(op errorfs.Op) error {
		if left == nil && isSync(op.Kind) {
			left = s.contentAfter(how)
		}
		return s.intercept(op)
	})
	work()
	if left == nil {
		left = s.contentAfter(how)
	}
	return left
}

// replaceBy replaces the disk by what is left after the node's end. release closes what the node had open.
func (s *storage) replaceBy(left *crashfs.FS, release func()) {
	old := s.engine
	release()
	if err := old.Close(); err != nil {
		s.cluster.fail(fmt.Errorf("after the end of a node: %w", err))
	}
	s.fs, s.engine = left, nil
	if s.memory != nil {
		s.memory = s.memory.Crash()
	}
}

// corrupt flips one durable bit in the log of a node that is down.
func (n *Node) corrupt(rng *rand.Rand) {
	s := n.disk
	path, offset, ok := s.fs.FlipBit(rng, func(path string) bool { return strings.HasPrefix(path, logDir) })
	if ok {
		s.damaged = path
		s.cluster.logf("a bit of %s flips at %d", path, offset)
		s.cluster.witness.logDamaged(n, path, offset)
	}
}
