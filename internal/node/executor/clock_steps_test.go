package executor_test

import (
	"testing"
	"time"
)

// The second shard follows a clock step before the first one and the executor's node do.
func TestExpiryTimesCrossAClockStep(t *testing.T) {
	for name, script := range map[string]string{
		"a key that is not read": "redis.call('set', 'b', 'v') redis.call('set', 'a', 'v', 'ex', 1000)",
		"a renamed string":       "redis.call('rename', 'b', 'a')",
		"a renamed hash":         "redis.call('rename', '{b}h', 'a')",
	} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t)
			c.do("set", "b", "v", "ex", "1000")
			c.do("hset", "{b}h", "f", "v")
			c.do("expire", "{b}h", "1000")
			c.step(1, time.Hour)
			lastReply(c, eval(script), func(c *cluster) {
				if c.Now > 200*time.Millisecond && c.ahead[0] == 0 {
					c.step(0, time.Hour)
				}
			}, effort{20, 20})
			if ttl := c.do("ttl", "a").Int; ttl < 990 || ttl > 1000 {
				t.Errorf("got a TTL of %d s, want about 1000", ttl)
			}
		})
	}
}
