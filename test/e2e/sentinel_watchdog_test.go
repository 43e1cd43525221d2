package e2e

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/internal/testbed/require"
	"github.com/katakv/katakv/test/harness"
)

// awaitWatchdog waits until the master among some nodes has logged a state of its watchdog, and returns that master.
func awaitWatchdog(t *testing.T, armed bool, nodes ...*localcluster.Node) (master *localcluster.Node) {
	t.Helper()
	harness.Eventually(t, func() error {
		master = awaitMaster(t, nodes...)
		return checkWatchdog(master, armed)
	})
	return master
}

func checkWatchdog(n *localcluster.Node, want bool) error {
	log, err := os.ReadFile(n.Log)
	last := func(words string) int { return strings.LastIndex(string(log), words) }
	if got := last("watchdog armed") > max(last("watchdog disarmed"), last("sentinel port open")); got != want {
		return fmt.Errorf("watchdog of n%d: got armed=%v, want %v", n.ID, got, want)
	}
	return err
}

func TestWatchdogKillsOnlyADispensableMaster(t *testing.T) {
	require.Linux(t, "the watchdog")
	t.Parallel()
	const timeout = 3 * time.Second
	events := make(chan localcluster.Event, 64)
	c := harness.Start(t, localcluster.Options{
		Nodes: 5, Sentinel: true, ServeArgs: []string{"--sentinel-watchdog", timeout.String()},
		RestartHung: true, OnEvent: func(e localcluster.Event) { events <- e },
	})
	wantEvent := func(want localcluster.Event) {
		t.Helper()
		select {
		case got := <-events:
			if got.Err = nil; got != want {
				t.Fatalf("got %+v, want %+v", got, want)
			}
		case <-time.After(harness.Patience):
			t.Fatalf("got no event, want %+v", want)
		}
	}
	hung := awaitWatchdog(t, true, c.Nodes...)
	noError(t, hung.Pause())
	wantEvent(localcluster.Event{Node: hung, Hung: true})
	wantEvent(localcluster.Event{Node: hung, Started: true})
	harness.WaitReady(t, c)

	killed := awaitWatchdog(t, true, c.Nodes...)
	noError(t, killed.Kill())
	wantEvent(localcluster.Event{Node: killed, Meant: true})

	needed := awaitWatchdog(t, false, allBut(c, killed)...)
	noError(t, needed.Pause())
	select {
	case e := <-events:
		t.Fatalf("got %+v, want n%d to stay down and n%d to survive", e, killed.ID, needed.ID)
	case <-time.After(timeout + time.Second): // real time: the length of the hang
	}
	noError(t, needed.Resume())
}

func TestWatchdogIsDisarmedWithoutSentinels(t *testing.T) {
	require.Linux(t, "the watchdog")
	t.Parallel()
	c := harness.Start(t, localcluster.Options{Shards: 1, Sentinel: true})
	awaitWatchdog(t, true, c.Nodes...)
	for _, n := range c.Nodes {
		n.Sentinel = ""
		noError(t, n.Terminate(), n.Start())
		harness.WaitReady(t, c)
	}
	for _, n := range c.Nodes {
		harness.Eventually(t, func() error {
			if status := harness.RunKatakv(t, "status", "--addr", n.HTTP).Stdout; strings.Contains(status, "Sentinel master:") {
				return fmt.Errorf("got a Sentinel master in %s", status)
			}
			return checkWatchdog(n, false)
		})
	}
}
