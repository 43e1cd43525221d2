package kv_test

import (
	"strings"
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/feature"
	"github.com/katakv/katakv/internal/store/command"
)

// A table that contains itself is cut at the limit. Its reply must still pass between nodes, in the deepest envelope.
func TestDepthOfScriptResults(t *testing.T) {
	script := do("eval", "local t = {} t[1] = t return t", "1", "a")
	for level, want := range map[katakv.FeatureLevel]int{feature.DeepScriptResults - 1: 5, feature.DeepScriptResults: 141} {
		reply := *newPlace(t).doAtLevel(level, script)
		depth, innermost := 0, reply
		for ; len(innermost.Array) == 1; innermost = innermost.Array[0] {
			depth++
		}
		if depth != want || !strings.Contains(text(innermost), "reached lua stack limit") {
			t.Errorf("level %d: got %s inside %d arrays, want an error inside %d", level, text(innermost), depth, want)
		}
		for _, kind := range []command.ReplyKind{command.ReplyPublishing, command.ReplyArray, command.ReplyArray} {
			reply = command.Reply{Kind: kind, Array: []command.Reply{reply}}
		}
		_, _, err := command.DecodeReply(command.AppendReply(nil, &reply))
		must(t, err)
	}
}
