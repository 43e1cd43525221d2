package compat

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/redis/rueidis"
)

func testRueidis(t *testing.T, to target) {
	for _, resp2 := range []bool{false, true} {
		name := map[bool]string{false: "RESP3", true: "RESP2"}[resp2]
		t.Run("cluster "+name, func(t *testing.T) {
			prefix := newPrefix(t)
			client := newRueidis(t, rueidis.ClientOption{InitAddress: to.cluster, AlwaysRESP2: resp2, ShuffleInit: true})
			runScript(t, "cluster", prefix, doRueidis(t, client))
			useRueidis(t, client, prefix)
		})
		for i, addr := range to.plain {
			t.Run(fmt.Sprintf("plain %d %s", i, name), func(t *testing.T) {
				prefix := newPrefix(t)
				client := newRueidis(t, rueidis.ClientOption{
					InitAddress: []string{addr}, AlwaysRESP2: resp2, ForceSingleClient: true,
				})
				runScript(t, "plain", prefix, doRueidis(t, client))
				useRueidis(t, client, prefix)
			})
		}
	}
}

// newRueidis returns a client without client-side caching.
func newRueidis(t *testing.T, option rueidis.ClientOption) rueidis.Client {
	t.Helper()
	option.DisableCache = true
	client, err := rueidis.NewClient(option)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(client.Close)
	return client
}

func doRueidis(t *testing.T, client rueidis.Client) doer {
	return func(args []string, keys []int) (any, error) {
		isKey := map[int]bool{}
		for _, i := range keys {
			isKey[i] = true
		}
		command := client.B().Arbitrary(args[0])
		for i, arg := range args[1:] {
			if isKey[i+1] {
				command = command.Keys(arg)
			} else {
				command = command.Args(arg)
			}
		}
		reply, err := client.Do(t.Context(), command.Build()).ToAny()
		if rueidis.IsRedisNil(err) {
			return nil, nil
		}
		if redisErr, ok := rueidis.IsRedisErr(err); ok {
			return nil, fmt.Errorf("ERR %w", redisErr) // the client drops this prefix
		}
		return reply, err
	}
}

func useRueidis(t *testing.T, client rueidis.Client, prefix string) {
	t.Helper()
	ctx := t.Context()
	var sets, gets rueidis.Commands
	for i := range bulkKeys {
		sets = append(sets, client.B().Set().Key(bulkKey(prefix, i)).Value(bulkValue(prefix, i)).Build())
		gets = append(gets, client.B().Get().Key(bulkKey(prefix, i)).Build())
	}
	for i, result := range client.DoMulti(ctx, sets...) {
		if err := result.Error(); err != nil {
			t.Fatalf("SET %d: %v", i, err)
		}
	}
	for i, result := range client.DoMulti(ctx, gets...) {
		if got, err := result.ToString(); got != bulkValue(prefix, i) || err != nil {
			t.Fatalf("GET %d: got %q, %v", i, got, err)
		}
	}
	var group sync.WaitGroup // one goroutine a call: rueidis pipelines them by itself
	for range 200 {
		group.Go(func() {
			if err := client.Do(ctx, client.B().Incr().Key(prefix+"counter").Build()).Error(); err != nil {
				t.Errorf("INCR: %v", err)
			}
		})
	}
	group.Wait()
	if n, err := client.Do(ctx, client.B().Get().Key(prefix+"counter").Build()).AsInt64(); n != 200 || err != nil {
		t.Errorf("counter: got %d, %v", n, err)
	}
}

// testTracking reads through rueidis's own cache, while another client writes.
func testTracking(t *testing.T, to target) {
	for port, addrs := range map[string][]string{"cluster": to.cluster, "plain": to.plain[:1]} {
		t.Run(port, func(t *testing.T) {
			reader, err := rueidis.NewClient(rueidis.ClientOption{InitAddress: addrs, ForceSingleClient: port == "plain"})
			if err != nil {
				t.Fatal(err)
			}
			defer reader.Close()
			writer, ctx := newRueidis(t, rueidis.ClientOption{InitAddress: to.cluster}), t.Context()
			key, hits := newPrefix(t)+"cached", 0
			for i := range 20 {
				if err := writer.Do(ctx, writer.B().Set().Key(key).Value(fmt.Sprint(i)).Build()).Error(); err != nil {
					t.Fatal(err)
				}
				for deadline := time.Now().Add(time.Minute); ; { // the cache itself would keep the value for an hour
					result := reader.DoCache(ctx, reader.B().Get().Key(key).Cache(), time.Hour)
					got, err := result.ToString()
					if err != nil {
						t.Fatal(err)
					}
					if result.IsCacheHit() {
						hits++
					}
					if got == fmt.Sprint(i) {
						break
					}
					if time.Now().After(deadline) {
						t.Fatalf("the cache still has %s, not %d", got, i)
					}
				}
				reader.DoCache(ctx, reader.B().Get().Key(key).Cache(), time.Hour)
			}
			for range 100 { // late news of the last write may have emptied the cache once more
				if reader.DoCache(ctx, reader.B().Get().Key(key).Cache(), time.Hour).IsCacheHit() {
					hits++
				}
			}
			if hits == 0 {
				t.Error("nothing came out of the cache")
			}
		})
	}
}

// testCachedMGet reads keys of several slots through rueidis's cache. It sends them in one transaction.
func testCachedMGet(t *testing.T, to target) {
	reader, err := rueidis.NewClient(rueidis.ClientOption{InitAddress: to.plain[:1], ForceSingleClient: true})
	if err != nil {
		t.Fatal(err)
	}
	defer reader.Close()
	writer, ctx, prefix := newRueidis(t, rueidis.ClientOption{InitAddress: to.cluster}), t.Context(), newPrefix(t)
	keys := []string{prefix + "a", prefix + "b", prefix + "c"}
	for i := range 2 * len(keys) {
		if err := writer.Do(ctx, writer.B().Set().Key(keys[i%len(keys)]).Value(fmt.Sprint(i)).Build()).Error(); err != nil {
			t.Fatal(err)
		}
		// The cache itself would keep the values for an hour.
		for deadline := time.Now().Add(time.Minute); ; {
			result := reader.DoCache(ctx, reader.B().Mget().Key(keys...).Cache(), time.Hour)
			values, err := result.AsStrSlice()
			if err != nil {
				t.Fatal(err)
			}
			if values[i%len(keys)] == fmt.Sprint(i) && result.IsCacheHit() {
				break
			}
			if time.Now().After(deadline) {
				t.Fatalf("after write %d: got %q, from the cache: %v", i, values, result.IsCacheHit())
			}
		}
	}
}
