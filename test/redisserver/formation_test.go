package redisserver

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/datadir"
	"github.com/katakv/katakv/internal/testbed/require"
	"github.com/katakv/katakv/test/harness"
)

// awaitVoters waits until exactly these servers are the members, and all vote in every shard.
func (m members) awaitVoters() {
	for _, s := range m {
		harness.Eventually(s.t, func() error {
			id, stored, err := datadir.Peek(s.path("katakv"))
			if stored == nil || len(stored.Nodes) != len(m) || slices.ContainsFunc(stored.Shards, func(shard placement.Shard) bool {
				return shard.Move != nil || len(shard.Voters()) != len(m)
			}) {
				return fmt.Errorf("node %v has the map %+v: %w", id.Node, stored, err)
			}
			return nil
		})
	}
}

// awaitRefusal waits until the process has failed with an explanation.
func (s *server) awaitRefusal(text string) {
	s.t.Helper()
	s.await("output", text)
	if s.process.Wait() == nil {
		s.t.Fatal("got exit code 0, want a failure")
	}
	s.process = nil
}

// fillWithRedis lets a real Redis write a dump.rdb with the key k.
func (s *server) fillWithRedis(value string) {
	s.t.Helper()
	s.startProgram("output", require.Tool(s.t, "redis-server"), "--bind", "127.0.0.1", "--port", s.port)
	s.want("SET k " + value + " => OK\nSAVE => OK")
	s.kill()
}

func TestFormationFromRedisFiles(t *testing.T) {
	m := newMembers(t)
	m[1].fillWithRedis("adopted")
	m[1].begin("")
	m[1].await("output", "every peer must answer")
	members{m[0], m[2]}.start("")
	for _, s := range m {
		m.awaitVoters()
		s.wipe()
		s.start("")
		s.want("GET k => adopted")
	}
	m.awaitVoters()
}

func TestWipedMajorityWaits(t *testing.T) {
	m := newMembers(t)
	m.start("")
	m[0].want("SET k v => OK")
	m[2].kill()
	for _, s := range m[:2] {
		s.wipe()
	}
	for _, s := range m[:2] {
		s.begin("")
		s.await("output", "every peer must answer")
	}
	m[2].begin("")
	m[0].await("output", "katakv recover")
}

func TestDifferentDataStops(t *testing.T) {
	m := newMembers(t)
	m[0].startAlone("")
	m[0].want("SET k right => OK")
	m[0].start("")
	if status, _ := m[0].run("", harness.Executable, "status", "--addr", m[0].address()); !strings.Contains(status, "have not joined") {
		t.Errorf("the status does not name the missing peers:\n%s", status)
	}
	m[1].fillWithRedis("wrong")
	harness.Eventually(t, func() error { // as under a restart policy
		m[1].begin("")
		m[1].awaitRefusal("two nodes hold different data")
		_, err := os.Stat(m[0].path("katakv/CONFLICT"))
		return err
	})
	m[0].awaitRefusal("two nodes hold different data")
	m[0].begin("")
	m[0].await("output", "had other data at the last start")
	m[1].wipe()
	m[1:].start("")
	m[1].want("GET k => right")
}

func TestCopyFromBeforeTheGrowthStops(t *testing.T) {
	m, old := newMembers(t), t.TempDir()
	m[0].startAlone("")
	m[0].kill()
	must(t, os.CopyFS(old, os.DirFS(m[0].path("katakv"))))
	m.start("")
	m.awaitVoters()
	m[0].wipe()
	must(t, os.CopyFS(m[0].path("katakv"), os.DirFS(old)))
	m[0].begin("")
	m[0].awaitRefusal("old copy")
}

func TestSnapshotRejoinsOrIsRestored(t *testing.T) {
	const directives = "appendonly yes"
	m := newMembers(t)
	m.start(directives)
	s := m[2]
	s.want("SET k saved => OK\nSAVE => OK")
	snapshot := s.read("dump.rdb")
	s.want("SET k later => OK")
	s.kill()
	must(t, os.RemoveAll(s.path("katakv")))
	for range 2 {
		s.start(directives)
		s.want("GET k => later")
	}

	for _, member := range m {
		member.wipe()
	}
	s.write("dump.rdb", snapshot)
	for _, member := range m {
		member.begin(directives)
	}
	s.awaitRefusal("no peer is a member")
	s.env = append(s.env, regexp.MustCompile(`KATAKV_ADOPT=replace-\w+`).FindString(s.read("output")))
	s.start(directives)
	s.want("GET k => saved\nSET k restored => OK")
	m.awaitVoters()
	s.start(directives) // the variable acts once
	s.want("GET k => restored")
}
