package placement_test

import (
	"errors"
	"fmt"
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/placement"
)

func TestRefusals(t *testing.T) {
	for _, tt := range []struct {
		err  error
		code katakv.Code
	}{
		{fmt.Errorf("change shard 3: %w: at epoch 8", placement.ErrOvertaken), katakv.CodeOvertaken},
		{fmt.Errorf("change users: %w", placement.ErrUserChanged), katakv.CodeOvertaken},
		{errors.New("there is no such shard"), katakv.CodeInvalid},
	} {
		if got := new(placement.Map).Refusal(tt.err); got.Code != tt.code || got.Message != tt.err.Error() {
			t.Errorf("%v: got %v (%v), want code %v", tt.err, got, got.Code, tt.code)
		}
	}
}
