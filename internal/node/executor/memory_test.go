package executor_test

import (
	"strings"
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/node/executor"
	"github.com/katakv/katakv/internal/store/command"
)

// scarceMemory grows only by waiting.
type scarceMemory struct {
	bytes, most, waits int
	stalls             bool
}

func (m *scarceMemory) TryGrow(bytes int) bool { return bytes <= m.bytes }
func (m *scarceMemory) Release()               { m.bytes = 0 }
func (m *scarceMemory) DelaysOthers() bool     { return false }

func (m *scarceMemory) Await(bytes int) bool {
	m.waits++
	if m.bytes > 0 || m.stalls { // waiting with memory could deadlock
		return false
	}
	m.bytes, m.most = bytes, max(m.most, bytes)
	return true
}

func TestLargeMoveWaitsForMemory(t *testing.T) {
	const jobBytes, mostWaits = 2 << 20, 4
	for _, stalls := range []bool{false, true} {
		c, memory := newCluster(t), &scarceMemory{stalls: stalls}
		c.reserve = func() executor.Memory { return memory }
		c.do("rpush", "a", "small", strings.Repeat("j", jobBytes))
		move := []command.Operation{operation("lmove", "a", "b", "right", "left")}
		reply := c.run(move, nil, effort{validations: 1, fetchRounds: 30})[0].Reply
		moved := c.do("llen", "b").Int

		isRefused := reply.Err != nil && reply.Err.Code == katakv.CodeTryAgain
		if isRefused != stalls || (moved == 0) != stalls || c.do("llen", "a").Int != 2-moved {
			t.Errorf("memory stalls %t: got the error %v, and %d moved elements", stalls, reply.Err, moved)
		}
		if !stalls && memory.most < 2*jobBytes || memory.waits > mostWaits || memory.bytes != 0 {
			t.Errorf("memory stalls %t: the reservation has ended as %+v", stalls, *memory)
		}
	}
}
