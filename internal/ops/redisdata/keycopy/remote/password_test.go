package remote_test

import (
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/ops/redisdata/keycopy/remote"
)

func TestURLErrorsHidePasswords(t *testing.T) {
	for _, url := range []string{"redis://app:1/secret@127.0.0.1", "app:secret@127.0.0.1", "redis://:#secret@127.0.0.1"} {
		if _, err := remote.ParseURL(url); err == nil || strings.Contains(err.Error(), "secret") {
			t.Errorf("%s: got %v", url, err)
		}
	}
}
