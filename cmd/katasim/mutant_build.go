package main

import (
	"context"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
)

// mutantBuild builds programs that contain all mutants, each on its first use. It is safe for concurrent use.
type mutantBuild struct {
	root, dir, overlay string
	built              onceByKey
}

// newMutantBuild prepares builds of the repository at root in the directory dir.
func newMutantBuild(root, dir string, all []mutant) (*mutantBuild, error) {
	overlay, err := writeOverlay(root, dir, all)
	return &mutantBuild{root: root, dir: dir, overlay: overlay}, err
}

// simulator returns the path of katasim.
func (b *mutantBuild) simulator(ctx context.Context) (string, error) {
	return b.program(ctx, "cmd/katasim", "build")
}

// node returns the path of katakv.
func (b *mutantBuild) node(ctx context.Context) (string, error) {
	return b.program(ctx, "cmd/katakv", "build")
}

// tests returns the path of the test binary of a package.
func (b *mutantBuild) tests(ctx context.Context, pkg string) (string, error) {
	return b.program(ctx, pkg, "test", "-c", "-vet=off")
}

func (b *mutantBuild) program(ctx context.Context, pkg string, args ...string) (string, error) {
	exe := filepath.Join(b.dir, strings.ReplaceAll(pkg, "/", "-")+"."+args[0])
	return exe, b.built.do(exe, func() error {
		args = append(args, "-ldflags=-s -w", "-overlay", b.overlay, "-o", exe, "./"+pkg)
		cmd := exec.CommandContext(ctx, "go", args...)
		cmd.Dir = b.root
		if out, err := cmd.CombinedOutput(); err != nil {
			return fmt.Errorf("build %s with the mutants: %w\n%s", pkg, err, out)
		}
		return nil
	})
}

// onceByKey runs one function per key.
type onceByKey struct{ calls sync.Map }

// do calls f if key is new. It returns the result of the first call with that key, and waits for it if necessary.
func (o *onceByKey) do(key string, f func() error) error {
	call, _ := o.calls.LoadOrStore(key, sync.OnceValue(f))
	return call.(func() error)()
}
