package redisproc

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"
)

// startTimeout is how long a server may take to listen on a busy machine.
const startTimeout = time.Minute

// Server is a running server.
type Server struct {
	Addr    string
	Process *os.Process

	log    string
	exited chan struct{}
}

// Start runs program without persistence, and returns once it listens on port. Its files go to dir, which must exist.
// args come last on the command line, so they override these defaults. The first one may be a configuration file,
// as a sentinel needs; that comes first instead.
func Start(ctx context.Context, program, dir, port string, args ...string) (*Server, error) {
	const host = "127.0.0.1"
	s := &Server{Addr: net.JoinHostPort(host, port), log: filepath.Join(dir, "log"), exited: make(chan struct{})}
	defaults := []string{"--bind", host, "--port", port, "--dir", dir, "--logfile", s.log, "--save", ""}
	first := 0
	if len(args) > 0 && !strings.HasPrefix(args[0], "--") {
		first = 1
	}
	cmd := exec.Command(program, slices.Concat(args[:first], defaults, args[first:])...)
	if err := cmd.Start(); err != nil {
		return nil, fmt.Errorf("start Redis: %w", err)
	}
	s.Process = cmd.Process
	go func() {
		defer close(s.exited)
		_ = cmd.Wait()
	}()
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	for {
		if conn, err := net.Dial("tcp", s.Addr); err == nil {
			_ = conn.Close()
			return s, nil
		}
		select {
		case <-time.After(10 * time.Millisecond):
		case <-s.exited:
			return nil, fmt.Errorf("%s: %v; its log: %s", cmd, cmd.ProcessState, s.Log())
		case <-ctx.Done():
			s.Stop(0)
			return nil, fmt.Errorf("wait for %s: %w; its log: %s", cmd, context.Cause(ctx), s.Log())
		}
	}
}

// Stop asks the server to shut down, kills it after grace, and waits for its exit. Only a server that shuts down ends
// the child process that rewrites its files.
func (s *Server) Stop(grace time.Duration) {
	_ = s.Process.Signal(syscall.SIGTERM)
	defer time.AfterFunc(grace, func() { _ = s.Process.Kill() }).Stop()
	<-s.exited
}

// Log returns what the server has logged so far.
func (s *Server) Log() string {
	text, _ := os.ReadFile(s.log) // there is none if the server has rejected its arguments
	return string(text)
}
