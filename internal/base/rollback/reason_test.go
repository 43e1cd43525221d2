package rollback_test

import (
	"reflect"
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/rollback"
)

func TestReasons(t *testing.T) {
	ordered := []struct {
		reason rollback.Reason
		text   string
	}{
		{rollback.Reason{Condition: 2}, "ROLLEDBACK condition 2 does not hold"},
		{rollback.Reason{Condition: 10}, "ROLLEDBACK condition 10 does not hold"},
		{rollback.Reason{Operation: 1}, "ROLLEDBACK the condition of operation 1 does not hold"},
		{
			rollback.Reason{Operation: 2, Cause: katakv.Errorf(katakv.CodeTooLarge, "too (long): by 1")},
			"ROLLEDBACK operation 2 failed (too-large): too (long): by 1",
		},
		{
			rollback.Reason{Operation: 3, Cause: katakv.Errorf(katakv.CodeScript, "condition 1 does not hold")},
			"ROLLEDBACK operation 3 failed (script): condition 1 does not hold",
		},
	}
	for i, tt := range ordered {
		err := tt.reason.Err()
		got, ok := rollback.Parse(err.Error())
		if err.Error() != tt.text || !ok || !reflect.DeepEqual(got, tt.reason) {
			t.Errorf("got %q, decoded as %+v, %v; want %q", err, got, ok, tt.text)
		}
		for k, other := range ordered {
			if tt.reason.Precedes(other.reason) != (i < k) {
				t.Errorf("%q and %q are in the wrong order", tt.text, other.text)
			}
		}
	}
}

func TestOtherErrorsHaveNoReason(t *testing.T) {
	for _, err := range []*katakv.Error{
		nil,
		katakv.Errorf(katakv.CodeScript, "condition 1 does not hold"),
		katakv.Errorf(katakv.CodeRolledBack, "condition -1 does not hold"),
		katakv.Errorf(katakv.CodeRolledBack, "operation 0 failed (invalid): no"),
		katakv.Errorf(katakv.CodeRolledBack, "operation 1 failed"),
	} {
		if reason, ok := rollback.Of(err); ok {
			t.Errorf("%v: got %+v", err, reason)
		}
	}
}
