package main

import (
	"runtime/debug"
	"testing"
)

func TestVersionOf(t *testing.T) {
	build := func(module string, settings ...debug.BuildSetting) *debug.BuildInfo {
		return &debug.BuildInfo{Main: debug.Module{Version: module}, Settings: settings}
	}
	commit := debug.BuildSetting{Key: "vcs.revision", Value: "0123456789abcdef0123456789abcdef01234567"}
	modified := debug.BuildSetting{Key: "vcs.modified", Value: "true"}
	for _, test := range []struct {
		linked string
		info   *debug.BuildInfo
		want   string
	}{
		{"1.2.3", build("v1.2.3", commit), "1.2.3"},
		{"1.2.3", build("v0.0.0-20260102030405-0123456789ab", commit), "1.2.3+0123456789ab"},
		{"1.2.3", build("v1.2.3+dirty", commit, modified), "1.2.3+0123456789ab.modified"},
		{"1.2.3", build("(devel)"), "1.2.3"},
		{"1.2.3", nil, "1.2.3"},
		{"1.2.3", build("v9.9.9", commit), "1.2.3+0123456789ab"},
	} {
		if got := versionOf(test.linked, test.info); got != test.want {
			t.Errorf("%s, %+v: got %s, want %s", test.linked, test.info, got, test.want)
		}
	}
}
