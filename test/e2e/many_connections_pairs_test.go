package e2e

import (
	"bufio"
	"fmt"
	"net"
	"strings"
	"time"

	"github.com/katakv/katakv/internal/base/resp"
	"github.com/katakv/katakv/test/harness"
)

// pairStep makes one of two connections send commands, which semicolons separate, and then read a number of replies
// and pushes. In the commands, @ is a prefix of keys that only this pair uses.
type pairStep struct {
	conn     int
	commands string
	reads    int
}

// The connections of a pair.
const (
	observer = iota
	writer
)

// pairScenarios have a writer whose commands reach another connection: by an invalidation, or by waking it.
var pairScenarios = []struct {
	name         string
	setup, round []pairStep
}{
	{
		name:  "tracking",
		setup: []pairStep{{observer, "HELLO 3; CLIENT TRACKING ON", 2}},
		round: []pairStep{
			{observer, "GET @a; HGET @h f", 2},
			{writer, "INCR @a", 1},
			{observer, "", 1},
			{writer, "INCR @a; HINCRBY @h f 1", 2}, // only the hash is still tracked
			{observer, "", 1},
		},
	},
	{
		name: "blocking",
		round: []pairStep{
			{observer, "BLMOVE {@}q {@}taken RIGHT LEFT 0; INCR @n; LRANGE {@}taken 0 1", 0},
			{writer, "INCR @other", 1}, // the observer blocks meanwhile
			{writer, "GET @n", 1},      // the commands behind the blocking one have not run
			{writer, "MULTI; LPUSH {@}q a b; RPOP {@}q; EXEC", 4},
			{observer, "", 3},
		},
	},
}

// conversePair runs a scenario on two connections, and returns all that they have received after the setup.
func conversePair(addr, prefix string, setup, round []pairStep) (received []string, err error) {
	const rounds = 40
	var conns [2]net.Conn
	var in [2]*bufio.Reader
	for i := range conns {
		if conns[i], err = net.Dial("tcp", addr); err != nil {
			return nil, err
		}
		defer func() { _ = conns[i].Close() }()
		_ = conns[i].SetDeadline(time.Now().Add(harness.Patience))
		in[i] = bufio.NewReader(conns[i])
	}
	for n := range rounds + 1 {
		steps := round
		if n == 0 {
			steps = setup
		}
		for _, step := range steps {
			var data []byte
			for _, command := range strings.FieldsFunc(step.commands, func(c rune) bool { return c == ';' }) {
				data = resp.AppendCommandStrings(data, strings.Fields(strings.ReplaceAll(command, "@", prefix))...)
			}
			_, _ = conns[step.conn].Write(data) // if it fails, so does reading
			for range step.reads {
				answer, err := readAnswer(in[step.conn])
				if err != nil {
					return nil, fmt.Errorf("round %d, %+v: %w", n, step, err)
				}
				if n > 0 {
					received = append(received, answer)
				}
			}
		}
	}
	return received, nil
}
