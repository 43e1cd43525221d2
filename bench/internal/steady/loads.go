package steady

import (
	"math"

	"github.com/katakv/katakv/bench/internal/traffic"
)

const (
	connections, pipelineOperations = 6, 100

	stringBytes                      = 1000
	elements, elementBytes           = 12, 100
	expiringFields, rebuiltElements  = 3, 48
	shortestTTL, longestTTL          = 5, 20 // seconds
	rebuiltKeys, cachedKeys          = 30_000, 10_000_000
	backlogPerConnection, jobBytes   = 20_000, 512
	collectionTypes, stringsPerSeven = 4, 3

	// A load of more data than memory has dataPerMemory times as much.
	dataPerMemory = 3

	// connectionKeys separates the numbers of the keys that connections create.
	connectionKeys = 1 << 36
)

// load is an operation that clients repeat in a closed loop.
type load struct {
	name      string
	operation func(*client)
	// fill, unless nil, runs first, fillOperations times on each connection.
	fill           func(*client)
	fillOperations func(*client) int64
	// replicated loads also run on three nodes.
	replicated bool
	// evicts is set if the server gets a maxmemory, and so null replies are no errors.
	evicts bool
	// exceedsMemory is set if the page cache must count as memory.
	exceedsMemory bool
}

var loads = []load{
	{name: "expiring", operation: (*client).addExpiring, replicated: true},
	{name: "fields", operation: (*client).addExpiringOrFields, replicated: true},
	{name: "grown", operation: (*client).addGrown},
	{name: "rebuilt", operation: (*client).rebuild},
	{
		name: "queue", operation: (*client).replaceJob,
		fill: (*client).addJob, fillOperations: func(*client) int64 { return backlogPerConnection },
	},
	{name: "cache", operation: (*client).useCache, evicts: true},
	{
		name: "overwrites", operation: (*client).overwrite, exceedsMemory: true,
		fill: (*client).addString, fillOperations: (*client).ownStrings,
	},
}

// client generates the commands of one connection.
type client struct {
	*traffic.Pipeline
	// firstKey is the start of the connection's own key numbers, of which it has used created.
	firstKey, created int64
	memoryBytes       int64
	lacksFieldTTLs    bool
}

func (c *client) newKey() int64 {
	c.created++
	return c.firstKey + c.created
}

func (c *client) ttl() int64 { return shortestTTL + c.Random.Int64N(longestTTL-shortestTTL+1) }

func (c *client) addExpiring() { c.addExpiringInParts(1) }

func (c *client) addGrown() { c.addExpiringInParts(2) }

// addExpiringInParts writes a string, or a collection with so many commands.
func (c *client) addExpiringInParts(parts int) {
	key, kind := c.newKey(), c.Random.IntN(collectionTypes+stringsPerSeven)
	if kind >= collectionTypes {
		c.Write("SET", 4).Key(key).Hex(stringBytes).Text("EX").Number(c.ttl())
		return
	}
	for part := range parts {
		c.addCollection(key, kind, part*elements/parts, elements/parts)
	}
	c.Write("EXPIRE", 2).Key(key).Number(c.ttl())
}

func (c *client) addExpiringOrFields() {
	if c.Random.IntN(collectionTypes+stringsPerSeven+1) > 0 {
		c.addExpiring()
		return
	}
	key := c.newKey()
	if c.lacksFieldTTLs {
		c.Write("HSET", 1+2*expiringFields).Key(key)
		c.addFields(0, expiringFields)
		c.Write("EXPIRE", 2).Key(key).Number(c.ttl())
		return
	}
	c.Write("HSETEX", 5+2*expiringFields).Key(key).Text("EX").Number(c.ttl()).Text("FIELDS").Number(expiringFields)
	c.addFields(0, expiringFields)
}

func (c *client) addFields(first, count int) {
	for i := range count {
		c.Field(first + i).Hex(elementBytes)
	}
}

// addCollection writes count elements, from a number on, to a collection of one of the collectionTypes.
func (c *client) addCollection(key int64, kind, first, count int) {
	switch kind {
	case 0:
		c.Write("HSET", 1+2*count).Key(key)
		c.addFields(first, count)
	case 1:
		c.Write("ZADD", 1+2*count).Key(key)
		for i := range count {
			c.Number(int64(first + i)).Hex(elementBytes)
		}
	case 2:
		c.addElements("SADD", key, count)
	default:
		c.addElements("RPUSH", key, count)
	}
}

func (c *client) addElements(command string, key int64, count int) {
	c.Write(command, 1+count).Key(key)
	for range count {
		c.Hex(elementBytes)
	}
}

func (c *client) rebuild() {
	key := c.firstKey + c.Random.Int64N(rebuiltKeys/connections)
	c.Write("DEL", 1).Key(key)
	c.addCollection(key, int(key%collectionTypes), 0, rebuiltElements)
}

// queues returns the keys of the connection's list and sorted set.
func (c *client) queues() (waiting, delayed int64) {
	return c.firstKey, c.firstKey + connectionKeys - 1
}

func (c *client) addJob() {
	waiting, delayed := c.queues()
	job := c.newKey()
	c.Write("HSET", 3).Key(job).Text("data").Hex(jobBytes)
	c.Write("LPUSH", 2).Key(waiting).Key(job)
	c.Write("ZADD", 3).Key(delayed).Number(c.created).Key(job)
}

func (c *client) replaceJob() {
	c.addJob()
	waiting, delayed := c.queues()
	oldest := c.firstKey + c.created - backlogPerConnection
	c.Write("RPOP", 1).Key(waiting)
	c.Write("ZPOPMIN", 1).Key(delayed)
	c.Read("HGET", 2).Key(oldest).Text("data")
	c.Write("DEL", 1).Key(oldest)
}

// skewedKey approximates a Zipf distribution with exponent 1: the logarithm of the rank is uniform.
func (c *client) skewedKey() int64 { return int64(math.Pow(cachedKeys, c.Random.Float64())) }

func (c *client) useCache() {
	c.Read("GET", 1).Key(c.skewedKey())
	c.Write("SET", 2).Key(c.skewedKey()).Hex(stringBytes)
}

// ownStrings is the connection's share of the strings that exceed memory.
func (c *client) ownStrings() int64 {
	return dataPerMemory * c.memoryBytes / stringBytes / connections
}

func (c *client) addString() { c.Write("SET", 2).Key(c.newKey()).Hex(stringBytes) }

func (c *client) overwrite() {
	c.Write("SET", 2).Key(c.firstKey + 1 + c.Random.Int64N(c.created)).Hex(stringBytes)
}

func (c *client) limitMemory() {
	c.Read("CONFIG", 5).Text("SET").Text("maxmemory").Number(c.memoryBytes / 2)
	c.Text("maxmemory-policy").Text("allkeys-lru")
}
