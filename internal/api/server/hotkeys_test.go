package server_test

import (
	"errors"
	"regexp"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/testbed/require"
)

// times matches what HOTKEYS GET has measured with a clock.
var times = regexp.MustCompile(`(-[mu]s")[ :=]*(:\d+|\[[^\]]*\])`)

func compareHotKeys(t *testing.T, ours, redis *testClient, script string) {
	t.Helper()
	for line := range strings.SplitSeq(strings.ReplaceAll(script, "START", "HOTKEYS START METRICS"), ";") {
		args := strings.Fields(line)
		if got, want := times.ReplaceAllString(ours.do(args...), "$1"), times.ReplaceAllString(redis.do(args...), "$1"); got != want {
			t.Errorf("%s\n got %s\nwant %s", args, got, want)
		}
	}
}

func TestHotKeysAsInRedis(t *testing.T) {
	ours, redis := connect(t, startNode(t, router.Forward, nil).address()), connect(t, require.LatestRedis(t))
	for _, protocol := range []string{"2", "3"} {
		ours.do("HELLO", protocol)
		redis.do("HELLO", protocol)
		compareHotKeys(t, ours, redis, `HOTKEYS GET; HOTKEYS STOP; HOTKEYS RESET; hotkeys start; START; START 1; START 0 CPU; START x CPU;
			START 2 CPU; START 2 NET NET; START 1 x; START 1 CPU COUNT; START 1 CPU COUNT 65; START 1 CPU DURATION 0;
			START 1 CPU SAMPLE 0; START 1 CPU SLOTS 1 1; START 1 CPU x y;
			START 2 CPU NET COUNT 2; START 1 CPU; HOTKEYS RESET; SET a 1; SET b 22; GET a; MGET a b; INCR c; HOTKEYS GET;
			HOTKEYS STOP; GET a; HOTKEYS STOP; HOTKEYS GET; START 1 NET SAMPLE 3; HOTKEYS GET; HOTKEYS STOP; HOTKEYS RESET`)
	}
}

func TestHotKeysOfSlotsAsInRedis(t *testing.T) {
	redis := connect(t, require.LatestRedis(t, "--cluster-enabled", "yes", "--cluster-port", require.FreePort(t)))
	redis.do("CLUSTER", "ADDSLOTSRANGE", "0", "16383")
	require.Eventually(t, patience, func() error {
		if got := redis.do("GET", "a"); got != "nil" {
			return errors.New(got)
		}
		return nil
	})
	compareHotKeys(t, connect(t, startNode(t, router.Redirect, nil).address()), redis,
		`START 1 NET SLOTS 0 1; START 1 NET SLOTS 2 1; START 1 NET SLOTS 2 1 1; START 1 NET SLOTS 1 16384; START 1 NET SLOTS 1 1 SLOTS 1 2;
		START 1 NET SLOTS 4 15495 3 1 2; SET a 1; SET b 1; HOTKEYS GET; HOTKEYS STOP;
		START 1 CPU SAMPLE 2 SLOTS 1 7; HOTKEYS GET; HOTKEYS STOP; START 1 CPU; HOTKEYS GET`)
}
