package placement

import (
	"cmp"
	"errors"
	"fmt"
	"strconv"
)

// The defaults and limits of the settings for Bloom filters are those of Redis.
const (
	defaultBloomErrorRate   = 0.01
	defaultBloomInitialSize = 100
	defaultBloomExpansion   = 2

	maxBloomInitialSize = 1 << 30
	// MaxBloomExpansion is the highest factor by which a Bloom filter grows.
	MaxBloomExpansion = 32768
)

// BloomDefaults are the parameters of a new Bloom filter that its command does not give. The zero value has Redis's.
type BloomDefaults struct {
	ErrorRate   BloomErrorRate   `json:"errorRate,omitempty"`
	InitialSize BloomInitialSize `json:"initialSize,omitempty"`
	Expansion   BloomExpansion   `json:"expansion,omitempty"`
}

// Changes returns the changes that give a cluster these defaults.
func (d BloomDefaults) Changes() []Change {
	return []Change{
		{SetBloomErrorRate: &SetBloomErrorRate{Rate: d.ErrorRate}},
		{SetBloomInitialSize: &SetBloomInitialSize{Capacity: d.InitialSize}},
		{SetBloomExpansion: &SetBloomExpansion{Factor: d.Expansion}},
	}
}

// BloomDefaults returns the settings bf-error-rate, bf-initial-size and bf-expansion-factor.
func (s *Settings) BloomDefaults() BloomDefaults {
	return BloomDefaults{ErrorRate: s.BloomErrorRate, InitialSize: s.BloomInitialSize, Expansion: s.BloomExpansion}
}

// BloomErrorRate is a rate of false positives. Zero means the default.
type BloomErrorRate float64

// Value returns the effective rate.
func (r BloomErrorRate) Value() float64 { return float64(cmp.Or(r, defaultBloomErrorRate)) }

// String returns the effective rate.
func (r BloomErrorRate) String() string { return strconv.FormatFloat(r.Value(), 'g', -1, 64) }

// BloomInitialSize is the capacity of a filter's first layer. Zero means the default.
type BloomInitialSize int

// Value returns the effective capacity.
func (n BloomInitialSize) Value() int { return int(cmp.Or(n, defaultBloomInitialSize)) }

// String returns the effective capacity.
func (n BloomInitialSize) String() string { return strconv.Itoa(n.Value()) }

// BloomExpansion is the factor by which a filter grows. Zero means the default, and noExpansion the factor 0.
type BloomExpansion int

const noExpansion BloomExpansion = -1

// Value returns the effective factor; 0 means that filters do not scale.
func (n BloomExpansion) Value() int { return max(int(cmp.Or(n, defaultBloomExpansion)), 0) }

// String returns the effective factor.
func (n BloomExpansion) String() string { return strconv.Itoa(n.Value()) }

// The parsers store a default as zero. Setting it thus changes nothing.

func parseBloomErrorRate(text string) (BloomErrorRate, error) {
	rate, err := strconv.ParseFloat(text, 64)
	inRange := rate > 0 && rate < 1
	switch {
	case err != nil || !inRange:
		return 0, errors.New("bf-error-rate must be above 0 and below 1")
	case rate == defaultBloomErrorRate:
		return 0, nil
	}
	return BloomErrorRate(rate), nil
}

func parseBloomInitialSize(text string) (BloomInitialSize, error) {
	n, err := strconv.Atoi(text)
	switch {
	case err != nil || n < 1 || n > maxBloomInitialSize:
		return 0, fmt.Errorf("bf-initial-size must be 1 to %d", maxBloomInitialSize)
	case n == defaultBloomInitialSize:
		return 0, nil
	}
	return BloomInitialSize(n), nil
}

func parseBloomExpansion(text string) (BloomExpansion, error) {
	n, err := strconv.Atoi(text)
	switch {
	case err != nil || n < 0 || n > MaxBloomExpansion:
		return 0, fmt.Errorf("bf-expansion-factor must be 0 to %d", MaxBloomExpansion)
	case n == defaultBloomExpansion:
		return 0, nil
	}
	return cmp.Or(BloomExpansion(n), noExpansion), nil
}

// parsable returns a check that accepts the values whose text parse accepts.
func parsable[T fmt.Stringer](parse func(string) (T, error)) func(string, T) error {
	return func(_ string, v T) error {
		_, err := parse(v.String())
		return err
	}
}
