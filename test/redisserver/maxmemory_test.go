package redisserver

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/katakv/katakv/internal/testbed/require"
	"github.com/katakv/katakv/test/harness"
)

// TestStartEvictsNothingThatItFinds starts with more data than maxmemory, as after an adoption.
func TestStartEvictsNothingThatItFinds(t *testing.T) {
	s := newServer(t, "KATAKV_CORES=3")
	s.start("")
	conn := harness.Dial(t, s.address())
	for _, database := range []int{0, 1, 15} {
		harness.Do(t, conn, "SELECT", database)
		for i := range 10 {
			harness.Do(t, conn, "SET", harness.Key(i), strings.Repeat("v", 100<<10))
		}
	}
	keys := func() (sum int64) {
		conn := harness.Dial(t, s.address())
		for _, database := range []int{0, 1, 15} {
			harness.Do(t, conn, "SELECT", database)
			sum += harness.Do(t, conn, "DBSIZE").Int
		}
		return sum
	}
	must(t, os.Remove(s.path("katakv/MAXMEMORY")))
	for range 2 {
		s.start("maxmemory 2mb\nmaxmemory-policy allkeys-lru")
		s.await("output", "the limit is raised to 4MiB")
		s.want("SELECT 7 => OK\nCONFIG GET maxmemory => 4194304\nSET new 1 => OK")
		if got := keys(); got != 30 {
			t.Fatalf("%d of 30 keys are left", got)
		}
	}
	s.start("maxmemory 1mb\nmaxmemory-policy allkeys-lru")
	s.await("output", "the data exceeds maxmemory")
	harness.Eventually(t, func() error {
		if got := keys(); got > 10 || got < 5 {
			return fmt.Errorf("got %d keys, want 5 to 10", got)
		}
		return nil
	})
	s.start("maxmemory 1")
	s.want("SELECT 3 => OK\nSET new 1 => OOM\nCONFIG SET maxmemory 1gb => OK\nSELECT 4 => OK\nSET new 1 => OK")
	s.start("")
	s.want("CONFIG GET maxmemory => \"0\"\nCONFIG GET maxmemory-policy => noeviction\nSET new 1 => OK")
}

func TestSmallNodeHasIndexesAndLargeValues(t *testing.T) {
	s := newServer(t, "KATAKV_MEMORY=96MiB")
	s.start("")
	s.want("HSET doc:1 text hello => 1\nFT.CREATE docs SCHEMA text TEXT => OK")
	conn := harness.Dial(t, s.address())
	harness.Eventually(t, func() error {
		if found := harness.RedisCLI(t, s.address(), "FT.SEARCH", "docs", "hello"); !strings.Contains(found, "doc:1") {
			return fmt.Errorf("the search returns %q", found)
		}
		return nil
	})
	harness.Do(t, conn, "SET", "large", strings.Repeat("v", 8<<20))
	s.want("STRLEN large => 8388608")
}

// sumOfStatus adds up a row of the status files that match a pattern under the process's directory in /proc.
func (s *server) sumOfStatus(pattern, row string) (sum float64) {
	files, _ := filepath.Glob(fmt.Sprintf("/proc/%d/%s", s.process.Process.Pid, pattern))
	if len(files) == 0 {
		s.t.Skip("there is no /proc")
	}
	for _, file := range files {
		text, _ := os.ReadFile(file) // a thread may have ended
		for _, match := range regexp.MustCompile(row+`:\s+(\d+)`).FindAllSubmatch(text, -1) {
			n, _ := strconv.ParseFloat(string(match[1]), 64)
			sum += n
		}
	}
	return sum
}

// TestIdleNode allows about twice the usual wake-ups, since a busy machine adds some.
func TestIdleNode(t *testing.T) {
	const mostWakeUps, seconds = 45, 2
	s := newServer(t, "KATAKV_MEMORY=auto")
	s.start("maxmemory 64mb\nnotify-keyspace-events Ex")
	var wakeUps float64
	harness.Eventually(t, func() error {
		before := s.sumOfStatus("task/*/status", "ctxt_switches")
		time.Sleep(seconds * time.Second) // real time: the period in which wake-ups are counted
		wakeUps = (s.sumOfStatus("task/*/status", "ctxt_switches") - before) / seconds
		if wakeUps > mostWakeUps {
			return fmt.Errorf("the node wakes %.0f times a second", wakeUps)
		}
		return nil
	})
	harness.Figure(t, "wake-ups a second", wakeUps, "")
	harness.Figure(t, "resident memory", s.sumOfStatus("status", "VmRSS")/1024, "MiB")

	events := s.launch("events", "", require.Tool(t, "redis-cli"), "-p", s.port, "SUBSCRIBE", "__keyevent@0__:expired")
	defer func() { _ = events.Process.Kill(); _ = events.Wait() }()
	s.await("events", "subscribe")
	s.want("SET session 1 PX 2500 => OK") // the node dozes again before that
	s.await("events", "session")
}
