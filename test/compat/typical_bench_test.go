package compat

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
)

var shortValue, longValue = strings.Repeat("v", 128), strings.Repeat("v", 100_000)

// typicalRows are mostly reads, of the data that loadTypicalData writes.
var typicalRows = []commandRow{
	{"serial SET", 5_000, "-c 1 -r 20000 SET string:__rand_int__ " + shortValue, ""},
	{"serial GET", 10_000, "-c 1 -r 20000 GET string:__rand_int__", ""},
	{"SET", 25_000, "-r 20000 SET string:__rand_int__ " + shortValue, ""},
	{"GET", 25_000, "-r 20000 GET string:__rand_int__", ""},
	{"SET, pipeline of 16", 160_000, "-P 16 -r 20000 SET string:__rand_int__ " + shortValue, ""},
	{"GET, pipeline of 16", 240_000, "-P 16 -r 20000 GET string:__rand_int__", ""},
	{"SETEX, pipeline of 16", 80_000, "-P 16 -r 20000 SETEX volatile:__rand_int__ 86400 " + shortValue, ""},
	{"EXPIRE, pipeline of 16", 96_000, "-P 16 -r 20000 EXPIRE volatile:__rand_int__ 86400", ""},
	{"MGET of 20", 16_000, "-r 20000 MGET" + strings.Repeat(" string:__rand_int__", 20), ""},
	{"HGETALL of 20", 16_000, "-r 500 HGETALL object:__rand_int__", ""},
	{"HGETALL of 300", 4_000, "-r 100 HGETALL hash:__rand_int__", ""},
	{"HGET, pipeline of 16", 160_000, "-P 16 -r 100 HGET hash:__rand_int__ m:__rand_int__", ""},
	{"LRANGE of 100", 12_000, "-r 100 LRANGE list:__rand_int__ 0 99", ""},
	{"SMEMBERS of 300", 6_000, "-r 100 SMEMBERS set:__rand_int__", ""},
	{"SINTER of 300", 4_000, "-r 100 SINTER set:__rand_int__ set:__rand_int__", ""},
	{"ZREVRANGE of 20", 16_000, "-r 100 ZREVRANGE zset:__rand_int__ 0 19", ""},
	{"ZRANK, pipeline of 16", 128_000, "-P 16 -r 50000 ZRANK ranking m:__rand_int__", ""},
	{"XRANGE of 20", 12_000, "XRANGE stream - + COUNT 20", ""},
	{"KEYS", 15, "-c 1 KEYS *absent*", ""},
	{"PFADD", 16_000, "-r 1000000 PFADD visitors __rand_int__", ""},
	{"connect and GET", 4_000, "-c 4 -k 0 -r 20000 GET string:__rand_int__", ""},
	{"SET of 100 KB", 1_200, "-c 8 -r 500 SET long:__rand_int__ " + longValue, ""},
	{"GET of 100 KB", 4_000, "-c 8 -r 500 GET long:__rand_int__", ""},
	{"EXPIRE of 100 KB", 12_000, "-c 8 -r 500 EXPIRE long:__rand_int__ 86400", ""},
}

// typicalClientRows are outside the geometric mean. One operation is a whole iteration or pipeline.
var typicalClientRows = []clientRow{
	{"full SCAN", func(t *testing.T, to target) sample { return repeatSerially(t, to, 4, scanAllKeys) }},
	{"pipeline of 100 SET and PUBLISH pairs", func(t *testing.T, to target) sample {
		return repeatSerially(t, to, 100, setsAround("PUBLISH", "results", "ready"))
	}},
	{"pipeline of 100 SET and TIME pairs", func(t *testing.T, to target) sample {
		return repeatSerially(t, to, 20, setsAround("TIME"))
	}},
}

// typicalStrings is the number of short strings that loadTypicalData writes.
const typicalStrings = 100_000

// benchClient returns a client that neither times out nor retries.
func benchClient(t *testing.T, to target) *redis.Client {
	client := redis.NewClient(&redis.Options{Addr: to.plain[0], ReadTimeout: -1, MaxRetries: -1})
	t.Cleanup(func() { _ = client.Close() })
	return client
}

func loadTypicalData(t *testing.T, to target) {
	ctx, p := t.Context(), benchClient(t, to).Pipeline()
	name := func(prefix string, i int) string { return fmt.Sprintf("%s:%012d", prefix, i) } // as __rand_int__
	load := func(count int, add func(i int)) {
		for i := range count {
			if add(i); p.Len() < 2000 && i < count-1 {
				continue
			}
			if _, err := p.Exec(ctx); err != nil {
				t.Fatal(err)
			}
		}
	}
	load(20_000, func(i int) { p.Set(ctx, name("string", i), shortValue, 0) })
	load(20_000, func(i int) { p.Set(ctx, name("volatile", i), shortValue, 0) })
	load(typicalStrings-40_000, func(i int) { p.Set(ctx, name("other", i), shortValue, 0) })
	load(500, func(i int) { p.Set(ctx, name("long", i), longValue, 0) })
	load(500*20, func(i int) { p.HSet(ctx, name("object", i/20), name("m", i%20), name("v", i)) })
	load(100*300, func(i int) {
		key, member := i/300, name("m", i%300)
		p.HSet(ctx, name("hash", key), member, name("v", i))
		p.RPush(ctx, name("list", key), member)
		p.SAdd(ctx, name("set", key), member)
		p.ZAdd(ctx, name("zset", key), redis.Z{Score: float64(i), Member: member})
	})
	load(50_000, func(i int) { p.ZAdd(ctx, "ranking", redis.Z{Score: float64(i), Member: name("m", i)}) })
	load(300, func(i int) { p.Do(ctx, "XADD", "stream", "*", "field", name("v", i)) })
}

// repeatSerially measures an operation of one client.
func repeatSerially(t *testing.T, to target, times int, operation func(*testing.T, *redis.Client)) sample {
	client, times := benchClient(t, to), scaled(times)
	before, began := cpuTimes(t, to.pids), time.Now()
	for range times {
		operation(t, client)
	}
	return sampleSince(t, to, before, float64(times)/time.Since(began).Seconds(), times)
}

func scanAllKeys(t *testing.T, client *redis.Client) {
	keys, found := client.Scan(t.Context(), 0, "", 1000).Iterator(), 0
	for keys.Next(t.Context()) {
		found++
	}
	if keys.Err() != nil || found < typicalStrings {
		t.Fatalf("SCAN returned %d keys, want at least %d: %v", found, typicalStrings, keys.Err())
	}
}

// setsAround returns a pipeline of 100 SETs, each of which is followed by a command.
func setsAround(command ...any) func(*testing.T, *redis.Client) {
	return func(t *testing.T, client *redis.Client) {
		p := client.Pipeline()
		for i := range 100 {
			p.Set(t.Context(), fmt.Sprint("result:", i), shortValue, 0)
			p.Do(t.Context(), command...)
		}
		if _, err := p.Exec(t.Context()); err != nil {
			t.Error(err)
		}
	}
}
