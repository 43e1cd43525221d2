package compat

import "testing"

// TestFilters runs the Bloom filter APIs of clients in RESP2 and RESP3, on a cluster of its own.
func TestFilters(t *testing.T) {
	if testing.Short() {
		t.Skip("starts a cluster")
	}
	to, _ := startKatakv(t)
	specs := buildGoRedisSpecs(t, "probabilistic_test.go")
	for _, protocol := range []string{"2", "3"} {
		t.Run("go-redis RESP"+protocol, func(t *testing.T) {
			runGoRedisSpecs(t, specs, "-addr", to.plain[0], "-protocol", protocol,
				"-ginkgo.focus", "protocol version "+protocol+" bloom")
		})
		runModuleClients(t, "filters", to.plain[0], to.cluster[0], protocol)
	}
}
