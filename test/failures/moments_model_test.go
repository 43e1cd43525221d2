package failures

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/test/harness"
)

const (
	// orderedKeys is how many groups of keys the steps take in turn. They lie in all shards.
	orderedKeys = 24
	// keptNumbers is how long the list of a group becomes.
	keptNumbers = 20
)

// orderedStep is one transaction. Steps are numbered from 1 on, and each begins once the one before is acknowledged.
type orderedStep struct {
	begun, acknowledged time.Time
	// counted is its reply: how many steps of the group there were before a key expired that each of them prolongs.
	counted string
}

// stepScript takes a step. Its keys are number, list, hash, brief and counted of a group.
const stepScript = `
	local number, round = ARGV[1], tonumber(ARGV[2])
	redis.call('SET', KEYS[1], number)
	redis.call('RPUSH', KEYS[2], number)
	redis.call('LTRIM', KEYS[2], -20, -1)
	if round % 7 == 6 then redis.call('DEL', KEYS[3]) else redis.call('HSET', KEYS[3], round % 5, number) end
	local counted = redis.call('INCR', KEYS[4])
	redis.call('PEXPIRE', KEYS[4], 100 * (1 + round % 9))
	redis.call('SET', KEYS[5], counted, 'EX', 36000)
	return counted`

func stepKey(key int, name string) string { return fmt.Sprintf("{ordered %d}%s", key, name) }

// lastStep returns the last step up to n that a group of keys has had; zero: none.
func lastStep(key, n int) int {
	for step := n; step > max(0, n-orderedKeys); step-- {
		if (step-1)%orderedKeys == key {
			return step
		}
	}
	return 0
}

// takeSteps takes steps until stop is closed. It sends each until it is acknowledged, through any node.
func takeSteps(ctx context.Context, c *localcluster.Cluster, taken *atomic.Int64, stop <-chan struct{}) (steps []orderedStep) {
	var conn *client.Conn
	defer func() {
		if conn != nil {
			conn.Close()
		}
	}()
	for {
		select {
		case <-stop:
			return steps
		default:
		}
		step, number := orderedStep{begun: time.Now()}, len(steps)+1
		key, round := (number-1)%orderedKeys, (number-1)/orderedKeys
		for attempt := number; step.acknowledged.IsZero(); attempt++ {
			if ctx.Err() != nil {
				return steps
			}
			if conn == nil || conn.Err() != nil {
				var err error
				if conn, err = client.Dial(ctx, c.Nodes[attempt%len(c.Nodes)].Plain, client.Options{}); err != nil {
					conn = nil
					time.Sleep(10 * time.Millisecond) // real time: retry backoff
					continue
				}
			}
			reply, err := conn.Do(ctx, "KATA", "ONCE", fmt.Sprint("step ", number), "EVAL", stepScript, 5, stepKey(key, "number"),
				stepKey(key, "list"), stepKey(key, "hash"), stepKey(key, "brief"), stepKey(key, "counted"), number, round)
			if err == nil && reply.Int > 0 {
				step.acknowledged, step.counted = time.Now(), strconv.FormatInt(reply.Int, 10)
			}
		}
		steps = append(steps, step)
		taken.Add(1)
	}
}

// compareWithModel compares a restored cluster with what there was after the steps. What had to expire has expired.
func compareWithModel(t *testing.T, conn *client.Conn, steps []orderedStep) {
	t.Helper()
	wantKeys := int64(0)
	for key := range orderedKeys {
		var list []string
		hash, number, counted := map[string]string{}, "", ""
		for n := key + 1; n <= len(steps); n += orderedKeys {
			number, counted = strconv.Itoa(n), steps[n-1].counted
			list = append(list, number)
			if round := (n - 1) / orderedKeys; round%7 == 6 {
				clear(hash)
			} else {
				hash[strconv.Itoa(round%5)] = number
			}
		}
		list = list[max(0, len(list)-keptNumbers):]
		if number != "" {
			wantKeys += 3
		}
		if len(hash) > 0 {
			wantKeys++
		}
		var gotList []string
		for _, v := range harness.Do(t, conn, "LRANGE", stepKey(key, "list"), 0, -1).Elems {
			gotList = append(gotList, v.Text())
		}
		gotNumber, gotCounted := harness.Do(t, conn, "GET", stepKey(key, "number")).Text(), harness.Do(t, conn, "GET", stepKey(key, "counted")).Text()
		if gotNumber != number || gotCounted != counted || !slices.Equal(gotList, list) {
			t.Errorf("group %d after %d steps: got %q, %q, %q, want %q, %q, %q", key, len(steps), gotNumber, gotCounted, gotList, number, counted, list)
		}
		for field := range 5 {
			if got := harness.Do(t, conn, "HGET", stepKey(key, "hash"), field).Text(); got != hash[strconv.Itoa(field)] {
				t.Errorf("group %d after %d steps: field %d is %q, want %q", key, len(steps), field, got, hash[strconv.Itoa(field)])
			}
		}
	}
	if got := harness.Do(t, conn, "DBSIZE").Int; got != wantKeys {
		t.Errorf("after %d steps: got %d keys, want %d", len(steps), got, wantKeys)
	}
}
