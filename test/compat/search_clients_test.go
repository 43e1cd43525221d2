package compat

import "testing"

// testSearchClients runs the programs of the directory queries. They use FT.HYBRID, highlighting and narrow vectors.
func testSearchClients(t *testing.T, to target) {
	hasRedisPy := works(newerPython, "-c", "import redis.commands.search.hybrid_query")
	for _, c := range []struct {
		name, interpreter, program, protocol string
		lacks                                func() error
	}{
		{"node-redis", "node", "queries/noderedis.mjs", "2", installNode},
		{"node-redis", "node", "queries/noderedis.mjs", "3", installNode},
		{"redis-py", newerPython, "queries/redispy.py", "2", hasRedisPy},
		{"redis-py", newerPython, "queries/redispy.py", "3", hasRedisPy},
		{"RedisVL", searchPython, "queries/vl.py", "2", works(searchPython, "--version")},
	} {
		t.Run(c.name+" RESP"+c.protocol, func(t *testing.T) {
			if err := c.lacks(); err != nil {
				missing(t, err.Error())
			}
			if err := works(c.interpreter, c.program, to.plain[0], to.cluster[0], c.protocol)(); err != nil {
				t.Fatal(err)
			}
		})
	}
}
