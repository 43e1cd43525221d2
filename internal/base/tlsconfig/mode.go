package tlsconfig

import "fmt"

// Mode says whether connections without TLS are allowed.
type Mode uint8

const (
	// Require allows connections with TLS only.
	Require Mode = iota
	// Prefer uses TLS if the other side supports it, and otherwise allows connections without.
	Prefer
)

// MarshalText implements encoding.TextMarshaler.
func (m Mode) MarshalText() ([]byte, error) { return []byte(m.String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (m *Mode) UnmarshalText(text []byte) error {
	for _, known := range []Mode{Require, Prefer} {
		if known.String() == string(text) {
			*m = known
			return nil
		}
	}
	return fmt.Errorf("%q is neither prefer nor require", text)
}

// String returns "require" or "prefer".
func (m Mode) String() string {
	if m == Prefer {
		return "prefer"
	}
	return "require"
}
