package placement_test

import (
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/placement"
)

func TestArchiveHoldsNoSecret(t *testing.T) {
	m := newMap(t, 3, 3, 3)
	set := func(url string) error {
		_, err := m.Apply(placement.Change{SetArchive: &placement.SetArchive{Archive: url}})
		return err
	}
	for url, ok := range map[string]bool{
		"/archive": true, "s3://bucket/prefix?region=eu-west-1&endpoint=localhost:9000": true,
		"s3://id:hidden@bucket/prefix": false, "s3://bucket?secret_access_key=hidden": false, "s3://bucket?KEY=hidden": false,
		"s3://bucket?X-Amz-Signature=hidden": false, "s3://bucket?a=1;token=hidden": false,
		"s3://bucket/\n": false, "s3://%zz": false, "/" + strings.Repeat("a", 1<<10): false,
	} {
		if err := set(url); (err == nil) != ok || err != nil && strings.Contains(err.Error(), "hidden") {
			t.Errorf("%q: got %v", url, err)
		}
	}
	if m.KeptHistoryBytes() != 0 {
		t.Error("without an archive there is a history")
	}
	m.Settings.Feed = true
	if m.KeptHistoryBytes() == 0 {
		t.Error("with a feed there is no history")
	}
	m.Settings = placement.Settings{Archive: "/archive"}
	if got := m.KeptHistoryBytes(); got != placement.DefaultHistoryBytes {
		t.Errorf("the history may have %d bytes", got)
	}
}
