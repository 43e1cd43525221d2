package compat

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// TestDocuments runs the JSON APIs of clients in RESP2 and RESP3. It always starts its own cluster, because go-redis's
// specs delete all keys.
func TestDocuments(t *testing.T) {
	if testing.Short() {
		t.Skip("starts a cluster")
	}
	to, _ := startKatakv(t)
	specs := buildGoRedisSpecs(t, "json_test.go")
	for _, protocol := range []string{"2", "3"} {
		t.Run("go-redis RESP"+protocol, func(t *testing.T) {
			args := []string{"-addr", to.plain[0], "-protocol", protocol}
			if protocol == "2" {
				// This spec wants 5.0 + 2 to be "7", as go-redis formats a RESP3 double. In RESP2, Redis sends "7.0".
				args = append(args, "-ginkgo.skip", `JSONNumIncrBy with \$`)
			}
			runGoRedisSpecs(t, specs, args...)
		})
		runModuleClients(t, "documents", to.plain[0], to.cluster[0], protocol)
	}
}

// runModuleClients runs the programs for node-redis and redis-py in a directory.
func runModuleClients(t *testing.T, dir, plain, cluster, protocol string) {
	t.Helper()
	for _, c := range []struct {
		name, interpreter, program string
		lacks                      func() error
	}{
		{"node-redis", "node", dir + "/noderedis.mjs", installNode},
		{"redis-py", newerPython, dir + "/redispy.py", works(newerPython, "-c", "import redis")},
	} {
		t.Run(c.name+" RESP"+protocol, func(t *testing.T) {
			if err := c.lacks(); err != nil {
				missing(t, err.Error())
			}
			if err := works(c.interpreter, c.program, plain, cluster, protocol)(); err != nil {
				t.Fatal(err)
			}
		})
	}
}

func runGoRedisSpecs(t *testing.T, specs string, args ...string) {
	t.Helper()
	out, err := exec.CommandContext(t.Context(), specs, append(args, "-ginkgo.no-color", "-ginkgo.seed=1")...).CombinedOutput()
	counts := regexp.MustCompile(`[1-9]\d* Passed.*`).Find(out)
	if err != nil || counts == nil {
		t.Fatalf("%v\n%s", err, out)
	}
	t.Logf("%s", counts)
}

// buildGoRedisSpecs compiles files of specs from the module cache, unmodified, and returns the executable.
func buildGoRedisSpecs(t *testing.T, files ...string) string {
	t.Helper()
	module, err := exec.Command("go", "list", "-m", "-f", "{{.Dir}}", "github.com/redis/go-redis/v9").Output()
	if err != nil {
		t.Fatal(err)
	}
	var pairs []string
	for _, file := range files {
		pairs = append(pairs, fmt.Sprintf("%q: %q", "testdata/goredis/"+file, filepath.Join(strings.TrimSpace(string(module)), file)))
	}
	dir := t.TempDir()
	overlay, specs := filepath.Join(dir, "overlay.json"), filepath.Join(dir, "specs")
	text := fmt.Appendf(nil, `{"Replace": {%s}}`, strings.Join(pairs, ","))
	if err := os.WriteFile(overlay, text, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := works("go", "test", "-c", "-vet=off", "-overlay", overlay, "-o", specs, "./testdata/goredis")(); err != nil {
		t.Fatal(err)
	}
	return specs
}
