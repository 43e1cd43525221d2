package redisserver

import (
	"errors"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/katakv/katakv/internal/testbed/require"
	"github.com/katakv/katakv/test/harness"
)

// terminate sends SIGTERM to all of them, and waits until they have exited without an error.
func (m members) terminate() {
	for _, s := range m {
		must(s.t, s.process.Process.Signal(syscall.SIGTERM))
	}
	for _, s := range m {
		must(s.t, s.process.Wait())
		s.process = nil
	}
}

func TestEachMemberSavesTheCluster(t *testing.T) {
	t.Parallel()
	// With one replica of each shard, each node lacks some or all of the data.
	for _, settings := range []string{"replicas=3", "replicas=1,shards=2"} {
		t.Run(settings, func(t *testing.T) {
			m := newMembers(t, "KATAKV_INITIAL_SETTINGS="+settings)
			m.start("save \"\"\nappendonly yes")
			m[0].want("MSET a value-a b value-b => OK")
			for _, s := range m {
				harness.Eventually(t, func() error { // an election counts as a change of another node's shard
					harness.RedisCLI(t, s.address(), "SAVE")
					if info := harness.RedisCLI(t, s.address(), "INFO", "persistence"); !strings.Contains(info, "rdb_changes_since_last_save:0") {
						return errors.New(info)
					}
					return nil
				})
				s.run("", require.Tool(t, "redis-cli"), "-p", s.port, "--rdb", "copy.rdb")
				for _, file := range []string{"dump.rdb", "copy.rdb"} {
					s.await(file, "value-a")
					s.await(file, "value-b")
				}
				s.await("appendonlydir/appendonly.aof.manifest", "base.rdb")
				s.want(`CONFIG SET save "1 1" => OK`)
			}
			m[0].want("SET a automatic => OK")
			for _, s := range m {
				s.await("dump.rdb", "automatic")
			}
		})
	}
}

// TestIdleConsumersNeedNoSnapshot covers the leader, followers, and nodes without a replica.
func TestIdleConsumersNeedNoSnapshot(t *testing.T) {
	t.Parallel()
	for _, settings := range []string{"replicas=3", "replicas=1,shards=2"} {
		t.Run(settings, func(t *testing.T) {
			m := newMembers(t, "KATAKV_INITIAL_SETTINGS="+settings)
			m.start("save \"\"\nappendonly yes")
			m[0].want("XGROUP CREATE jobs g $ MKSTREAM => OK")
			m[0].want("XGROUP CREATECONSUMER jobs g c => 1")
			unsaved := func(s *server) bool {
				return !strings.Contains(harness.RedisCLI(t, s.address(), "INFO", "persistence"), "rdb_changes_since_last_save:0")
			}
			harness.Eventually(t, func() error { // a replica that moves counts as a change
				for _, s := range m {
					harness.RedisCLI(t, s.address(), "SAVE")
				}
				// Each wait is longer than the precision of seen times, and than the interval of the nodes' polls.
				for range 2 {
					harness.RedisCLI(t, m[0].address(), "XREADGROUP", "GROUP", "g", "c", "BLOCK", "1100", "STREAMS", "jobs", ">")
					harness.RedisCLI(t, m[0].address(), "XAUTOCLAIM", "jobs", "g", "c", "0", "0")
				}
				if slices.ContainsFunc(m, unsaved) {
					return errors.New("a consumer that got nothing counts as a change")
				}
				return nil
			})
			m[0].want("XADD jobs 1-1 f v => 1-1")
			for _, s := range m {
				harness.Eventually(t, func() error {
					if !unsaved(s) {
						return errors.New("an entry does not count as a change")
					}
					return nil
				})
			}
		})
	}
}

func TestMembersStop(t *testing.T) {
	m := newMembers(t)
	m.start("")
	m[0].want("SET k together => OK")
	m.terminate()
	for i, s := range m { // on a busy machine, a node may miss the others
		saved := strings.Contains(s.read("dump.rdb"), "together")
		if warned := strings.Contains(s.read("output"), "files are outdated"); saved == warned {
			t.Errorf("node %d: saved is %v, and warned is %v", i, saved, warned)
		}
		harness.WantTold(t, "a member's stop", s.read("output"), "go back to Redis", "katakv shrink")
	}

	m.start("")
	m[0].want("SET k one-by-one => OK")
	m[0].run("", require.Tool(t, "redis-cli"), "-p", m[0].port, "SHUTDOWN")
	m[0].await("dump.rdb", "one-by-one")
	m[0].kill()
	m[1].kill()
	m[2:].terminate()
	log, saved := m[2].read("output"), strings.Contains(m[2].read("dump.rdb"), "one-by-one") // with a leader's lease
	if saved == strings.Contains(log, "files are outdated") || saved != strings.Contains(log, "snapshot is complete") {
		t.Errorf("the last node's log contradicts its file, which is current: %v", saved)
	}
}
