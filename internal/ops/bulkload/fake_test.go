package bulkload_test

import (
	"strings"
	"sync"
	"testing"

	"github.com/katakv/katakv/internal/base/resp"
	"github.com/katakv/katakv/internal/testbed/resptest"
)

// store is what all fake nodes of a test share.
type store struct {
	mu   sync.Mutex
	data map[string]string
	sets int
	// before is called for each command, under the lock; it returns an error reply, hangUp, or "".
	before func(node int, args []string) string
}

func (s *store) setBefore(before func(node int, args []string) string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.before = before
}

func (s *store) has(key string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	_, ok := s.data[key]
	return ok
}

// hangUp closes the connection after the command was executed, without a reply.
const hangUp = "hang up"

// startNodes starts fake nodes and returns their addresses.
func startNodes(t *testing.T, n int) (*store, []string) {
	t.Helper()
	s := &store{data: map[string]string{}}
	var addrs []string
	for node := range n {
		listener := resptest.Serve(t, func() resptest.Answer {
			return func(w *resp.Writer, args [][]byte) bool {
				words := make([]string, len(args))
				for i, arg := range args {
					words[i] = string(arg)
				}
				return s.answer(w, node, words)
			}
		})
		addrs = append(addrs, listener.Addr().String())
	}
	return s, addrs
}

func (s *store) answer(w *resp.Writer, node int, args []string) bool {
	if args[0] == "KATA" { // as in the previous release
		w.Error("ERR unknown subcommand")
		return true
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	problem := ""
	if s.before != nil {
		problem = s.before(node, args)
	}
	if problem != "" && problem != hangUp {
		w.Error(problem)
		return true
	}
	switch args[0] {
	case "SET":
		s.sets++
		s.data[args[1]] = strings.Join(args[2:], " ")
		if problem == "" {
			w.SimpleString("OK")
		}
	case "GET":
		value, ok := s.data[args[1]]
		if !ok {
			w.Null()
		} else {
			w.BulkString(value)
		}
	}
	return problem != hangUp
}
