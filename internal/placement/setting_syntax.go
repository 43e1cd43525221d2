package placement

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/bytesize"
)

// AdviceError explains why a value is rejected, or names the setting that does what was probably meant. It is shown in
// place of the setting's general usage.
type AdviceError string

// Error returns the advice.
func (e AdviceError) Error() string { return string(e) }

// SecretError rejects a value that must not be shown, because it may contain a secret such as a password.
type SecretError string

// Error returns the reason.
func (e SecretError) Error() string { return string(e) }

// syntax is how users write the values of a setting.
type syntax[T comparable] struct {
	kind    string
	parse   func(text string) (T, error)
	choices []T // all values, if they are few; zero stands for the first
}

const day = 24 * time.Hour

var (
	boolean  = syntax[bool]{kind: "BOOL", parse: strconv.ParseBool}
	integer  = syntax[int]{kind: "N", parse: strconv.Atoi}
	duration = syntax[time.Duration]{kind: "DURATION", parse: time.ParseDuration}
	days     = syntax[time.Duration]{kind: "DAYS", parse: func(text string) (time.Duration, error) {
		if number, ok := strings.CutSuffix(text, "d"); ok {
			n, err := strconv.ParseUint(number, 10, 16)
			return time.Duration(n) * day, err
		}
		return time.ParseDuration(text)
	}}
	featureLevel = syntax[katakv.FeatureLevel]{kind: "N", parse: func(text string) (katakv.FeatureLevel, error) {
		level, err := strconv.ParseUint(text, 10, 32)
		return katakv.FeatureLevel(level), err
	}}
)

func size[T int | int64]() syntax[T] {
	return syntax[T]{kind: "SIZE", parse: func(text string) (T, error) {
		n, err := bytesize.Parse(text)
		return T(n), err
	}}
}

// textOrNone accepts any text, and stores "none" as the empty string.
func textOrNone(kind string) syntax[string] {
	return syntax[string]{kind: kind, parse: func(text string) (string, error) {
		if text == "none" {
			return "", nil
		}
		return text, nil
	}}
}

var errNoChoice = errors.New("not one of the choices")

// oneOf accepts the choices, and the empty text for the first.
func oneOf[T ~string](choices ...T) syntax[T] {
	names := make([]string, len(choices))
	for i, choice := range choices {
		names[i] = string(choice)
	}
	return syntax[T]{kind: strings.Join(names, "|"), choices: choices, parse: func(text string) (T, error) {
		if text != "" && !slices.Contains(names, text) {
			return "", errNoChoice
		}
		return T(text), nil
	}}
}

// notZero rejects zero with advice. In the cluster map, zero stands for the default, so a user who sets 0 to disable a
// feature would get the default instead.
func (s syntax[T]) notZero(advice AdviceError) syntax[T] { return s.rejectZero(advice) }

func (s syntax[T]) rejectZero(reason error) syntax[T] {
	parse := s.parse
	s.parse = func(text string) (zero T, _ error) {
		v, err := parse(text)
		if err == nil && v == zero {
			err = reason
		}
		return v, err
	}
	return s
}

// chosen returns v, or the first choice if there are choices and v is zero.
func (s syntax[T]) chosen(v T) T {
	if s.choices == nil {
		return v
	}
	return cmp.Or(v, s.choices[0])
}

// alternatives lists the choices for an error, as in `"a", "b" or "c"`.
func (s syntax[T]) alternatives() string {
	names := strings.Split(s.kind, "|")
	last := len(names) - 1
	return fmt.Sprintf(`"%s" or "%s"`, strings.Join(names[:last], `", "`), names[last])
}

// between returns a check for a range. format shows the value in the error.
func between(least, most int, format string) func(string, int) error {
	return func(_ string, n int) error {
		if n < least || n > most {
			return fmt.Errorf("settings: %s, want %d to %d", fmt.Sprintf(format, n), least, most)
		}
		return nil
	}
}

// checkMoves also accepts zero, the controller's default.
func checkMoves(name string, n int) error {
	return between(1, MaxMoves, "%d moves at a time")(name, cmp.Or(n, 1))
}

// atLeast returns a check for a minimum, which also accepts zero.
func atLeast[T ~int64](least T) func(string, T) error {
	return func(name string, v T) error {
		if v != 0 && v < least {
			return fmt.Errorf("settings: %s is %v, want %v at least", name, v, least)
		}
		return nil
	}
}

// millisecondsFrom returns a check for a minimum and for whole milliseconds.
func millisecondsFrom(least time.Duration) func(string, time.Duration) error {
	return func(name string, d time.Duration) error {
		if d < least || d%time.Millisecond != 0 {
			return fmt.Errorf("settings: %s is %v, want %v at least, in whole milliseconds", name, d, least)
		}
		return nil
	}
}

// visible returns a check for a text of visible ASCII characters.
func visible(maxBytes int) func(string, string) error {
	return func(name, text string) error {
		if len(text) > maxBytes || !printable(text) {
			return fmt.Errorf("settings: %s must have at most %d visible ASCII characters", name, maxBytes)
		}
		return nil
	}
}

// either describes a change to one value by then, and any other change by otherwise.
func either[T comparable](one T, then, otherwise string) func(T) string {
	return func(v T) string {
		if v == one {
			return then
		}
		return otherwise
	}
}

// zeroOr describes a change to zero by a fixed text, and any other change by a format.
func zeroOr[T comparable](text, format string) func(T) string {
	var zero T
	return func(v T) string { return either(zero, text, fmt.Sprintf(format, v))(v) }
}
