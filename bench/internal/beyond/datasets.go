package beyond

import (
	"math"
	"time"
)

// fullDataBytes is the size of the keys and values of a data set that has all its dataSet.fullKeys.
const fullDataBytes = 2_000_000_000

const (
	// The small and the expiring values have the sizes of clusters 52 and 12 of twitter/cache-trace.
	smallBytes, largeBytes, expiringBytes = 273, 4096, 1030

	hashFields, fieldBytes       = 40, 200
	timelineMembers, memberBytes = 100, 100
	// Sets, lists and streams have so many elements of fieldBytes.
	collectionElements = 40

	// longTTLSeconds outlasts any trial, so that loaded keys never expire.
	longTTLSeconds = 7 * 24 * 3600

	// connections is the number of clients without pipelining, and pipeliningConnections the number with it.
	connections, pipeliningConnections = 50, 8

	scriptKeys = 10
	script     = "local n = 0 for _, key in ipairs(KEYS) do n = n + #redis.call('GET', key) end return n"
)

// dataSet is a kind of data with its workloads, in the order in which they run.
type dataSet struct {
	name     string
	fullKeys int64
	// load writes the next key. A set without keys has none.
	load      workload
	workloads []workload
}

// workload is an operation that clients repeat in a closed loop.
type workload struct {
	name string
	// depth is the number of operations in a pipeline, or 0 without pipelining.
	depth     int
	operation func(g *generator)
	// prepare, if set, first runs on a few keys, so that the workload does not depend on earlier ones being selected.
	prepare func(g *generator)
	// expires marks a workload whose keys expire while it runs. It runs once, for a multiple of Options.TTL.
	expires bool
}

var dataSets = []dataSet{
	{"small", 7_000_000, loader(100, func(g *generator) { set(g, g.nextKey(), smallBytes) }), []workload{
		{name: "GET", operation: getUniform},
		{name: "skewed, 7 % SET EX", operation: skewed},
		{name: "EXPIRE", operation: expire},
		{name: "script of 10 GETs", operation: evalGets},
		{name: "half GET, half SET", operation: mixed(smallBytes), prepare: expire},
	}},
	{"large", 487_000, loader(16, func(g *generator) { set(g, g.nextKey(), largeBytes) }), []workload{
		{name: "GET", operation: getUniform},
		{name: "SET", operation: func(g *generator) { set(g, g.uniformKey(), largeBytes) }},
		{name: "half GET, half SET", operation: mixed(largeBytes)},
	}},
	{"hashes", 240_000, loader(8, addHash), []workload{
		{name: "HGET", operation: func(g *generator) { g.Read("HGET", 2).Key(g.uniformKey()).Field(g.anyField()) }},
		{name: "20 HMGETs of 10 fields", depth: 20, operation: getFields},
		{name: "HGETALL", operation: func(g *generator) { g.Read("HGETALL", 1).Key(g.uniformKey()) }},
		{name: "HSET", operation: setField},
	}},
	{"timelines", 185_000, loader(4, addTimeline), []workload{
		{name: "ZREVRANGE of 20", operation: readTimeline},
		{name: "ZADD and trim", operation: appendAndTrim},
	}},
	{"sets", 240_000, loader(8, addSet), []workload{
		{name: "SISMEMBER of a non-member", operation: testMember},
		{name: "SADD", operation: func(g *generator) { g.Write("SADD", 2).Key(g.uniformKey()).Hex(fieldBytes) }},
	}},
	{"lists", 240_000, loader(8, addList), []workload{
		{name: "LRANGE of 10", operation: readList},
		{name: "RPUSH and LPOP", operation: pushAndPop},
	}},
	{"streams", 240_000, loader(1, addStream), []workload{
		{name: "XREVRANGE of 10", operation: readStream},
		{name: "XADD", operation: func(g *generator) { addEntry(g, g.uniformKey()) }},
	}},
	{name: "expiring", workloads: []workload{
		{name: "SET EX", depth: 32, operation: addExpiring, expires: true},
	}},
}

func loader(depth int, operation func(*generator)) workload {
	return workload{name: loadRow, depth: depth, operation: operation}
}

// keys returns the number of keys that hold about dataBytes.
func (s *dataSet) keys(dataBytes int64) int64 {
	return int64(math.Ceil(float64(s.fullKeys) * float64(dataBytes) / fullDataBytes))
}

func set(g *generator, key int64, valueBytes int) { g.Write("SET", 2).Key(key).Hex(valueBytes) }

func getUniform(g *generator) { g.Read("GET", 1).Key(g.uniformKey()) }

func expire(g *generator) { g.Write("EXPIRE", 2).Key(g.uniformKey()).Number(longTTLSeconds) }

func mixed(valueBytes int) func(*generator) {
	return func(g *generator) {
		if g.Random.IntN(2) == 0 {
			getUniform(g)
		} else {
			set(g, g.uniformKey(), valueBytes)
		}
	}
}

func skewed(g *generator) {
	if g.Random.IntN(100) < 7 {
		g.Write("SET", 4).Key(g.skewedKey()).Hex(smallBytes).Text("EX").Number(longTTLSeconds)
	} else {
		g.Read("GET", 1).Key(g.skewedKey())
	}
}

func evalGets(g *generator) {
	g.Read("EVAL", 2+scriptKeys).Text(script).Number(scriptKeys)
	for range scriptKeys {
		g.Key(g.uniformKey())
	}
}

func addHash(g *generator) {
	g.Write("HSET", 1+2*hashFields).Key(g.nextKey())
	for field := range hashFields {
		g.Field(field).Hex(fieldBytes)
	}
}

func getFields(g *generator) {
	const fields = 10
	g.Read("HMGET", 1+fields).Key(g.uniformKey())
	first := g.Random.IntN(hashFields)
	for i := range fields {
		g.Field((first + i*hashFields/fields) % hashFields)
	}
}

func setField(g *generator) {
	g.Write("HSET", 3).Key(g.uniformKey()).Field(g.anyField()).Hex(fieldBytes)
}

func addTimeline(g *generator) {
	g.Write("ZADD", 1+2*timelineMembers).Key(g.nextKey())
	for score := range int64(timelineMembers) {
		g.Number(score).Hex(memberBytes)
	}
}

func readTimeline(g *generator) { g.Read("ZREVRANGE", 3).Key(g.uniformKey()).Number(0).Number(19) }

func appendAndTrim(g *generator) {
	key := g.uniformKey()
	g.Write("ZADD", 3).Key(key).Number(time.Now().UnixMilli()).Hex(memberBytes)
	g.Write("ZREMRANGEBYRANK", 3).Key(key).Number(0).Number(-timelineMembers - 1)
}

func addSet(g *generator) { addElements(g, "SADD") }

func testMember(g *generator) { g.Read("SISMEMBER", 2).Key(g.uniformKey()).Hex(fieldBytes) }

func addList(g *generator) { addElements(g, "RPUSH") }

func addElements(g *generator, command string) {
	g.Write(command, 1+collectionElements).Key(g.nextKey())
	for range collectionElements {
		g.Hex(fieldBytes)
	}
}

func readList(g *generator) { g.Read("LRANGE", 3).Key(g.uniformKey()).Number(0).Number(9) }

func pushAndPop(g *generator) {
	key := g.uniformKey()
	g.Write("RPUSH", 2).Key(key).Hex(fieldBytes)
	g.Write("LPOP", 1).Key(key)
}

func addStream(g *generator) {
	key := g.nextKey()
	for range collectionElements {
		addEntry(g, key)
	}
}

func addEntry(g *generator, key int64) {
	g.Write("XADD", 4).Key(key).Text("*").Field(0).Hex(fieldBytes)
}

func readStream(g *generator) {
	g.Read("XREVRANGE", 5).Key(g.uniformKey()).Text("+").Text("-").Text("COUNT").Number(10)
}

func addExpiring(g *generator) {
	g.Write("SET", 4).Key(g.nextKey()).Hex(expiringBytes).Text("EX").Number(g.space.ttlSeconds)
}
