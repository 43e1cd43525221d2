package chaos

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/lab/chaos"
	"github.com/katakv/katakv/internal/lab/powercut"
	"github.com/katakv/katakv/internal/testbed/redisproc"
	"github.com/katakv/katakv/internal/testbed/require"
)

const (
	// The power is cut after redisCalm commands and a random number of further ones, below redisSpread.
	redisCalm   = 2000
	redisSpread = 2000

	// redisCuts is how often the power goes at most until a Redis that loses has something to lose: a cut may come
	// right after a sync.
	redisCuts = 3

	// redisPatience bounds a start of Redis, and reading everything.
	redisPatience = time.Minute
)

// TestFindsWhatRedisLoses drives a store written by others. A Redis that syncs its log once a second loses in a power
// cut what it had acknowledged within the last second, as its manual says: the judge must see it. One that syncs
// before it answers loses nothing, and must be judged so.
func TestFindsWhatRedisLoses(t *testing.T) {
	if testing.Short() {
		t.Skip("takes long: left out by -short")
	}
	server := require.Tool(t, "redis-server")
	require.Root(t)
	require.Tool(t, "mkfs.ext4")
	require.Available(t, powercut.Available())
	for _, test := range []struct {
		appendfsync string
		loses       bool
	}{{"everysec", true}, {"always", false}} {
		t.Run(test.appendfsync, func(t *testing.T) {
			j := cutRedis(t, server, test.appendfsync)
			for cuts := 1; test.loses && len(j.Violations) == 0 && cuts < redisCuts; cuts++ {
				t.Log("nothing is missing: the cut came right after a sync; once more")
				j = cutRedis(t, server, test.appendfsync)
			}
			t.Logf("%d applied, %d refused, %d unknown, %d checked; of %d acknowledged writes of counters and logs %d are lost",
				j.Applied, j.Refused, j.Unknown, j.Checked, j.Acknowledged, j.Lost)
			require.Figure(t, "groups of keys, "+test.appendfsync, float64(j.Groups), "")
			require.Figure(t, "groups of keys not linearizable, "+test.appendfsync, float64(j.NotLinear), "")
			require.Figure(t, "acknowledged writes lost, "+test.appendfsync, float64(j.Lost), "")
			found := strings.Join(j.Violations, "\n")
			switch {
			case j.Applied < 500 || j.Acknowledged < 50:
				t.Errorf("%d operations applied, %d writes of counters and logs: too few to tell", j.Applied, j.Acknowledged)
			case test.loses && (j.NotLinear == 0 || !strings.Contains(found, "not linearizable")):
				t.Errorf("seed %d: the violations are %q, want that the loss is seen", require.Seed(t), found)
			case !test.loses && found != "":
				t.Errorf("seed %d: the violations are %q, want none", require.Seed(t), found)
			}
		})
	}
}

// cutRedis lets clients work on a Redis, cuts its disk's power under them, starts it again and judges.
func cutRedis(t *testing.T, server, appendfsync string) *chaos.Judgement {
	t.Helper()
	disk, err := powercut.Create(filepath.Join(t.TempDir(), "disk"), powercut.Options{SizeMiB: 64})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { // after the processes have ended
		if err := disk.Close(); err != nil {
			t.Error(err)
		}
	})
	r := &redis{server: server, addr: require.FreeAddr(t), dir: disk.Dir(), appendfsync: appendfsync}
	r.start(t)
	seed := require.Seed(t)
	trial := chaos.StartTrial(r.addr, chaos.Options{Clients: 8, Rate: 1000, Seed: seed})
	defer trial.Stop()
	rng := rand.New(rand.NewPCG(seed, 0))
	r.awaitCommands(t, redisCalm+rng.IntN(redisSpread))
	// The power goes from processor and disk in one moment. The signal is first, and nobody waits for its effect: a
	// process that ran on would be told of success by a sync in flight whose bytes the cut then takes (package powercut).
	_ = r.process.Process.Kill()
	if err := disk.Cut(); err != nil {
		t.Fatal(err)
	}
	r.process.Stop(0)
	trial.Stop()
	if err := disk.Restore(); err != nil {
		t.Fatal(err)
	}
	r.start(t)
	ctx, cancel := context.WithTimeout(t.Context(), redisPatience)
	defer cancel()
	j, err := trial.Judge(ctx)
	if err != nil {
		t.Fatalf("%v\n%s", err, r.process.Log())
	}
	return j
}

// redis is one server, and its process while it runs.
type redis struct {
	server, addr, dir, appendfsync string
	process                        *redisproc.Server
}

// start starts the process and waits until it answers. It ends with the test.
func (r *redis) start(t *testing.T) {
	t.Helper()
	_, port, _ := net.SplitHostPort(r.addr)
	r.process = require.RedisProcess(t, r.server, r.dir, port, "--appendonly", "yes",
		"--appendfsync", r.appendfsync, "--no-appendfsync-on-rewrite", "no", "--auto-aof-rewrite-percentage", "0")
	ctx, cancel := context.WithTimeout(t.Context(), redisPatience)
	defer cancel()
	require.Eventually(t, redisPatience, func() error {
		if err := r.ping(ctx); err != nil {
			return fmt.Errorf("start Redis: %w\n%s", err, r.process.Log())
		}
		return nil
	})
}

// awaitCommands waits until Redis has processed so many commands of other clients.
func (r *redis) awaitCommands(t *testing.T, want int) {
	t.Helper()
	conn, err := client.Dial(t.Context(), r.addr, client.Options{Timeout: redisPatience})
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	own := 0
	require.Eventually(t, redisPatience, func() error {
		own++
		info, err := conn.Do(t.Context(), "INFO", "stats")
		if err != nil {
			return err
		}
		_, field, _ := strings.Cut(info.Text(), "total_commands_processed:")
		var total int
		if _, err := fmt.Sscan(field, &total); err != nil {
			return err
		}
		if total-own < want {
			return fmt.Errorf("got %d commands, want %d", total-own, want)
		}
		return nil
	})
}

func (r *redis) ping(ctx context.Context) error {
	conn, err := client.Dial(ctx, r.addr, client.Options{})
	if err != nil {
		return err
	}
	_, err = conn.Do(ctx, "PING")
	return errors.Join(err, conn.Close())
}
