package e2e

import (
	"bytes"
	"fmt"
	"io"
	"net"
	"net/http"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/internal/testbed/require"
	"github.com/katakv/katakv/test/harness"
)

// TestExporter lets the exporter that most people watch Redis with read both ports of a node.
func TestExporter(t *testing.T) {
	t.Parallel()
	exporter := require.Tool(t, "prometheus-redis-exporter")
	node := harness.Start(t, localcluster.Options{Nodes: 1}).Nodes[0]
	conn := harness.Dial(t, node.Plain)
	harness.Do(t, conn, "SET", "a", "1")
	harness.Do(t, conn, "GET", "a")
	harness.Do(t, conn, "GET", "nope")
	for addr, wanted := range map[string][]string{
		node.Plain: {
			"redis_up 1", `redis_exporter_last_scrape_error{err=""} 0`, `redis_db_keys{db="db0"} 1`, "redis_keyspace_hits_total 1",
			"redis_keyspace_misses_total 1", `redis_commands_total{cmd="get"} 2`, `redis_latency_percentiles_usec_count{cmd="set"} 1`,
			"redis_memory_used_bytes [1-9].*", "redis_memory_used_rss_bytes [1-9].*", "redis_cpu_user_seconds_total .*", "redis_slowlog_length .*", "redis_config_maxclients [1-9].*",
		},
		node.Cluster: {"redis_up 1", "redis_cluster_state 1", "redis_cluster_slots_ok 16384", `redis_db_keys{db="db0"} 1`},
	} {
		scrape(t, exporter, addr, func(page string) error {
			for _, want := range wanted { // the first pages may come before the keys are counted
				if !regexp.MustCompile(`(?m)^` + want + "$").MatchString(page) {
					return fmt.Errorf("%s: no line %s in\n%s", addr, want, page)
				}
			}
			return nil
		})
	}
}

// scrape starts the exporter for one Redis port, and reads what it tells until check returns nil.
func scrape(t *testing.T, exporter, addr string, check func(page string) error) {
	t.Helper()
	web := require.FreeAddr(t)
	cmd := exec.Command(exporter, "--redis.addr=redis://"+addr, "--web.listen-address="+web, "--export-client-list")
	var log bytes.Buffer
	cmd.Stderr = &log
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	defer func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
		if strings.Contains(log.String(), "level=error") {
			t.Errorf("%s: the exporter complains:\n%s", addr, log.String())
		}
	}()
	harness.Eventually(t, func() error {
		answer, err := http.Get("http://" + web + "/metrics")
		if err != nil {
			return err
		}
		defer func() { _ = answer.Body.Close() }()
		page, err := io.ReadAll(answer.Body)
		if err != nil {
			return err
		}
		return check(string(page))
	})
}

// TestRedisBenchmark sends what it sends by default, as far as KataKV has it.
func TestRedisBenchmark(t *testing.T) {
	t.Parallel()
	benchmark := require.Tool(t, "redis-benchmark")
	node := harness.Start(t, localcluster.Options{}).Nodes[0]
	for addr, options := range map[string][]string{node.Plain: {"--csv"}, node.Cluster: {"--csv", "--cluster"}} {
		host, port, err := net.SplitHostPort(addr)
		if err != nil {
			t.Fatal(err)
		}
		args := append([]string{"-h", host, "-p", port, "-t", "ping,set,get,incr,mset", "-n", "200", "-c", "10"}, options...)
		out, err := exec.CommandContext(t.Context(), benchmark, args...).CombinedOutput()
		text := string(out)
		if err != nil || !strings.Contains(text, "\n\"MSET (10 keys)\",") || strings.Contains(text, "WARN") || strings.Contains(text, "rror") {
			t.Errorf("%s: %v\n%s", args, err, text)
		}
	}
	if got := harness.RedisCLI(t, node.Plain, "INFO", "commandstats"); !strings.Contains(got, "cmdstat_incr:calls=200,") {
		t.Errorf("got %s", got)
	}
}
