package compat

import (
	"regexp"
	"strings"
	"testing"
)

// skippedSearchSpecs lists parts of the names of specs, by the reason for skipping them.
var skippedSearchSpecs = map[string][]string{
	"FT.HYBRID is not supported": {"FT.HYBRID Commands"},
}

// TestSearchSpecs runs go-redis's own search specs, which choose their protocol themselves.
func TestSearchSpecs(t *testing.T) {
	if testing.Short() {
		t.Skip("starts a cluster")
	}
	to, _ := startKatakv(t)
	var skip []string
	for _, names := range skippedSearchSpecs {
		for _, name := range names {
			skip = append(skip, regexp.QuoteMeta(name))
		}
	}
	specs := buildGoRedisSpecs(t, "search_test.go", "search_builders_test.go")
	runGoRedisSpecs(t, specs, "-addr", to.plain[0], "-ginkgo.skip", strings.Join(skip, "|"))
}
