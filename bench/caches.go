package bench

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"

	"github.com/katakv/katakv/client"
)

// CachesOptions describe a comparison of caches with a limit.
type CachesOptions struct {
	Binary string // of katakv
	Dir    string
	// Bytes is the limit, and Keys is how many keys clients ask for. Requests counts the requests for each policy, of which
	// the first half fills the cache.
	Bytes, Keys, Requests int
}

const (
	cachedBytes   = 200  // of a value
	cachePipeline = 1000 // requests at a time
	cacheSkew     = 1.01 // of Zipf's law: the most popular key is asked for twice as often as the second
)

var cachePolicies = []string{"allkeys-lru", "allkeys-lfu", "allkeys-random"}

// cacheResult is the share of requests for keys that were there, and how many keys there are in the end.
type cacheResult struct {
	hits float64
	keys int64
}

// MeasureCaches asks KataKV and a Redis with the same limit for the same keys, and writes those that are not there, as
// applications do. It returns a table.
func MeasureCaches(ctx context.Context, options CachesOptions) (table string, err error) {
	dir, remove, err := temporaryDir(options.Dir)
	if err != nil {
		return "", err
	}
	defer func() { err = errors.Join(err, remove()) }()
	redis, err := startRedis(ctx, "redis-server", "", dir, noCluster, 0)
	if err != nil {
		return "", err
	}
	defer redis.stop()
	katakv, err := startKataKV(ctx, options.Binary, dir)
	if err != nil {
		return "", err
	}
	defer katakv.stop()
	var b strings.Builder
	b.WriteString("| policy | system | hits | keys |\n| --- | --- | --- | --- |\n")
	for _, policy := range cachePolicies {
		for _, system := range []struct{ name, addr string }{{"Redis", redis.addrs[0]}, {"KataKV", katakv.plain[0]}} {
			r, err := options.measure(ctx, system.addr, policy)
			if err != nil {
				return "", fmt.Errorf("%s with %s: %w", system.name, policy, err)
			}
			fmt.Fprintf(&b, "| `%s` | %s | %.1f %% | %d |\n", policy, system.name, 100*r.hits, r.keys)
		}
	}
	return b.String(), nil
}

// measure empties a server, and uses it as a cache. Every server gets the same requests.
func (o *CachesOptions) measure(ctx context.Context, addr, policy string) (r cacheResult, err error) {
	conn, err := client.Dial(ctx, addr, client.Options{})
	if err != nil {
		return r, err
	}
	defer func() { _ = conn.Close() }()
	for _, command := range [][]any{
		{"FLUSHALL"}, {"CONFIG", "SET", "maxmemory", o.Bytes, "maxmemory-policy", policy},
	} {
		if _, err := conn.Do(ctx, command...); err != nil {
			return r, err
		}
	}
	zipf := rand.NewZipf(rand.New(rand.NewPCG(1, 2)), cacheSkew, 1, uint64(o.Keys-1))
	value := strings.Repeat("v", cachedBytes)
	hits, asked := 0, 0
	for done := 0; done < o.Requests; done += cachePipeline {
		if done < o.Requests/2 {
			hits, asked = 0, 0
		}
		keys := make([]string, cachePipeline)
		for i := range keys {
			keys[i] = fmt.Sprintf("user:%d", zipf.Uint64())
		}
		found, err := ask(ctx, conn, keys, value)
		if err != nil {
			return r, err
		}
		hits, asked = hits+found, asked+len(keys)
	}
	size, err := conn.Do(ctx, "DBSIZE")
	return cacheResult{hits: float64(hits) / float64(asked), keys: size.Int}, err
}

// ask reads some keys, and writes those that are not there. It returns how many were.
func ask(ctx context.Context, conn *client.Conn, keys []string, value string) (found int, err error) {
	for _, key := range keys {
		if err := conn.Send("GET", key); err != nil {
			return 0, err
		}
	}
	if err := conn.Flush(ctx); err != nil {
		return 0, err
	}
	var absent []string
	for _, key := range keys {
		reply, err := conn.Receive(ctx)
		if err != nil {
			return 0, err
		}
		if reply.IsNull() {
			absent = append(absent, key)
		}
	}
	for _, key := range absent {
		if err := conn.Send("SET", key, value); err != nil {
			return 0, err
		}
	}
	if err := conn.Flush(ctx); err != nil {
		return 0, err
	}
	for range absent {
		if _, err := conn.Receive(ctx); err != nil {
			return 0, err
		}
	}
	return len(keys) - len(absent), nil
}
