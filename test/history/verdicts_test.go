package history

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/katakv/katakv"
)

// parseHistory parses lines of the form "CLIENT SENT ANSWERED [BLOCKED]: COMMAND -> REPLY; ...". Times are in
// milliseconds, and blocking pops wait for 100. The reply UNKNOWN or TRYAGAIN fails the operation.
func parseHistory(text string) (history []*operation) {
	for line := range strings.Lines(strings.TrimSpace(text)) {
		head, body, _ := strings.Cut(strings.TrimSpace(line), ": ")
		op := &operation{outcome: katakv.OutcomeApplied}
		var sent, answered, blocked time.Duration
		_, _ = fmt.Sscan(head, &op.client, &sent, &answered, &blocked) // the last number is optional
		op.sent, op.answered, op.blocked = sent*time.Millisecond, answered*time.Millisecond, blocked*time.Millisecond
		for step := range strings.SplitSeq(body, "; ") {
			words, reply, _ := strings.Cut(step, " -> ")
			op.commands = append(op.commands, strings.Fields(words))
			op.replies = append(op.replies, reply)
		}
		if strings.HasPrefix(body, "BL") {
			op.timeout = 100 * time.Millisecond
		}
		switch op.replies[0] {
		case "UNKNOWN":
			op.outcome = katakv.OutcomeUnknown
		case "TRYAGAIN":
			op.outcome = katakv.OutcomeNotApplied
		}
		history = append(history, op)
	}
	return history
}

// TestVerdicts gives the checker pairs of histories that differ in one place, which decides whether they are legal.
func TestVerdicts(t *testing.T) {
	for _, test := range []struct{ name, history, legal, illegal string }{
		{"real time", `
			1 1 2: SET a 1 -> OK
			2 3 4: GET a -> %s`, "1", "nil"},
		{"pipeline", `
			1 1 9: SET a 1 -> OK
			1 1 9: SET ready 1 -> OK
			2 2 3: MGET a ready -> %s`, "[1 nil]", "[nil 1]"},
		{"flush", `
			1 1 9: SET a 1 -> OK; RPUSH l 2 -> 1
			2 1 9: FLUSHDB -> OK
			3 10 11: KEYS * -> %s`, "[a l]", "[l]"},
		{"size", `
			1 1 2: SET a 1 -> OK
			1 3 9: RENAME a b -> OK
			2 4 5: DBSIZE -> %s`, "1", "2"},
		{"random key", `
			1 1 2: SET a 1 -> OK
			1 3 9: RENAME a b -> OK
			2 4 5: RANDOMKEY -> %s`, "b", "nil"},
		{"streams", `
			1 1 9: XADD x * f 1 -> id; XADD y * f 2 -> id
			2 2 3: XREAD STREAMS x y 0 0 -> %s`, "[[x [[id [f 1]]]] [y [[id [f 2]]]]]", "[[y [[id [f 2]]]]]"},
		{"priority", `
			1 1 9: BLPOP high low 0.1 -> %s
			2 2 3: RPUSH low 1 -> 1; RPUSH high 2 -> 1`, "[high 2]", "[low 1]"},
		{"longest waiting", `
			1 1 20 %s: BLPOP a b 0.1 -> [b 2]
			2 3 8: BLPOP b 0.1 -> [b 1]
			3 6 7: RPUSH b 1 -> 1
			3 10 11: RPUSH b 2 -> 1`, "4", "2"},
		{"missed element", `
			1 1 102: BLPOP a 0.1 -> nil
			2 2 %s: RPUSH a 1 -> 1`, "101", "3"},
		{"pause", `
			1 1 2: CLIENT PAUSE 60000 WRITE -> OK
			2 3 %s: SET a 1 -> OK
			1 5 6: CLIENT UNPAUSE -> OK`, "7", "4"},
		{"failed write", `
			1 1 2: SET a 1 -> %s
			2 3 4: GET a -> nil
			2 5 6: GET a -> 1`, "UNKNOWN", "TRYAGAIN"},
		{"overtaken write", `
			1 1 2: SET a 1 -> UNKNOWN
			1 1 2: SET b 2 -> UNKNOWN
			2 3 4: MGET a b -> %s`, "[1 nil]", "[nil 2]"},
	} {
		if err := verify(parseHistory(fmt.Sprintf(test.history, test.legal))); err != nil {
			t.Errorf("%s: %v", test.name, err)
		}
		if err := verify(parseHistory(fmt.Sprintf(test.history, test.illegal))); !errors.Is(err, errUnexplained) {
			t.Errorf("%s with %s: got %v, want a violation", test.name, test.illegal, err)
		}
	}
}
