package compat

import (
	"math"
	"testing"
)

// misreadMinInt64 is what ioredis makes of the lowest integer, also with Redis: not the nearest number.
const misreadMinInt64 = -9.223372036854778e+18

// testIORedis runs the script through ioredis, as bytes.
func testIORedis(t *testing.T, to target) {
	if err := installNode(); err != nil {
		missing(t, err.Error())
	}
	for port, s := range map[string]setup{
		"cluster": {Cluster: true, Nodes: to.cluster, Protocol: 2}, "plain": {Nodes: to.plain, Protocol: 3},
	} {
		t.Run(port, func(t *testing.T) {
			p, err := openProcess(s, "node", "ioredis.mjs")
			if err != nil {
				t.Fatal(err)
			}
			runScript(t, port, newPrefix(t), func(args []string, _ []int) (any, error) {
				bytes := make([]any, len(args))
				for i := range args {
					bytes[i] = []byte(args[i])
				}
				reply, err := call[any](p, "call", bytes...)
				if reply == misreadMinInt64 {
					return int64(math.MinInt64), err
				}
				return reply, err
			})
			if err := p.Close(); err != nil {
				t.Error(err)
			}
		})
	}
}
