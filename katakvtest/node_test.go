package katakvtest_test

import (
	"context"
	"fmt"
	"io"
	"log"
	"net/http"
	"os"
	"os/signal"
	"runtime"
	"runtime/metrics"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/testbed/require"
	"github.com/katakv/katakv/katakvtest"
)

func TestNodesAreSeparateAndServeAllPorts(t *testing.T) {
	for i := range 4 {
		t.Run(fmt.Sprint(i), func(t *testing.T) {
			t.Parallel()
			node, want := katakvtest.Start(t), fmt.Sprint("value ", i)
			change, err := node.Client.SetIf(t.Context(), "k", []byte(want), client.IfAbsent())
			if !change.Applied || err != nil {
				t.Fatalf("got %+v, %v", change, err)
			}
			if got := httpGet(t, node.URL+"/v1/kv/k"); got != want {
				t.Errorf("over HTTP: got %q, want %q", got, want)
			}
			for _, addr := range []string{node.RedisAddr, node.ClusterAddr} {
				conn, err := client.Dial(t.Context(), addr, client.Options{})
				if err != nil {
					t.Fatal(err)
				}
				defer conn.Close()
				if got, err := conn.Do(t.Context(), "GET", "k"); got.Text() != want || err != nil {
					t.Errorf("at %s: got %v, %v, want %q", addr, got, err, want)
				}
			}
			t.Cleanup(func() {
				if _, err := node.Client.Delete(context.WithoutCancel(t.Context()), "k"); err != nil {
					t.Errorf("a cleanup of the test cannot use the node: %v", err)
				}
			})
		})
	}
}

func httpGet(t *testing.T, url string) string {
	t.Helper()
	transport := &http.Transport{DisableKeepAlives: true}
	response, err := (&http.Client{Transport: transport}).Get(url)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil {
		t.Fatal(err)
	}
	return string(body)
}

// processState describes what `katakv serve` changes in its process.
func processState() string {
	samples := []metrics.Sample{{Name: "/gc/gomemlimit:bytes"}, {Name: "/gc/gogc:percent"}}
	metrics.Read(samples)
	return fmt.Sprintf("memory limit %d, GOGC %d, SIGPIPE ignored %v, log %p",
		samples[0].Value.Uint64(), samples[1].Value.Uint64(), signal.Ignored(syscall.SIGPIPE), log.Writer())
}

func TestProcessIsLeftAlone(t *testing.T) {
	t.Setenv("KATAKV_PASSWORD", "meant for another node")
	state, goroutines := processState(), runtime.NumGoroutine()
	t.Run("with a node", func(t *testing.T) {
		node := katakvtest.Start(t)
		if err := node.Client.Set(t.Context(), "k", nil); err != nil {
			t.Fatal(err)
		}
		runtime.GC() // `katakv serve` adjusts the collector after each collection
		if got := processState(); got != state {
			t.Errorf("got %s, want %s", got, state)
		}
	})
	require.Eventually(t, time.Minute, func() error {
		if runtime.NumGoroutine() <= goroutines {
			return nil
		}
		stacks := make([]byte, 1<<20)
		return fmt.Errorf("goroutines are left:\n%s", stacks[:runtime.Stack(stacks, true)])
	})
}

func TestManualShowsTheExample(t *testing.T) {
	page, err := os.ReadFile("../docs/guides/go-client.md")
	if err != nil {
		t.Fatal(err)
	}
	example, err := os.ReadFile("example_test.go")
	if err != nil {
		t.Fatal(err)
	}
	_, test, found := strings.Cut(string(example), "func Test")
	if !found || !strings.Contains(string(page), test) {
		t.Errorf("the manual lacks the test of example_test.go")
	}
}
