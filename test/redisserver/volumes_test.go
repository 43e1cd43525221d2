package redisserver

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/katakv/katakv/internal/testbed/require"
	"github.com/katakv/katakv/test/harness"
)

// TestCopiesOfTheFirstVolume copies one volume to the other two. One copy accepts a write, and the original starts
// more often, so that its log is longer.
func TestCopiesOfTheFirstVolume(t *testing.T) {
	m := newMembers(t)
	m[0].startAlone("")
	m[0].want("SET k copied => OK")
	m[:1].stopTogether()
	for _, s := range m[1:] {
		must(t, os.CopyFS(s.path("katakv"), os.DirFS(m[0].path("katakv"))))
	}
	latest := m[1]
	latest.start("")
	latest.want("SET k latest => OK")
	members{latest}.stopTogether()
	for range 3 {
		m[0].start("")
	}
	m[2].begin("")
	m[0].awaitRefusal("Delete none yet")
	m[2].awaitRefusal("Delete none yet")

	for _, s := range (members{m[0], m[2]}) {
		s.begin("")
	}
	m[0].await("output", "waiting to form or join")
	latest.begin("")
	peer := strings.TrimPrefix(latest.env[1], "KATAKV_PEER_LISTEN=")
	for _, s := range m {
		s.awaitRefusal("Keep the volume of " + peer + ",")
	}
	m[0].wipe()
	m[2].wipe()
	m.start("")
	m[0].want("GET k => latest")
}

// stopTogether stops the processes gracefully.
func (m members) stopTogether() {
	for _, s := range m {
		must(s.t, s.process.Process.Signal(syscall.SIGTERM))
	}
	for _, s := range m {
		must(s.t, s.process.Wait())
		s.process = nil
	}
}

// TestBackupOfAllVolumes runs the commands of the guide. Processes take the place of Compose's containers.
func TestBackupOfAllVolumes(t *testing.T) {
	m, project := newMembers(t), t.TempDir()
	require.Tool(t, "tar")
	page, err := os.ReadFile("../../docs/guides/backup.md")
	must(t, err)
	_, section, _ := strings.Cut(string(page), "\n## Back up the volumes of a cluster\n")
	blocks := regexp.MustCompile("(?s)```sh not-run\n(.*?)```").FindAllStringSubmatch(section, 2)
	if len(blocks) != 2 {
		t.Fatalf("got %d code blocks, want a backup and a restore", len(blocks))
	}
	volumes := []string{"redis", "redis-2", "redis-3"}
	start := func() {
		for i, s := range m {
			volume := filepath.Join(project, volumes[i])
			must(t, os.MkdirAll(volume, 0o700))
			s.begin("appendonly yes\ndir " + volume)
		}
		for _, s := range m {
			s.await("output", "Ready to accept connections")
		}
	}
	follow := func(block string) {
		for line := range strings.Lines(block) {
			switch {
			case strings.HasPrefix(line, "docker compose up"):
				start()
			case strings.HasPrefix(line, "docker compose"):
				m.stopTogether()
			default:
				cmd := exec.Command("sh", "-ec", line)
				cmd.Dir = project
				output, err := cmd.CombinedOutput()
				if err != nil {
					t.Fatalf("%s%v: %s", line, err, output)
				}
			}
		}
	}

	start()
	m[0].want("SET k saved => OK")
	follow(blocks[0][1])
	m[1].want("SET k later => OK")
	follow(blocks[1][1])
	for _, s := range m {
		s.want("GET k => saved\nSET other " + s.port + " => OK")
	}
	output, code := m[0].run("", harness.Executable, "status", "--wait", "--addr", m[0].address())
	if code != 0 || !strings.Contains(output, "No problems detected") {
		t.Errorf("got exit code %d and\n%s", code, output)
	}
}
