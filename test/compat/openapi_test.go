package compat

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"
)

// programTimeout ends a program that waits for an event that never comes.
const programTimeout = 2 * time.Minute

// TestGeneratedClients generates two TypeScript clients from a node's OpenAPI description. It stores text and bytes
// through both, and runs the tutorial through one.
func TestGeneratedClients(t *testing.T) {
	if testing.Short() {
		t.Skip("starts a cluster")
	}
	t.Parallel()
	err := installPackages("openapi")
	if err != nil {
		missing(t, err.Error())
	}
	to, _ := startKatakv(t, "--nodes", "1")
	url := "http://" + to.http[0]
	dir := compileWithClients(t, url, "values.ts", "tutorial.ts")
	for _, program := range []struct{ name, output string }{
		{"values", ""},
		{"tutorial", "putAndGet\nlistRange\ntransferOnce\nwatchConfiguration\nelectLeader\n"},
	} {
		t.Run(program.name, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), programTimeout)
			defer cancel()
			node := exec.CommandContext(ctx, "node", filepath.Join(dir, program.name+".js"), url)
			node.Stderr = t.Output()
			out, err := node.Output()
			if err != nil || string(out) != program.output {
				t.Errorf("got %q, %v, want %q", out, err, program.output)
			}
		})
	}
}

// compileWithClients generates the clients from the node at url, and compiles programs of the directory openapi with
// them. It returns the directory of the results.
func compileWithClients(t *testing.T, url string, programs ...string) string {
	t.Helper()
	modules, err := filepath.Abs("openapi/node_modules")
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	err = os.Symlink(modules, dir+"/node_modules")
	if err != nil {
		t.Fatal(err)
	}
	compile := []string{modules + "/.bin/tsc", "--strict", "--skipLibCheck", "--target", "es2022", "--module", "node16"}
	for _, name := range programs {
		source, err := os.ReadFile(filepath.Join("openapi", name))
		if err != nil {
			t.Fatal(err)
		}
		copied := filepath.Join(dir, name)
		err = os.WriteFile(copied, source, 0o600)
		if err != nil {
			t.Fatal(err)
		}
		compile = append(compile, copied)
	}
	for _, command := range [][]string{
		{modules + "/.bin/openapi-ts", "--input", url + "/openapi.json", "--output", dir + "/hey", "--no-log-file"},
		{modules + "/.bin/openapi-typescript", url + "/openapi.json", "--output", dir + "/schema.d.ts"},
		compile,
	} {
		err = works(command...)()
		if err != nil {
			t.Fatal(err)
		}
	}
	return dir
}
