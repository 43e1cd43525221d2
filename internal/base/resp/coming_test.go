package resp_test

import (
	"errors"
	"slices"
	"testing"

	"github.com/katakv/katakv/internal/base/resp"
)

// A server reserves before each read, and must not find afterwards that the command has doubled.
func TestComingBytesCoverTheNextRead(t *testing.T) {
	const args, slackBytes = 100_000, 256 << 10
	input := resp.AppendCommandStrings(nil, slices.Repeat([]string{"an element of 24 letters"}, args)...)
	p := resp.NewParser(resp.DefaultLimits())
	for {
		space := p.Space(1)
		reserved := p.HeldBytes() + p.ComingBytes()
		n := copy(space, input)
		input = input[n:]
		p.Commit(n)
		_, err := p.Next()
		if err == nil && reserved+slackBytes < args*(24+resp.ArgBytes) {
			t.Errorf("%d bytes do not cover the parsed command", reserved)
		}
		if !errors.Is(err, resp.ErrIncomplete) {
			return
		}
		if p.HeldBytes() > reserved+slackBytes {
			t.Fatalf("the parser holds %d bytes, of which %d were announced", p.HeldBytes(), reserved)
		}
	}
}
