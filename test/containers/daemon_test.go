package containers

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/katakv/katakv/internal/lab/powercut"
)

// onDocker is set if the tests run under Docker Engine instead of podman.
var onDocker = os.Getenv("KATAKV_ENGINE") == "docker"

// dockerRoot returns the directory in which `make docker-tests` unpacks Docker Engine. It is empty under podman.
func dockerRoot() string {
	if !onDocker {
		return ""
	}
	path, _ := filepath.Abs(repository + "/.bin/docker") // needImages checks that it exists
	return path
}

// daemon is a container engine that serves its API in a directory, and runs in namespaces of its own.
type daemon struct {
	dir      string
	cmd      *exec.Cmd
	lifeline io.Closer
	log      strings.Builder
}

// startDaemon starts an engine whose containers use a DNS server. isolate must give the command a network namespace,
// because the engine adds interfaces and firewall rules.
func startDaemon(dir, resolver string, isolate func(*exec.Cmd) error) (*daemon, error) {
	settings, err := filepath.Abs("testdata/containers.conf")
	if err != nil {
		return nil, err
	}
	err = os.WriteFile(dir+"/resolv.conf", []byte("nameserver "+resolver+"\n"), 0o644)
	if err != nil {
		return nil, err
	}
	d := &daemon{dir: dir}
	d.cmd = exec.Command("unshare", "--pid", "--fork", "--mount-proc", "sh", "-c",
		powercut.LeaveToOthers("")+`exec sh "$0" "$@"`, "testdata/engine.sh", dir, engineDir+"/storage", dockerRoot())
	d.cmd.Env = append(os.Environ(), "CONTAINERS_CONF="+settings, "CGROUP_PARENT="+cgroupParent())
	d.cmd.Stderr = &d.log
	err = isolate(d.cmd)
	if err != nil {
		return nil, err
	}
	return d, d.start()
}

func (d *daemon) start() (err error) {
	d.lifeline, err = d.cmd.StdinPipe()
	if err != nil {
		return err
	}
	out, err := d.cmd.StdoutPipe()
	if err != nil {
		return err
	}
	err = d.cmd.Start()
	if err != nil {
		return err
	}
	_, err = bufio.NewReader(out).ReadString('\n')
	if err != nil {
		d.stop()
		return fmt.Errorf("the engine has not started:\n%s", &d.log)
	}
	return nil
}

// stop ends the engine and all its containers.
func (d *daemon) stop() {
	d.lifeline.Close()
	_ = d.cmd.Wait() // it always fails, at the end of its input
}

// withoutNetwork is an isolate function for [startDaemon].
func withoutNetwork(cmd *exec.Cmd) error {
	cmd.Args = slices.Insert(cmd.Args, 1, "--net")
	return nil
}

// dockerCommand returns a command of Docker's client.
func (d *daemon) dockerCommand(args ...string) []string {
	return append([]string{dockerRoot() + "/usr/bin/docker", "--config", d.dir + "/client", "--host", "unix://" + d.dir + "/socket"}, args...)
}

// procDir returns the path of the engine's /proc, in which its process ids are valid.
func (d *daemon) procDir() string {
	return filepath.Join("/proc", fmt.Sprint(d.cmd.Process.Pid), "root", "proc")
}
