package auth_test

import (
	"testing"

	"github.com/katakv/katakv/internal/api/auth"
)

func TestAway(t *testing.T) {
	for _, tt := range []struct {
		client, node string
		want         bool
	}{
		{"127.0.0.1:5000", "127.0.0.1:7300", false},
		{"[::1]:5000", "[::1]:7300", false},
		{"[::ffff:127.0.0.1]:5000", "[::1]:7300", false},
		{"10.0.0.1:5000", "10.0.0.1:7300", false},
		{"[::ffff:10.0.0.1]:5000", "10.0.0.1:7300", false},
		{"10.0.0.1:5000", "0.0.0.0:7300", true},
		{"10.0.0.2:5000", "10.0.0.1:7300", true},
		{"[2001:db8::2]:5000", "[2001:db8::1]:7300", true},
		{"somewhere", "10.0.0.1:7300", true},
	} {
		if got := auth.IsRemote(tt.client, tt.node); got != tt.want {
			t.Errorf("%s at %s: got %t", tt.client, tt.node, got)
		}
	}
}
