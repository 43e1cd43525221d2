package redisserver

import (
	"fmt"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/testbed/require"
	"github.com/katakv/katakv/test/harness"
)

// keepAdding adds numbers to the set "added" until stop is called, which returns their count. The connection must last.
func (s *server) keepAdding() (stop func() int) {
	conn, err := client.Dial(s.t.Context(), s.address(), client.Options{Timeout: time.Minute})
	must(s.t, err)
	var stopped atomic.Bool
	var count int
	ended := make(chan error, 1)
	go func() {
		defer conn.Close()
		for pace := time.Tick(10 * time.Millisecond); !stopped.Load() && conn.Err() == nil; <-pace {
			if _, err := conn.Do(s.t.Context(), "SADD", "added", count); err == nil {
				count++
			}
		}
		ended <- conn.Err()
	}()
	return func() int {
		stopped.Store(true)
		must(s.t, <-ended)
		s.want(fmt.Sprintf("SREM added %d => ", count)) // its outcome may be unknown
		return count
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
	s.await("output", "draining")
	_ = interrupted.Process.Kill() // it may have finished
	_ = interrupted.Wait()
	s.administer(0, "is the only node", "shrink --yes")
	all := fmt.Sprint("SCARD added => ", stop())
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
