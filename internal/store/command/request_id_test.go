package command_test

import (
	"strings"
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/internode"
)

// What cannot be remembered by its keys' slot has no request id, and nothing beyond the limits is decoded.
func TestRequestIDIsChecked(t *testing.T) {
	incr := command.New("incr", []byte("n"))
	for name, op := range map[string]command.Operation{
		"read":      withRequestID(command.New("get", []byte("k")), "id", 0),
		"no keys":   withRequestID(internode.ChangeMap([]byte("{}")), "id", 0),
		"no id":     withRequestID(incr, "", 0),
		"long id":   withRequestID(incr, strings.Repeat("i", katakv.MaxRequestIDBytes+1), 0),
		"retention": withRequestID(incr, "id", katakv.MaxRequestRetention+time.Millisecond),
	} {
		if op.Check() == nil {
			t.Errorf("%s: Check accepts it", name)
		}
		if _, _, err := command.DecodeOperation(command.AppendOperation(nil, &op)); err == nil {
			t.Errorf("%s: it was decoded", name)
		}
	}
}
