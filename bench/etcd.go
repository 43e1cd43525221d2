package bench

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/katakv/katakv/internal/base/freeport"
	"github.com/katakv/katakv/internal/lab/bench"
)

const (
	etcdMembers = 3

	// etcdQuotaBytes: at its default of 2 GiB etcd refuses writes in the middle of a long measurement.
	etcdQuotaBytes = 8 << 30
)

// Etcd is etcd with the program that loads it by its own client. Both come from the module test/etcd.
type Etcd struct{ Server, Loader string }

// startEtcd starts three members with the settings that etcd has by default, apart from room: they sync every write.
func startEtcd(ctx context.Context, binaries Etcd, dir string) (*system, error) {
	ports, err := freeport.Reserve(2 * etcdMembers)
	if err != nil {
		return nil, err
	}
	s := &system{dir: dir, loader: binaries.Loader}
	var processes []*process
	s.stop = func() {
		for _, p := range processes {
			p.stop()
		}
	}
	for i, member := range EtcdMembers(dir, ports) {
		cmd := exec.Command(binaries.Server, member.Args...)
		log, err := os.Create(filepath.Join(dir, fmt.Sprint(i, ".log")))
		if err != nil {
			s.stop()
			return nil, fmt.Errorf("start etcd: %w", err)
		}
		cmd.Stdout, cmd.Stderr = log, log
		p, err := start(cmd)
		_ = log.Close()
		if err != nil {
			s.stop()
			return nil, err
		}
		processes = append(processes, p)
		s.addrs, s.pids = append(s.addrs, member.Client), append(s.pids, p.pid())
	}
	for _, addr := range s.addrs {
		if err := until(ctx, time.Minute, func() error { return etcdHealth(ctx, addr) }); err != nil {
			err = fmt.Errorf("start etcd: %w; the end of a member's log: %s", err, tailOf(filepath.Join(dir, "0.log")))
			s.stop()
			return nil, err
		}
	}
	return s, nil
}

// EtcdMember is one of a cluster of etcd.
type EtcdMember struct {
	Name   string
	Client string // host and port for clients
	Args   []string
}

// EtcdMembers says how to start the members of a new cluster on loopback, two ports for each, with their data in directories below dir.
func EtcdMembers(dir string, ports []int) []EtcdMember {
	members := make([]EtcdMember, len(ports)/2)
	peers := make([]string, len(members))
	peer := func(i int) string { return fmt.Sprint("http://127.0.0.1:", ports[2*i+1]) }
	for i := range members {
		members[i] = EtcdMember{Name: fmt.Sprint("m", i+1), Client: fmt.Sprint("127.0.0.1:", ports[2*i])}
		peers[i] = members[i].Name + "=" + peer(i)
	}
	for i := range members {
		m := &members[i]
		m.Args = []string{
			"--name", m.Name, "--data-dir", filepath.Join(dir, m.Name), "--log-level", "warn",
			"--listen-client-urls", "http://" + m.Client, "--advertise-client-urls", "http://" + m.Client,
			"--listen-peer-urls", peer(i), "--initial-advertise-peer-urls", peer(i),
			"--initial-cluster", strings.Join(peers, ","), "--quota-backend-bytes", fmt.Sprint(int64(etcdQuotaBytes)),
		}
	}
	return members
}

// etcdHealth returns nil if a member can read linearizably.
func etcdHealth(ctx context.Context, addr string) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+addr+"/health", http.NoBody)
	if err != nil {
		return err
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return err
	}
	defer func() { _ = response.Body.Close() }()
	if response.StatusCode != http.StatusOK {
		text, _ := io.ReadAll(io.LimitReader(response.Body, 1<<10))
		return fmt.Errorf("%s: %s: %s", addr, response.Status, text)
	}
	return nil
}

// runLoader has the system's own program do what config says. Its answer goes into result, unless that is nil.
func (s *system) runLoader(ctx context.Context, config bench.Config, result *bench.Result, args ...string) error {
	input, err := json.Marshal(config)
	if err != nil {
		return fmt.Errorf("describe the load: %w", err)
	}
	var output, problem bytes.Buffer
	cmd := exec.CommandContext(ctx, s.loader, args...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = bytes.NewReader(input), &output, &problem
	if err := cmd.Run(); err != nil {
		return fmt.Errorf("run %s: %w: %s", s.loader, err, problem.Bytes())
	}
	if result == nil {
		return nil
	}
	if err := json.Unmarshal(output.Bytes(), result); err != nil {
		return fmt.Errorf("read the result of %s: %w", s.loader, err)
	}
	return nil
}
