package redisserver

import (
	"fmt"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/testbed/require"
	"github.com/katakv/katakv/test/harness"
)

// keepAdding adds numbers to the set "added" until stop is called, which returns their count. It reconnects, because a
// member on an overloaded machine may lose its majority for a moment.
func (s *server) keepAdding() (stop func() int) {
	ctx := s.t.Context()
	add := func(number int) error {
		conn, err := client.Dial(ctx, s.address(), client.Options{})
		if err != nil {
			return err
		}
		defer conn.Close()
		_, err = conn.Do(ctx, "SADD", "added", number)
		return err
	}
	var stopped atomic.Bool
	ended := make(chan int, 1)
	go func() {
		count := 0
		for pace := time.Tick(20 * time.Millisecond); !stopped.Load() && ctx.Err() == nil; <-pace {
			if add(count) == nil {
				count++
			}
		}
		ended <- count
	}()
	return func() int {
		stopped.Store(true)
		count := <-ended
		must(s.t, add(count)) // an earlier attempt may have added it
		return count + 1
	}
}

func TestShrinkAndGrowAgain(t *testing.T) {
	m := newMembers(t)
	m.start("")
	s := m[1]
	s.settledView()
	s.administer(0, "Done", "split s1 --wait")
	s.administer(1, "add --yes", "shrink")
	s.administer(1, "add --max-nodes 3", "shrink --yes --max-nodes 2")
	s.settledView()

	stop := s.keepAdding()
	interrupted := s.launch("shrink", "", harness.Executable, "shrink", "--yes", "--addr", s.address())
	s.await("output", "is being drained")
	_ = interrupted.Process.Kill() // it may have finished
	_ = interrupted.Wait()
	s.administer(0, "is the only node", "shrink --yes")
	all := fmt.Sprint("SCARD added => ", stop())
	m[0].await("output", "the node stops")
	m[0].wipe()
	m[2].wipe()
	s.startAlone("")
	s.want(all)

	m.start("")
	s = m[2]
	s.settledView()
	m[0].kill() // not the oldest node, whose replicas would be removed first anyway
	s.administer(0, "is the only node", "shrink --yes")
	m[1].kill()
	s.startAlone("")
	s.want(all + "\nSET last write => OK")
	must(t, s.process.Process.Signal(syscall.SIGTERM))
	must(t, s.process.Wait())
	s.startProgram("output", require.Tool(t, "redis-server"), "redis.conf")
	s.want(all + "\nGET last => write")
}

// TestSnapshotsAfterShrink checks what the nodes of a shrunk cluster say about their snapshots at the next start.
func TestSnapshotsAfterShrink(t *testing.T) {
	const offerToLoad = "toLoadThemInstead"
	m := newMembers(t)
	m.start("")
	kept, removed := m[0], m[1:]
	kept.settledView()
	for _, s := range removed {
		harness.Eventually(t, func() error {
			if reply, _ := s.run("", require.Tool(t, "redis-cli"), "-p", s.port, "SAVE"); s.read("dump.rdb") == "" {
				return fmt.Errorf("SAVE: %s", reply)
			}
			return nil
		})
	}
	kept.administer(0, "is the only node", "shrink --yes")

	// The last map of a removed node can have only one node, but that is another one.
	for _, s := range removed {
		s.await("output", "was removed from cluster")
		s.begin("")
		s.await("output", "was removed from cluster")
		if strings.Contains(s.read("output"), offerToLoad) {
			t.Error("a removed node offers to load its outdated snapshot")
		}
	}

	members{kept}.terminate()
	kept.startAlone("")
	if strings.Contains(kept.read("output"), offerToLoad) {
		t.Error("the remaining node reports its final snapshot as outdated")
	}
}
