package compat

import (
	"os"
	"path/filepath"
	"testing"
)

// TestGeneratedClients generates two TypeScript clients from a node's OpenAPI description, and stores text and bytes
// through them.
func TestGeneratedClients(t *testing.T) {
	if testing.Short() {
		t.Skip("starts a cluster")
	}
	t.Parallel()
	if err := installPackages("openapi"); err != nil {
		missing(t, err.Error())
	}
	to, _ := startKatakv(t, "--nodes", "1")
	modules, err := filepath.Abs("openapi/node_modules")
	if err != nil {
		t.Fatal(err)
	}
	program, err := os.ReadFile("openapi/values.ts")
	if err != nil {
		t.Fatal(err)
	}
	dir, url := t.TempDir(), "http://"+to.http[0]
	if err := os.WriteFile(dir+"/values.ts", program, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink(modules, dir+"/node_modules"); err != nil {
		t.Fatal(err)
	}
	for _, command := range [][]string{
		{modules + "/.bin/openapi-ts", "--input", url + "/openapi.json", "--output", dir + "/hey", "--no-log-file"},
		{modules + "/.bin/openapi-typescript", url + "/openapi.json", "--output", dir + "/schema.d.ts"},
		{modules + "/.bin/tsc", "--strict", "--skipLibCheck", "--target", "es2022", "--module", "node16", dir + "/values.ts"},
		{"node", dir + "/values.js", url},
	} {
		if err := works(command...)(); err != nil {
			t.Fatal(err)
		}
	}
}
