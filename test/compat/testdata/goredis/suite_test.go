// Package redis_test runs specs of go-redis, which buildGoRedisSpecs adds to this directory through an overlay. This
// file replaces go-redis's own suite setup, which needs some twenty servers on fixed ports.
package redis_test

import (
	"context"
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

var ctx = context.Background() // used by some specs

func TestSpecs(t *testing.T) {
	if *serverAddr == "" {
		t.Fatal("-addr is required")
	}
	gomega.RegisterFailHandler(ginkgo.Fail)
	ginkgo.RunSpecs(t, "go-redis")
}

// applyREConnection also sets the protocol. The JSON specs loop over both versions, but register both setups for every spec,
// so by themselves they would run twice in RESP3.
func applyREConnection(options *redis.Options) {
	options.Addr, options.Protocol = *serverAddr, *serverProtocol
	options.ReadTimeout = -1 // the test's timeout detects hangs
}

func reNewClient(protocol int, _ bool) *redis.Client {
	return redis.NewClient(&redis.Options{Addr: *serverAddr, Protocol: protocol, ReadTimeout: -1})
}

func newUniversalSubject(client *redis.Client) (redis.UniversalClient, func() error) {
	return client, client.Close
}

// SkipBeforeRedisVersion skips nothing.
func SkipBeforeRedisVersion(_, _ string) {}

// SkipAfterRedisVersion skips the specs for versions before Redis 8.
func SkipAfterRedisVersion(_, reason string) { ginkgo.Skip(reason) }
