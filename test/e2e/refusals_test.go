package e2e

import (
	"fmt"
	"io"
	"net"
	"strings"
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/test/harness"
)

// TestRefusalsAreReported sends requests whose replies nobody looks at. Each refusal must appear once in the metric, in
// the log and INFO of the client's node, and in the status of another node.
func TestRefusalsAreReported(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, localcluster.Options{Shards: 3, MaxValueBytes: 2 << 20})
	n, long := c.Nodes[0], strings.Repeat("secret", 1<<19)
	conn := harness.Dial(t, n.Plain)
	harness.Do(t, conn, "SADD", "set", "secret")
	do := func(args ...any) func() { return func() { _, _ = conn.Do(t.Context(), args...) } }
	pipeline := func(text string) func() {
		return func() {
			raw, err := net.Dial("tcp", n.Plain)
			if err != nil {
				t.Fatal(err)
			}
			defer raw.Close()
			_, _ = io.WriteString(raw, text+"QUIT\r\n")
			_, _ = io.Copy(io.Discard, raw)
		}
	}
	overHTTP := func(status int, method, path, body string) func() {
		return func() { ask(t, status, method, n.HTTP, path, []byte(body)) }
	}
	longKey, longScript := long[:katakv.MaxKeyBytes+1], "--"+long[:1<<20]
	counts := map[string]int{}
	for i, test := range []struct {
		command, remedy string
		send            func()
	}{
		{"set", "katakv set max-value-bytes", do("SET", "k", long)},
		{"get", "use a shorter key", do("GET", longKey)},
		{"incr", "use a shorter key", do("KATA", "ONCE", "id", "INCR", longKey)},
		{"setbit", "raise that setting", pipeline("GET a\r\nSETBIT k 99999999 1\r\nINCR set\r\nPING\r\n")},
		{"exec", "raise that setting", pipeline("MULTI\r\nSETBIT k 99999999 1\r\nGET k\r\nEXEC\r\n")},
		{"exec", "ask for fewer", pipeline("MULTI\r\nSET a 1\r\nSET b 1\r\nSRANDMEMBER set -9999999\r\nEXEC\r\n")},
		{"eval", "pass data as arguments", do("EVAL", longScript, 0)},
		{"script|load", "pass data as arguments", do("SCRIPT", "LOAD", longScript)},
		{"function|load", "divide it", do("FUNCTION", "LOAD", "#!lua name=l\n"+longScript)},
		{"subscribe", "use a shorter one", do("SUBSCRIBE", longKey)},
		{"del", "send fewer keys", pipeline(fmt.Sprintf("*%d\r\n$3\r\nDEL\r\n", katakv.MaxCommandArgs+1) +
			strings.Repeat("$1\r\nk\r\n", katakv.MaxCommandArgs))},
		{"connection", "send less at a time", pipeline("PING\r\n*2\r\n$3\r\nGET\r\n$9999999999\r\n")},
		{"GET /v1/kv/{key}", "use a shorter key", overHTTP(413, "GET", harness.KeyPath(longKey), "")},
		{"POST /v1/kv", "raise that setting", overHTTP(413, "POST", "/v1/kv", `{"do":[{"run":["SETBIT","k","99999999","1"]}]}`)},
	} {
		test.send()
		counts[test.command]++
		harness.Eventually(t, func() error {
			info := harness.Do(t, conn, "INFO", "refusals").Text()
			status := fmt.Sprint(harness.View(t, c.Nodes[1]).Problems)
			metrics := string(ask(t, 200, "GET", n.HTTP, "/metrics", nil).Body)
			for text, wanted := range map[string][]string{
				info:        {fmt.Sprintf("limit_refusals:%d\r\n", i+1), "refusal0:command=" + test.command, test.remedy},
				status:      {"n1: " + test.command + ": ", test.remedy},
				n.LogTail(): {test.command, test.remedy, "client=127.0.0.1:"},
				metrics:     {fmt.Sprintf("katakv_limit_refusals_total{command=%q} %d\n", test.command, counts[test.command])},
			} {
				for _, want := range wanted {
					if !strings.Contains(text, want) || strings.Contains(text, "secret") {
						return fmt.Errorf("%s: want %q and no data in %.2000s", test.command, want, text)
					}
				}
			}
			return nil
		})
	}
	harness.WantTold(t, "status", harness.Change(t, c, "status"), "refused at a limit on n1", "raise that setting")
}
