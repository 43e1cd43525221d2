package placement

import (
	"errors"

	"github.com/katakv/katakv"
)

// Refusal returns the error to send to the proposer of a change for which [Map.Apply] has returned err.
func (m *Map) Refusal(err error) *katakv.Error {
	code := katakv.CodeInvalid
	if errors.Is(err, ErrOvertaken) || errors.Is(err, ErrUserChanged) {
		code = katakv.CodeOvertaken
	}
	return katakv.Errorf(code, "%v", err)
}
