package compat

import (
	"regexp"
	"strings"
	"testing"
)

// skippedSearchSpecs lists parts of the names of specs, by the reason for skipping them.
var skippedSearchSpecs = map[string][]string{
	"spell checking is not supported":                                  {"spellcheck", "FTSpellCheck", "DictBuilder", "FTDict"},
	"synonyms are not supported":                                       {"SynUpdate", "FTSynDump"},
	"GEOSHAPE is not supported":                                        {"GeoShape", "geoshapes"},
	"SVS-VAMANA is not supported":                                      {"with VAMANA algorithm", "test VAMANA"},
	"COMPRESSION of HNSW and RERANK are not supported":                 {"HNSW compression", "search with RERANK"},
	"SKIPINITIALSCAN is not supported":                                 {"SkipInitialScan"},
	"PAYLOAD is not supported":                                         {"SearchBuilder with advanced options"},
	"the last scorer that it tries, HAMMING, needs payloads":           {"should FTSearch WithScores"},
	"SORTBY a VECTOR field is not supported":                           {"VECTOR with dialect 1", "int8 and uint8"},
	"a distance of NaN is reported as infinite":                        {"special float scores"},
	"FT.INFO has placeholders for the statistics of Redis's internals": {"parse FTInfo response with vector fields"},
	"the module's settings are absent or fixed": {
		"FTConfigSet and FTConfigGet", "FTConfigGet return multiple", "deprecated configuration keys", "when a timeout occurs",
	},
}

// TestSearchSpecs runs go-redis's own search specs, which choose their protocol themselves.
// The search APIs of other clients share the cluster.
func TestSearchSpecs(t *testing.T) {
	if testing.Short() {
		t.Skip("starts a cluster")
	}
	to, _ := startKatakv(t)
	testSearchClients(t, to)
	t.Run("Valkey GLIDE", func(t *testing.T) {
		if err := installNode(); err != nil {
			missing(t, err.Error())
		}
		if err := works("node", "documents/glide.mjs", to.plain[0], to.cluster[0])(); err != nil {
			t.Fatal(err)
		}
	})
	var skip []string
	for _, names := range skippedSearchSpecs {
		for _, name := range names {
			skip = append(skip, regexp.QuoteMeta(name))
		}
	}
	specs := buildGoRedisSpecs(t, "search_test.go", "search_builders_test.go")
	runGoRedisSpecs(t, specs, "-addr", to.plain[0], "-ginkgo.skip", strings.Join(skip, "|"))
}
