package etcd

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"syscall"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/katakv/katakv/internal/base/freeport"
	"github.com/katakv/katakv/internal/base/system"
	"github.com/katakv/katakv/internal/lab/failover"
	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/internal/testbed/require"
)

// etcdStore is etcd. It has one group.
type etcdStore struct{ members []*member }

// member is a process of etcd.
type member struct {
	name   string
	client string // the address for clients
	args   []string
	binary string
	log    string

	cmd  *exec.Cmd
	done chan struct{} // closed when cmd has ended
}

func startEtcd(t *testing.T) *etcdStore {
	t.Helper()
	const members = 3
	binary := build(t, ".", "go.etcd.io/etcd/server/v3")
	s := &etcdStore{members: newMembers(binary, t.TempDir(), freePorts(t, 2*members))}
	t.Cleanup(func() {
		for _, m := range s.members {
			_ = m.Kill()
			if t.Failed() {
				text, _ := os.ReadFile(m.log)
				t.Logf("the log of %s:\n%s", m.name, text[max(0, len(text)-4096):])
			}
		}
	})
	for _, m := range s.members {
		if err := m.Start(); err != nil {
			t.Fatal(err)
		}
	}
	s.waitReady(t)
	return s
}

// newMembers returns the members of a new cluster on loopback, with two ports each and their files in dir.
func newMembers(binary, dir string, ports []int) []*member {
	var members []*member
	var peers []string
	for i := range len(ports) / 2 {
		name, client := fmt.Sprint("m", i+1), fmt.Sprint("127.0.0.1:", ports[2*i])
		peer := fmt.Sprint("http://127.0.0.1:", ports[2*i+1])
		peers = append(peers, name+"="+peer)
		members = append(members, &member{
			name: name, client: client, binary: binary, log: filepath.Join(dir, name+".log"),
			args: []string{
				"--name", name, "--data-dir", filepath.Join(dir, name), "--log-level", "warn",
				"--listen-client-urls", "http://" + client, "--advertise-client-urls", "http://" + client,
				"--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer,
			},
		})
	}
	for _, m := range members {
		m.args = append(m.args, "--initial-cluster", strings.Join(peers, ","))
	}
	return members
}

// freePorts returns ports of loopback that nobody listens on now.
func freePorts(t *testing.T, count int) []int {
	t.Helper()
	ports, err := freeport.Reserve(count)
	if err != nil {
		t.Fatal(err)
	}
	return ports
}

// Start starts the member, or starts it again with the data that it has.
func (m *member) Start() error {
	log, err := os.OpenFile(m.log, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	defer log.Close()
	cmd := exec.Command(m.binary, m.args...)
	cmd.Stdout, cmd.Stderr = log, log
	var release func()
	err = spawn(func() (err error) {
		release, err = system.StartChild(cmd)
		return err
	})
	if err != nil {
		return fmt.Errorf("start %s: %w", m.name, err)
	}
	done := make(chan struct{})
	m.cmd, m.done = cmd, done
	go func() {
		defer close(done)
		_ = cmd.Wait()
		release()
	}()
	return nil
}

func (m *member) Kill() error      { return m.end(syscall.SIGKILL) }
func (m *member) Terminate() error { return m.end(syscall.SIGTERM) }
func (m *member) Pause() error     { return localcluster.PauseProcess(m.cmd.Process) }
func (m *member) Resume() error    { return m.cmd.Process.Signal(syscall.SIGCONT) }

// end ends the process and waits until it has ended.
func (m *member) end(signal syscall.Signal) error {
	if m.cmd == nil {
		return nil
	}
	if err := m.cmd.Process.Signal(signal); err != nil && !errors.Is(err, os.ErrProcessDone) {
		return fmt.Errorf("end %s: %w", m.name, err)
	}
	<-m.done
	return nil
}

func (s *etcdStore) nodes() []node {
	var nodes []node
	for _, m := range s.members {
		nodes = append(nodes, m)
	}
	return nodes
}

func (s *etcdStore) addrs() []string {
	var addrs []string
	for _, m := range s.members {
		addrs = append(addrs, m.client)
	}
	return addrs
}

func (s *etcdStore) keys(*testing.T) []failover.Key {
	var keys []failover.Key
	for i := range writerCount {
		keys = append(keys, failover.Key{Name: fmt.Sprint("writer:", i)})
	}
	return keys
}

// victim is whoever leads.
func (s *etcdStore) victim(t *testing.T, _ int) (index int, groups []int) {
	t.Helper()
	require.Eventually(t, patience, func() error {
		for i, m := range s.members {
			status, err := m.status(t.Context())
			if err == nil && status.GetLeader() == status.GetHeader().GetMemberId() {
				index = i
				return nil
			}
		}
		return errors.New("no member leads")
	})
	return index, []int{0}
}

func (s *etcdStore) waitReady(t *testing.T) {
	t.Helper()
	require.Eventually(t, patience, func() error {
		for _, m := range s.members {
			status, err := m.status(t.Context())
			switch {
			case err != nil:
				return fmt.Errorf("%s: %w", m.name, err)
			case status.GetLeader() == 0:
				return fmt.Errorf("%s knows no leader", m.name)
			}
		}
		return nil
	})
}

func (m *member) status(ctx context.Context) (*pb.StatusResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, failover.AttemptLimit)
	defer cancel()
	conn, err := dialGRPC(m.client)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	return pb.NewMaintenanceClient(conn).Status(ctx, &pb.StatusRequest{})
}

func dialGRPC(addr string) (*grpc.ClientConn, error) {
	return grpc.NewClient("passthrough:///"+addr, grpc.WithTransportCredentials(insecure.NewCredentials()))
}

func (s *etcdStore) dial() failover.Dial {
	return func(_ context.Context, addr, key string) (failover.Conn, error) {
		conn, err := dialGRPC(addr)
		if err != nil {
			return nil, err
		}
		return &etcdConn{conn, pb.NewKVClient(conn), &pb.PutRequest{Key: []byte(key), Value: []byte(value)}}, nil
	}
}

type etcdConn struct {
	conn *grpc.ClientConn
	kv   pb.KVClient
	put  *pb.PutRequest
}

func (c *etcdConn) Write(ctx context.Context) error {
	_, err := c.kv.Put(ctx, c.put)
	return err
}

func (c *etcdConn) Broken() bool {
	state := c.conn.GetState()
	return state == connectivity.TransientFailure || state == connectivity.Shutdown
}

func (c *etcdConn) Close() { _ = c.conn.Close() }

// spawner starts processes from one thread, which lives as long as this process: the kernel sends the parent-death signal
// when the thread ends that started a process.
var spawner = sync.OnceValue(func() chan<- func() {
	work := make(chan func())
	go func() {
		runtime.LockOSThread()
		for f := range work {
			f()
		}
	}()
	return work
})

// spawn calls f on that thread.
func spawn(f func() error) error {
	result := make(chan error, 1)
	spawner() <- func() { result <- f() }
	return <-result
}
