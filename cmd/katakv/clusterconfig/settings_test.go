package clusterconfig

import (
	"strings"
	"testing"
)

// TestRefusedSettings checks that the error for a wrong value says what is right, and repeats no secret.
func TestRefusedSettings(t *testing.T) {
	for _, c := range []struct{ setting, says string }{
		{"archive-keep=5", "archive-keep=DAYS"},
		{"follow=redis://host:1", "katakv://HOST:PORT"},
		{"follow=katakv://user:secret@host:1", "settings are visible to all users"},
		{"moves=0", "hold=true"},
	} {
		if _, err := parseSetting(c.setting); err == nil || !strings.Contains(err.Error(), c.says) ||
			strings.Contains(err.Error(), "secret") {
			t.Errorf("%s: got %v, want an error with %q", c.setting, err, c.says)
		}
	}
}
