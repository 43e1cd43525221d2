// Package redis_test runs json_test.go of go-redis, which TestDocuments adds to this directory through an overlay. This
// file replaces go-redis's own suite setup, which needs some twenty servers on fixed ports.
package redis_test

import (
	"flag"
	"testing"

	"github.com/bsm/ginkgo/v2"
	"github.com/bsm/gomega"
	"github.com/redis/go-redis/v9"
)

var (
	serverAddr     = flag.String("addr", "", "the server to test; the specs delete all its keys")
	serverProtocol = flag.Int("protocol", 3, "the RESP version")
)

func TestSpecs(t *testing.T) {
	if *serverAddr == "" {
		t.Fatal("-addr is required")
	}
	gomega.RegisterFailHandler(ginkgo.Fail)
	ginkgo.RunSpecs(t, "go-redis")
}

// applyREConnection also sets the protocol. The specs loop over both versions, but register both setups for every spec,
// so by themselves they would run twice in RESP3.
func applyREConnection(options *redis.Options) {
	options.Addr, options.Protocol = *serverAddr, *serverProtocol
	options.ReadTimeout = -1 // the test's timeout detects hangs
}

func newUniversalSubject(client *redis.Client) (redis.UniversalClient, func() error) {
	return client, client.Close
}

// SkipBeforeRedisVersion skips nothing.
func SkipBeforeRedisVersion(_, _ string) {}
