package containers

import (
	"context"
	"debug/elf"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/katakv/katakv/internal/testbed/require"
	"github.com/katakv/katakv/test/harness"
)

// The images.
const (
	katakvImage   = "katakv"
	redisImage    = "katakv-redis"
	officialImage = "localhost/official"
	haproxyImage  = "haproxy:lts"
)

const (
	repository = "../.."

	// commandTimeout only detects hangs. The slowest command is a build.
	commandTimeout = 5 * time.Minute
)

// limits replace podman's defaults, which may exceed the machine's hard limits.
var limits = []string{"--ulimit", "nofile=4096:4096", "--ulimit", "nproc=4096:4096"}

// engineDir has the engines' storage and the build contexts. It is empty until a test needs the images.
var engineDir string

func TestMain(m *testing.M) {
	code := harness.Main(m)
	if err := removeEngine(); err != nil {
		fmt.Fprintln(os.Stderr, "clean up:", err)
		code = 1
	}
	os.Exit(code)
}

// needImages skips the test if the machine cannot run containers. Otherwise the images exist when it returns.
func needImages(t *testing.T) {
	t.Helper()
	require.Root(t)
	engine := []string{"podman"}
	if onDocker {
		engine = []string{dockerRoot() + "/usr/sbin/dockerd", "iptables", "unshare"}
	}
	for _, tool := range append(engine, "runc", "make", "setpriv", "ldd", "redis-cli", "haproxy") {
		require.Tool(t, tool)
	}
	require.Available(t, checkStatic(require.Tool(t, "busybox"), "install busybox-static"))
	require.Available(t, checkStatic(harness.Executable, "set CGO_ENABLED=0"))
	for _, name := range []string{"redis", "valkey"} {
		_, err := os.Stat(realServer(name))
		require.Available(t, err)
	}
	if err := buildImages(); err != nil {
		t.Fatal(err)
	}
}

func checkStatic(path, advice string) error {
	program, err := elf.Open(path)
	if err != nil {
		return err
	}
	defer program.Close()
	if program.Section(".interp") != nil {
		return fmt.Errorf("%s is not static: %s", path, advice)
	}
	return nil
}

// realServer returns the path at which .ci/install puts Redis or Valkey.
func realServer(name string) string {
	return filepath.Join(repository, ".bin/servers", name, "bin", name+"-server")
}

var buildImages = sync.OnceValue(func() (err error) {
	if engineDir, err = os.MkdirTemp("", "katakv-engine-"); err != nil {
		return err
	}
	base, official := engineDir+"/base", engineDir+"/official"
	busybox, _ := exec.LookPath("busybox")
	setpriv, _ := exec.LookPath("setpriv")
	if err := copyPrograms(official, realServer("redis"), realServer("valkey"), setpriv); err != nil {
		return err
	}
	haproxy, _ := exec.LookPath("haproxy")
	if err := copyPrograms(engineDir+"/haproxy", haproxy); err != nil {
		return err
	}
	b, err := startBuilder()
	if err != nil {
		return err
	}
	defer b.stop()
	for _, command := range [][]string{
		{"cp", "-R", repository + "/Makefile", repository + "/deploy", engineDir},
		{repository + "/deploy/stage-image", harness.Executable, engineDir + "/bin/image", runtime.GOARCH},
		{"install", "-D", busybox, base + "/busybox"},
		{"install", "testdata/official-entrypoint.sh", official},
		b.build("localhost/base", "testdata/Dockerfile.base", base),
		b.build(officialImage, "testdata/Dockerfile.official", official),
		b.build(haproxyImage, "testdata/Dockerfile.haproxy", engineDir+"/haproxy"),
		{
			"make", "--directory", engineDir, "--assume-old", "image-context", "image", "redis-image",
			"IMAGE=" + strings.Join(b.program, " "), "IMAGE_FLAGS=" + strings.Join(b.flags, " "),
			"PLATFORM=linux/" + runtime.GOARCH, "BASE_IMAGE=localhost/base",
		},
	} {
		if _, err := execute(command...); err != nil {
			return err
		}
	}
	return nil
})

// builder builds images into the store from which all engines take them.
type builder struct {
	program []string
	flags   []string // of its command build
	stop    func()
}

func startBuilder() (builder, error) {
	if !onDocker {
		flags := []string{"--format", "docker", "--network", "none", "--pull=never", "--layers=false", "--cgroup-parent", cgroupParent()}
		return builder{podmanCommand(), append(flags, limits...), func() {}}, nil
	}
	d, err := startDaemon(engineDir, "127.0.0.1", withoutNetwork)
	if err != nil {
		return builder{}, err
	}
	return builder{d.dockerCommand(), []string{"--network", "none"}, d.stop}, nil
}

// build returns the command that builds an image.
func (b builder) build(tag, file, context string) []string {
	return slices.Concat(b.program, []string{"build", "--tag", tag, "--file", file}, b.flags, []string{context})
}

// copyPrograms copies programs, their libraries and the dynamic loader into a root directory.
func copyPrograms(root string, programs ...string) error {
	targets := map[string]string{}
	for _, program := range programs {
		targets["/usr/local/bin/"+filepath.Base(program)] = program
		libraries, err := execute("ldd", program)
		if err != nil {
			return err
		}
		for _, match := range regexp.MustCompile(`(=> )?(/\S+) \(`).FindAllStringSubmatch(libraries, -1) {
			if path := match[2]; match[1] == "" { // the loader
				targets[path] = path
			} else {
				targets["/usr/local/lib/"+filepath.Base(path)] = path
			}
		}
	}
	for target, source := range targets {
		if _, err := execute("install", "-D", source, root+target); err != nil {
			return err
		}
	}
	return nil
}

func cgroupParent() string { return "/" + filepath.Base(engineDir) }

// removeEngine removes all that the engines have created: volumes, mounts, control groups and files.
func removeEngine() error {
	if engineDir == "" {
		return nil
	}
	var containers, volumes error
	if !onDocker {
		_, containers = podman("rm", "--all", "--force", "--time", "0")
		_, volumes = podman("volume", "rm", "--all", "--force") // frees their locks, which all of podman's stores share
		_, _ = execute("umount", engineDir+"/storage/overlay")  // podman may have left it mounted
	}
	for _, hierarchy := range []string{"/sys/fs/cgroup", "/sys/fs/cgroup/*"} {
		for _, group := range []string{"/*/*", "/*", ""} {
			paths, _ := filepath.Glob(hierarchy + cgroupParent() + group)
			for _, path := range paths {
				_ = os.Remove(path) // the matches include a group's files, which vanish with it
			}
		}
	}
	return errors.Join(containers, volumes, os.RemoveAll(engineDir))
}

func podmanCommand(args ...string) []string {
	return append([]string{
		"podman", "--root", engineDir + "/storage", "--runroot", engineDir + "/run", "--tmpdir", engineDir + "/tmp",
		"--network-config-dir", engineDir + "/networks",
		"--cgroup-manager", "cgroupfs", "--events-backend", "none", "--runtime", "runc",
	}, args...)
}

func podman(args ...string) (string, error) { return execute(podmanCommand(args...)...) }

// execute runs a command, and returns its standard output and standard error. The error includes both.
func execute(command ...string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), commandTimeout)
	defer cancel()
	out, err := exec.CommandContext(ctx, command[0], command[1:]...).CombinedOutput()
	if err != nil {
		err = fmt.Errorf("%s: %w: %s", strings.Join(command, " "), err, out)
	}
	return string(out), err
}
