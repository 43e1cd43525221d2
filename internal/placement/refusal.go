package placement

import (
	"errors"
	"strings"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/feature"
)

// Refusal returns the error to send to the proposer of a change for which [Map.Apply] has returned err.
func (m *Map) Refusal(err error) *katakv.Error {
	code := katakv.CodeInvalid
	if m.FeatureLevel >= feature.OvertakenCode && (errors.Is(err, ErrOvertaken) || errors.Is(err, ErrUserChanged)) {
		code = katakv.CodeOvertaken
	}
	return katakv.Errorf(code, "%v", err)
}

// IsOvertaken reports whether a refusal says that the map has changed since the change was planned: [ErrOvertaken] or
// [ErrUserChanged]. Below feature level 4 there is no code for that, so the text decides.
func IsOvertaken(refusal *katakv.Error) bool {
	return refusal.Code == katakv.CodeOvertaken || refusal.Code == katakv.CodeInvalid &&
		(strings.Contains(refusal.Message, ErrOvertaken.Error()) ||
			strings.Contains(refusal.Message, ErrUserChanged.Error()))
}
