package operation

import (
	"debug/elf"
	"encoding/pem"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/katakv/katakv/internal/testbed/require"
	"github.com/katakv/katakv/test/harness"
)

// imageUser is the user of the container image.
const imageUser = 65532

// TestImageReachesS3OverHTTPS assembles the file system of the container image, and runs katakv in it by chroot, against
// an object store whose CA is in the bundle of the build.
func TestImageReachesS3OverHTTPS(t *testing.T) {
	t.Parallel()
	require.Root(t)
	var requests atomic.Int64
	store := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		requests.Add(1)
		_, _ = io.WriteString(w, "<ListBucketResult></ListBucketResult>")
	}))
	defer store.Close()
	bundle := filepath.Join(t.TempDir(), "bundle.pem")
	if err := os.WriteFile(bundle, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: store.Certificate().Raw}), 0o600); err != nil {
		t.Fatal(err)
	}

	cmd := exec.CommandContext(t.Context(), "/usr/bin/katakv",
		"archive", "verify", "s3://bucket?style=path&endpoint="+store.URL, "--scratch", "/data")
	cmd.Dir, cmd.Env = "/", []string{"AWS_ACCESS_KEY_ID=me", "AWS_SECRET_ACCESS_KEY=secret"}
	cmd.SysProcAttr = &syscall.SysProcAttr{
		Chroot: assembleImage(t, bundle), Credential: &syscall.Credential{Uid: imageUser, Gid: imageUser},
	}
	if out, err := cmd.CombinedOutput(); requests.Load() == 0 {
		t.Errorf("no request has reached the store: %v: %s", err, out)
	}
}

// assembleImage does what `make image` does for the files of the image, and returns their root directory.
func assembleImage(t *testing.T, bundle string) string {
	t.Helper()
	program, err := elf.Open(harness.Executable)
	if err != nil {
		t.Fatal(err)
	}
	defer program.Close()
	if program.Section(".interp") != nil {
		require.Available(t, errors.New("the image needs a static binary: set CGO_ENABLED=0"))
	}
	staged, root := t.TempDir(), t.TempDir()
	run := func(name string, args ...string) {
		cmd := exec.CommandContext(t.Context(), name, args...)
		cmd.Env = append(os.Environ(), "CA_BUNDLE="+bundle)
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%v: %v: %s", cmd.Args, err, out)
		}
	}
	run("../../deploy/stage-image", harness.Executable, staged, runtime.GOARCH)
	dockerfile, err := os.ReadFile("../../deploy/container/Dockerfile")
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(dockerfile)) {
		words := strings.Fields(strings.ReplaceAll(line, "${TARGETARCH}", runtime.GOARCH))
		if len(words) < 3 || words[0] != "COPY" {
			continue
		}
		target := filepath.Join(root, words[len(words)-1])
		run("install", "-d", "-m", "0755", root, filepath.Dir(target))
		run("cp", "-a", filepath.Join(staged, words[len(words)-2]), target)
		if owner, ok := strings.CutPrefix(words[1], "--chown="); ok {
			run("chown", "-R", owner, target)
		}
	}
	return root
}

// TestMakeImageBuildsForLinux builds both images with the Go defaults of a Mac. An empty program takes the place of
// katakv, which needs minutes to cross-compile, and echo that of the container engine.
func TestMakeImageBuildsForLinux(t *testing.T) {
	t.Parallel()
	require.Tool(t, "make")
	dir := t.TempDir()
	wantRun(t, "sh", "-ec", `cp -R ../../Makefile ../../deploy "$0"; cd "$0"; mkdir -p cmd/katakv
		echo 'module empty' >go.mod; echo 'package main; func main() {}' >cmd/katakv/main.go
		GOOS=darwin GOARCH=arm64 make -s image IMAGE=echo >engine
		GOOS=darwin GOARCH=arm64 make -s redis-image BASE_IMAGE=other IMAGE=echo PLATFORM=linux/amd64,linux/arm64 >>engine`, dir)
	commands := readText(t, filepath.Join(dir, "engine"))
	harness.WantTold(t, "make image", commands, "--platform linux/arm64 ", "--build-arg TARGETARCH=arm64 ",
		"--platform linux/amd64,linux/arm64 ", "--tag katakv-redis ", "--build-arg BASE_IMAGE=other ")
	if strings.Count(commands, "TARGETARCH") != 1 {
		t.Errorf("got %q, want no TARGETARCH with two platforms", commands)
	}
	for arch, want := range map[string]elf.Machine{"amd64": elf.EM_X86_64, "arm64": elf.EM_AARCH64} {
		program, err := elf.NewFile(strings.NewReader(readText(t, filepath.Join(dir, "bin/image/linux-"+arch, "katakv"))))
		if err != nil || program.Machine != want {
			t.Errorf("%s: got %v, %v, want an ELF file for %v", arch, program, err, want)
		}
	}
}
