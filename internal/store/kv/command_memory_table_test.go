package kv_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
)

// withoutMemoryLine are the commands that use no value, and those that differ from EVAL only in how they find a script.
var withoutMemoryLine = strings.Fields(`cluster|countkeysinslot dbsize function|delete function|dump function|flush
	function|list function|load function|restore function|stats evalsha evalsha_ro fcall fcall_ro object|freq`)

// largeElements is enough for a collection to be deleted as a range.
const largeElements = 128

// elementsOf repeats a format for largeElements, with the number of each and a text that does not compress. The texts
// take largeBytes together.
func elementsOf(format string) string {
	rng := rand.New(rand.NewPCG(1, 2))
	var all strings.Builder
	for i := range largeElements {
		text := make([]byte, largeBytes/largeElements)
		for j := range text {
			text[j] = byte('a' + rng.IntN(26))
		}
		fmt.Fprintf(&all, format, i+10, text)
	}
	return all.String()
}

// lua returns the line of a script without arguments.
func lua(script string) string { return "eval " + strings.Join(strings.Fields(script), "~") + " 0\n" }

const linesForAllTypes = `
	copy k# out#; copy k# out replace; rename k# out#; renamenx k# out#; del k#; unlink k#; kata del k#; kata delrange k#
	dump k#; restore out# 0 DUMP; restore out 0 DUMP replace; restore-asking out# 0 DUMP; memory usage k# samples 0
	exists k#; touch k#; type k#; kata type k#; object encoding k#; object idletime k#; object refcount k#
	expire k# 9; pexpire k# 9; expireat k# 9999999999; pexpireat k# 9999999999999; persist k#
	ttl k#; pttl k#; expiretime k#; pexpiretime k#; keys *; scan 0; randomkey; flushdb`

// memoryTable has the commands for each type. A large value has many elements. A sparse string is mostly zeros, and a
// sparse collection has tiny elements next to a large one, which a command may read without returning it.
var memoryTable = []struct {
	name string
	// large or sparse, and then both, create the values.
	large, sparse, both []string
	lines               string
}{
	{
		name:  "string",
		large: []string{"set k# " + elementsOf("%[2]s")}, sparse: []string{"setbit k# 4000000 1"},
		both: []string{"set short# " + strings.Repeat("1", 32<<10), "set n# 1"},
		lines: `
			get k#; mget k# k0; getex k# ex 9; getdel k#; getset k# v; set k# v get; set k# v ifeq v; kata get k#; strlen k#
			getrange k# 9 9; substr k# 9 9; getrange k# 0 -1; digest k#; delex k# ifeq v; delifeq k# v; lcs k# n# len
			set out# LARGE; set out LARGE; setnx out# LARGE; setex out# 9 LARGE; psetex out# 9 LARGE; kata set out# LARGE
			mset out# LARGE; msetnx out# LARGE; msetex 1 out# LARGE; append k# v; append k0 LARGE
			setrange k# 9 v; setrange k0 # LARGE; setrange out# 9000000 v; setrange out# 500000 LARGE
			incr n#; decr n#; incrby n# 2; decrby n# 2; incrbyfloat n# 0.5; increx n#
			getbit k# 9; setbit k# 9 1; setbit out# 90000000 1; bitcount k#; bitpos k# 1
			bitfield k# incrby u8 9 1; bitfield out# set u8 90000000 1; bitfield_ro k# get u8 9
			bitop or out# k#; bitop and out# k# n#; bitop xor out# k# k0; bitop not out k#; bitop one out# k# k0
			eval_ro return~redis.call('get','k#'):sub(1,9) 0
			` +
			lua(`redis.call('set', 'out#', redis.call('get', 'k#'):sub(1, 9))`) +
			lua(`for i = 1, 10 do redis.call('setrange', 'short#', 0, string.rep(i % 10, 32000)) end`) +
			lua(`for i = 1, 10 do redis.call('set', 'out' .. i, redis.call('get', 'short#')) end error('stop')`) +
			lua(`for i = 1, 10 do redis.call('set', 'out', redis.call('get', 'short#')) end`) +
			lua(`for i = 1, 10 do redis.call('set', 'out' .. i, redis.call('get', 'short#')) end`) +
			lua(`for i = 1, 10 do redis.call('set', 'out' .. i, redis.call('get', 'short#')) end redis.call('flushdb')
				redis.call('set', 'short' .. # + 1, string.rep('x', 32000))`) +
			lua(`local s = string.rep('x', 250000) if # == 0 then redis.call('set', 'out', string.rep(s, 6)) end
				redis.call('setrange', 'out', # * 32768, s)`),
	},
	{
		name:  "hyperloglog",
		large: []string{"pfadd k#" + strings.Repeat(elementsOf(" %[1]d %.3[2]s %.4[2]s %.5[2]s"), 2)}, sparse: []string{"pfadd k# a"},
		lines: "pfadd k# b; pfcount k#; pfcount k# k0; pfmerge out# k# k0",
	},
	{
		name:  "hash",
		large: []string{"hset k#" + elementsOf(" %d %s")}, sparse: []string{"hset k# b LARGE"},
		both: []string{"hset k# a 1 c 1", "hset one# b LARGE"},
		lines: `
			hget k# a; hget k# b; hmget k# a c; hgetall k#; hkeys k#; hvals k#; hlen k#; hexists k# b; hstrlen k# b; hrandfield k#
			hrandfield one# 1 withvalues; hrandfield k# 2; hrandfield k# -2 withvalues; hscan k# 0 match a count 999; hscan k# 0 novalues
			hset k# a LARGE; hset k0 a LARGE; hmset k# d 1; hsetnx k# b 1; hsetex k# ex 9 fields 1 b 1; hdel k# b
			hincrby k# a 1; hincrbyfloat k# a 0.5; hgetdel k# fields 1 b; hgetex k# ex 9 fields 1 a; hpersist k# fields 1 b
			hexpire k# 9 fields 1 b; hpexpire k0 9# fields 1 b; hexpireat k# 9999999999 fields 1 b
			hpexpireat k# 9999999999999 fields 1 b; httl k# fields 1 b; hpttl k# fields 1 b; hexpiretime k# fields 1 b
			hpexpiretime k# fields 1 b
			` + lua(`redis.call('hset', 'k0', 'b', string.rep('x', 250000 + #))`) +
			lua(`local s = string.rep('x', 250000)
				for i = 1, # == 1 and 40 or 1 do redis.call('hset', 'k0', 'b', i % 2 == 0 and s or 'x') redis.call('hset', 'k0', 'b', s)
				redis.call('exists', 'probe') end`),
	},
	{
		name:  "list",
		large: []string{"rpush k#" + elementsOf(" %[2]s")}, sparse: []string{"rpush k# LARGE"},
		both: []string{"lpush k# a", "rpush k# c", "rpush one# LARGE"},
		lines: `
			lindex k# 0; lindex k# 1; lrange k# 0 0; lrange k# 0 -1; llen k#; lpos k# c; lpush k# v; rpush k0 LARGE; lpushx k# v; rpushx k# v
			lpop one#; lmove one# out# left left
			lpop k#; rpop k# 1; blpop k# 0; brpop k# 0; lmpop 1 k# left; blmpop 0 1 k# right count 999
			lmove k# out# left left; blmove k# out right left 0; rpoplpush k# out#; brpoplpush k# k# 0
			linsert k# before c v; lset k# 0 v; lset k0 1 LARGE; lrem k# 0 c; ltrim k# 0 0; ltrim k# 1 -2
			sort k# alpha limit 0 1; sort_ro k# alpha; sort k# alpha limit 0 1 store out#; sort k# by nosort get absent*`,
	},
	{
		name:  "set",
		large: []string{"sadd k#" + elementsOf(" %[2]s")}, sparse: []string{"sadd k# LARGE"},
		both: []string{"sadd k# a c", "sadd few a c", "sadd one# LARGE"},
		lines: `
			sadd k# v; sadd k0 #LARGE; srem k# a; scard k#; sismember k# a; smismember k# a b; smembers k#; smove k# out# a
			spop k#; spop one#; spop k# 2; srandmember k#; srandmember one#; srandmember k# 2; srandmember k# -2
			sscan k# 0 match a count 999
			sinter k# few; sintercard 2 k# k0; sinterstore out# k# few; sunion k# few; sunionstore out# k# few
			sunionstore out k#; sdiff k# k0; sdiffstore out# k# k0; sort k# alpha limit 0 1 store out#`,
	},
	{
		name:  "sorted set",
		large: []string{"zadd k#" + elementsOf(" %d %s")}, sparse: []string{"zadd k# 5 LARGE"},
		both: []string{"zadd k# 1 a 999 c", "zadd few 1 a 2 c", "zadd one# 1 LARGE"},
		lines: `
			zadd k# 6 v; zadd k0 # LARGE; zincrby k# 1 a; zrem k# a; zcard k#; zcount k# 2 99; zlexcount k# - +; zscore k# a
			zmscore k# a c; zrank k# c withscore; zrevrank k# a; zrandmember k#; zrandmember k# 2; zscan k# 0 match a count 999
			zrange k# 0 0; zrange k# 0 -1; zrevrange k# 0 0; zrangebyscore k# 0 inf limit 2 1; zrevrangebyscore k# inf 0 limit 0 1
			zrangebylex k# - + limit 0 1; zrevrangebylex k# + - limit 0 1; zrangestore out# k# 0 0; zrangestore out k# 0 -1
			zrandmember one#; zpopmin one#; zpopmin k#; zpopmax k# 1; bzpopmin k# 0; bzpopmax k# 0; zmpop 1 k# min; bzmpop 0 1 k# max count 999
			zremrangebyrank k# 1 -2; zremrangebyscore k# 2 998; zremrangebylex k# - +
			zinter 2 k# few; zintercard 2 k# k0; zinterstore out# 2 k# few; zunion 2 k# few; zunionstore out# 2 k# few
			zdiff 2 k# k0; zdiffstore out# 2 k# k0
			geoadd k# 0 0 v; geodist k# a c; geohash k# a; geopos k# a; georadius k# 0 0 99999 km count 1
			georadius_ro k# 0 0 99999 km; georadiusbymember k# a 9 km count 1 store out#; georadiusbymember_ro k# a 9 km count 1
			geosearch k# frommember a byradius 9 km count 1; geosearchstore out# k# frommember a byradius 9 km count 1`,
	},
	{
		name:   "stream",
		large:  linesOf("xadd k# 1-1 f v;" + elementsOf("xadd k# %d-1 f %s;")),
		sparse: []string{"xadd k# 1-1 f v", "xadd k# 10-1 f LARGE"},
		both: []string{
			"xadd k# 999-1 f v", "xgroup create k# g 0", "xgroup create k# new 0", "xreadgroup group g c streams k# >",
		},
		lines: `
			xadd k# * f v; xadd k0 * f LARGE; xadd k# maxlen 1 * f v; xlen k#; xrange k# - + count 1; xrange k# - +
			xrevrange k# + - count 1; xread count 1 streams k# 0; xreadgroup group new c count 1 streams k# >
			xreadgroup group g c count 1 streams k# 0; xack k# g 10-1; xackdel k# g ids 1 10-1; xnack k# g fail ids 1 10-1
			xdel k# 10-1; xdel k# 1-1; xdelex k# ids 1 10-1; xtrim k# maxlen 1; xpending k# g; xpending k# g - + 999
			xclaim k# g d 0 1-1; xclaim k# g d 0 10-1 justid; xautoclaim k# g d 0 0 count 1; xautoclaim k# g d 0 0 justid
			xsetid k# 1000-1; xcfgset k# idmp-maxsize 9; xidmprecord k# p i 10-1; xinfo stream k#; xinfo stream k# full count 1
			xinfo groups k#; xinfo consumers k# g; xgroup create k# h 0; xgroup setid k# g 0; xgroup destroy k# g
			xgroup createconsumer k# g d; xgroup delconsumer k# g c`,
	},
	{
		name:   "json",
		large:  []string{`json.set k# $ {"a":[1` + elementsOf(`,"%[2]s"`) + `,2],"n":2,"t":true,"s":"x","o":{"k":1}}`},
		sparse: []string{`json.set k# $ {"a":[1,"LARGE",2],"n":2,"t":true,"s":"x","o":{"k":1}}`},
		lines: `
			json.get k#; json.get k# $.s; json.get k# $..k; json.get k# $.a[0]; json.mget k# k0 $.s; kata json.get k# $.s
			json.resp k# $.s; json.resp k#; json.type k# $..*; json.debug memory k#; json.objkeys k#; json.objlen k#
			json.set k# $.n 1; json.set out# $ "LARGE"; json.set k0 $.s "LARGE"; json.mset k# $.n 1; json.merge k# $ {"a":null}
			kata json.set k# $.n 1; kata json.merge k# $ {"n":1}; kata json.del k# $.a; json.del k# $.a[1]; json.forget k# $.a
			json.clear k# $.a; json.toggle k# $.t; json.numincrby k# $.n 1; json.nummultby k# $.n 2; json.numpowby k# $.n 2
			json.strlen k# $.a[1]; json.strappend k# $.s "x"; json.strappend k0 $.a[1] "x"; json.arrlen k# $.a
			json.arrappend k# $.a 1; json.arrinsert k# $.a 1 1; json.arrindex k# $.a 2; json.arrpop k# $.a; json.arrtrim k# $.a 0 0`,
	},
	{
		name:   "bloom",
		large:  []string{"bf.reserve k# 0.00001 83000", "bf.madd k#" + elementsOf(" %[1]d %.9[2]s %.8[2]s %.7[2]s %.6[2]s %[2]s")},
		sparse: []string{"bf.reserve k# 0.01 200000", "bf.add k# LARGE"},
		lines: `
			bf.reserve out# 0.01 1000000000; bf.add k# a; bf.add out# LARGE; bf.madd k# a b c; bf.insert k# items a b
			bf.exists k# a; bf.mexists k# a LARGE; bf.card k#; bf.info k#; bf.scandump k# 1; bf.loadchunk k# 9 12345678`,
	},
}
