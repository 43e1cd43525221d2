package failures_test

import (
	"fmt"
	"net"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/internal/testbed/require"
	"github.com/katakv/katakv/test/harness"
)

// startMockJSON starts a Redis with a mock of the JSON module that saves an encoding version.
func startMockJSON(t *testing.T, version int, args ...string) *redisServer {
	t.Helper()
	return startMock(t, []string{fmt.Sprint("-DVERSION=", version), "testdata/mockjson.c"}, args...)
}

// startMock compiles a module and starts a Redis with it.
func startMock(t *testing.T, compilerArgs []string, args ...string) *redisServer {
	t.Helper()
	module := filepath.Join(t.TempDir(), "mock.so")
	build := exec.CommandContext(t.Context(), require.Tool(t, "cc"), append(compilerArgs, "-shared", "-fPIC", "-o", module)...)
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	return startRedis(t, append(args, "--loadmodule", module, "--repl-diskless-sync-delay", "0")...)
}

// documentKiB has a size for each way in which a value is copied.
var documentKiB = map[string]int{"small": 0, "medium": 20, "large": 300, "huge": 4200}

const documentExpiry = 4102444800000

// sampleDocument returns canonical JSON of about kib KiB.
func sampleDocument(round, kib int) string {
	return fmt.Sprintf(`{"round":%d,"b":9223372036854775807,"a":[1.5,"é"%s]}`, round, strings.Repeat(`,"`+strings.Repeat("x", 1021)+`"`, kib))
}

// writeDocuments writes other spellings than the canonical one, which the mock keeps.
func writeDocuments(t *testing.T, conn *client.Conn, round int) {
	t.Helper()
	args := []any{"JSON.MSET"}
	for key, kib := range documentKiB {
		args = append(args, key, "$", strings.Replace(sampleDocument(round, kib), `1.5,"é"`, `15e-1, "\u00e9"`, 1))
	}
	harness.Do(t, conn, args...)
	for key := range documentKiB {
		harness.Do(t, conn, "PEXPIREAT", key, documentExpiry+round)
	}
}

func awaitDocuments(t *testing.T, conn *client.Conn, round int) {
	t.Helper()
	for key, kib := range documentKiB {
		harness.Eventually(t, func() error {
			if got := harness.Do(t, conn, "PEXPIRETIME", key).Int; got != int64(documentExpiry+round) {
				return fmt.Errorf("round %d: %s expires at %d", round, key, got)
			}
			if got := harness.Do(t, conn, "JSON.GET", key); got.Text() != sampleDocument(round, kib) {
				return fmt.Errorf("round %d: %s is %v", round, key, got)
			}
			return nil
		})
	}
}

// TestMigrateDocuments copies JSON documents from and to Redis in every way.
func TestMigrateDocuments(t *testing.T) {
	c := harness.Start(t, localcluster.Options{Nodes: 1})
	addr := c.Nodes[0].Plain
	here := harness.Dial(t, addr)
	harness.Change(t, c, "set", "feed=true")
	start := func(t *testing.T, args ...string) *importing {
		return startImport(t, append(args, "--addr", addr, "--state", filepath.Join(t.TempDir(), "state"))...)
	}
	migrate := func(t *testing.T, from *client.Conn, to string) error {
		host, port, _ := net.SplitHostPort(to)
		_, err := from.Do(t.Context(), "MIGRATE", host, port, "", 0, 60000, "KEYS", "small", "medium", "large", "huge")
		return err
	}
	for _, version := range []int{3, 99} {
		t.Run(fmt.Sprint("encoding ", version), func(t *testing.T) {
			redis := startMockJSON(t, version, "--notify-keyspace-events", "KA")
			there := harness.Dial(t, redis.addr)
			for _, way := range []struct {
				from, to      *client.Conn
				command, flag string
			}{{here, there, "export", "--follow"}, {there, here, "import", "--events"}, {there, here, "import", "--events=false"}} {
				harness.Do(t, way.to, "FLUSHALL")
				writeDocuments(t, way.from, 0)
				run := start(t, way.command, redis.url(), way.flag)
				run.waitToFollow(t)
				awaitDocuments(t, way.to, 0)
				writeDocuments(t, way.from, 1)
				awaitDocuments(t, way.to, 1)
				run.interrupt(t)
				if run.said(" 0 refused, 0 differed") != nil {
					t.Errorf("%s %s: %s", way.command, way.flag, run.output())
				}
			}
			harness.Do(t, here, "FLUSHALL")
			start(t, "import", redis.url(), "--switch").wantSwitched(t)
			awaitDocuments(t, here, 1)
			if version != 3 {
				harness.Do(t, there, "SAVE")
				startImport(t, "import", filepath.Join(redis.dir, "dump.rdb"), "--addr", addr).wantFailure(t, "JSON.GET")
			}
		})
	}
	t.Run("files and MIGRATE", func(t *testing.T) {
		writeDocuments(t, here, 2)
		dir := t.TempDir()
		wantConsistentCopy(t, "export", dir+"/dump.rdb", "--addr", addr)
		redis := startMockJSON(t, 3, "--dir", dir, "--notify-keyspace-events", "Kg$lshzxet")
		there := harness.Dial(t, redis.addr)
		awaitDocuments(t, there, 2)
		look := harness.RunKatakv(t, "import", redis.url(), "--look", "--json", "--addr", addr).Stdout
		if !strings.Contains(look, "ReJSON-RL") || strings.Contains(look, "obstacles") || strings.Contains(look, "JSON.GET") {
			t.Errorf("the survey: %s", look)
		}
		harness.Do(t, here, "FLUSHALL")
		start(t, "import", redis.url(), "--events").wantFailure(t, "notifications for JSON")
		writeDocuments(t, there, 3)
		harness.Do(t, there, "SAVE")
		wantConsistentCopy(t, "import", dir+"/dump.rdb", "--addr", addr)
		awaitDocuments(t, here, 3)
		harness.Do(t, there, "FLUSHALL")
		if err := migrate(t, here, redis.addr); err != nil {
			t.Fatal(err)
		}
		awaitDocuments(t, there, 3)
		if err := migrate(t, there, addr); err != nil || harness.Do(t, here, "JSON.GET", "large").Text() != sampleDocument(3, 300) {
			t.Errorf("MIGRATE from Redis: %v", err)
		}
	})
	t.Run("without the module", func(t *testing.T) {
		const refusal = "cannot store JSON documents"
		redis := startRedis(t)
		writeDocuments(t, here, 4)
		harness.Do(t, here, "SET", "string", "v")
		if err := migrate(t, here, redis.addr); err == nil || !strings.Contains(err.Error(), refusal) {
			t.Errorf("MIGRATE: got %v", err)
		}
		awaitDocuments(t, here, 4)
		startImport(t, "export", redis.url(), "--addr", addr).wantFailure(t, refusal)
		harness.WantGet(t, redis.addr, "string", "v")
	})
}
