package costs_test

// In these commands, # stands for the number of an element that exists, @ for a position in a collection, and ^ for an
// offset in the string "long".

// constant are the commands whose cost in Redis, with these arguments, is O(1) or O(log N).
var constant = []string{
	"append short x", "append long x", "append sparse x", "decr counter", "decrby counter 2", "delex long",
	"delifeq counter 1", "digest counter", "get counter", "getdel counter", "getex counter ex 10",
	"getrange long ^ ^", "substr long ^ ^", "getset counter 2", "incr counter", "incrby counter 2",
	"incrbyfloat counter 0.5", "increx counter", "lcs counter counter", "mget counter key:#", "mset long x short x",
	"msetex 1 long x ex 10", "msetnx long x", "psetex long 1000 x", "set long x", "set hash x", "setex short 10 x",
	"setnx long x", "setrange long ^ z", "setrange short @ z", "setrange new ^ z", "strlen long",

	"bitcount long ^ ^", "bitfield long set u8 ^ 1 get u8 @", "bitfield_ro long get u8 ^", "bitop not new counter",
	"bitpos long 1 ^", "getbit long ^", "getbit sparse ^", "setbit long ^ 1", "setbit sparse ^ 1", "setbit new ^ 1",

	"pfadd sketch new#", "pfcount sketch", "pfmerge new sketch",

	"copy counter new", "dbsize", "del hash", "del long", "del zset", "del stream", "del json", "dump counter",
	"exists hash", "expire session 10", "expire short 10", "expire long 10", "expire hash 10", "expire json 10",
	"expireat session 2000000000", "expiretime long", "flushdb", "memory usage hash", "memory usage long",
	"memory usage zset", "object encoding set", "object idletime hash", "object refcount hash",
	"persist session", "pexpire session 1000", "pexpireat session 2000000000000", "pexpiretime long", "pttl long",
	"randomkey", "rename hash {hash}new", "rename long {long}new", "renamenx zset {zset}new", "scan 0",
	"scan 0 match {tag}*", "touch hash", "ttl session", "type list", "unlink list", "unlink set",

	"hdel hash m#", "hdel fields m#", "hexists hash m#", "hexpire fields 10 fields 1 m#",
	"hexpireat hash 2000000000 fields 1 m#", "hexpiretime fields fields 1 m#", "hget hash m#",
	"hgetdel fields fields 1 m#", "hgetex fields ex 10 fields 1 m#", "hincrby hash m# 1", "hincrbyfloat hash m# 0.5",
	"hlen hash", "hlen fields", "hmget hash m# none", "hmset hash m# 2", "hpersist fields fields 1 m#",
	"hpexpire fields 1000 fields 1 m#", "hpexpireat fields 2000000000000 fields 1 m#",
	"hpexpiretime fields fields 1 m#", "hpttl fields fields 1 m#", "hrandfield hash", "hrandfield fields 3",
	"hscan hash 0", "hscan fields 0", "hset hash new 1", "hsetex fields ex 10 fields 1 new 1", "hsetnx hash new 1",
	"hstrlen hash m#", "httl fields fields 1 m#",

	"sadd set new", "scard set", "sdiff few set", "sdiffstore new few set", "sinter set few", "sintercard 2 set few",
	"sinterstore new set few", "sismember set m#", "smismember set m# none", "smove set few m#", "spop set",
	"spop set 3", "srandmember set", "srandmember set -3", "srem set m#", "sscan set 0",

	"blmove list new left right 1", "blmpop 1 1 list right", "blpop list 1", "brpop list 1", "brpoplpush list list 1",
	"lindex list 0", "lindex list -1", "llen list", "lmove list list left right", "lmpop 1 list left count 3",
	"lpop list", "lpush list new", "lpushx list new", "lrange list 0 9", "lrange list -10 -1", "lset list 0 new",
	"ltrim list 1 -1", "rpop list", "rpoplpush list new", "rpush list new", "rpushx list new",

	"bzmpop 1 1 zset min", "bzpopmax zset 1", "bzpopmin zset 1", "zadd zset # new", "zadd zset 1 m#", "zcard zset",
	"zdiff 2 zfew zset", "zdiffstore new 2 zfew zset", "zincrby zset 0.5 m#",
	"zinter 2 zset zfew", "zintercard 2 zset zfew", "zinterstore new 2 zset zfew",
	"zmpop 1 zset max count 3", "zmscore zset m# none", "zpopmax zset", "zpopmin zset",
	"zrandmember zset 3", "zrangebylex names [m# + limit 0 10",
	"zrangebyscore zset # +inf limit 0 10", "zrangestore new zset 0 9", "zrank zset m#", "zrem zset m#",
	"zremrangebylex names [m# [m#", "zremrangebyscore zset # #", "zrevrange zset 0 9",
	"zrevrangebylex names [m# - limit 0 10", "zrevrangebyscore zset # -inf limit 0 10", "zrevrank zset m#",
	"zscan zset 0", "zscore zset m#",

	"geoadd geo 1 1 new", "geodist geo m# m1000000", "geohash geo m#", "geopos geo m#", "georadius geo 50 50 1 km",
	"georadius_ro geo 50 50 1 km", "georadiusbymember geo m# 0.1 m", "georadiusbymember_ro geo m# 0.1 m",
	"geosearch geo frommember m# byradius 0.1 m", "geosearchstore new geo frommember m# bybox 0.1 0.1 m",

	"xack stream group #-1", "xackdel stream group ids 1 #-1", "xadd stream * field value",
	"xautoclaim stream group idle 0 #-0 count 3", "xcfgset stream idmp-duration 10", "xclaim stream group idle 0 #-1",
	"xdel stream #-1", "xdelex stream ids 1 #-1", "xgroup create stream new $", "xgroup createconsumer stream group new",
	"xgroup delconsumer stream group idle", "xgroup destroy stream empty", "xgroup setid stream group #-1",
	"xidmprecord stream producer id #-1", "xinfo consumers stream group", "xinfo groups stream", "xinfo stream stream",
	"xlen stream", "xnack stream claiming fail ids 1 #-1", "xpending stream group", "xpending stream group #-0 + 3",
	"xrange stream #-0 + count 3", "xread count 3 streams stream #-0",
	"xreadgroup group group reader count 3 streams stream >", "xreadgroup group group reader count 3 streams stream #-0",
	"xrevrange stream + - count 3", "xsetid stream 2000000-0", "xtrim stream minid 1000001",

	"json.arrappend json $.array 1", "json.arrindex json $.few 2", "json.arrinsert json $.few 0 1",
	"json.arrlen json $.array", "json.arrpop json $.array", "json.arrtrim json $.few 0 0", "json.clear json $.number",
	"json.del json $.object.m#", "json.forget json $.flag", "json.get json $.object.m#", "json.get json $.array[@]",
	"json.merge json $.number 2", "json.mget json $.number", "json.mset json $.number 2", "json.numincrby json $.number 1",
	"json.nummultby json $.number 2", "json.numpowby json $.number 2", "json.objlen json $.object",
	"json.set json $.object.new 1", `json.strappend json $.text "b"`, "json.strlen json $.text",
	"json.toggle json $.flag", "json.type json $.array",
	"bf.add filter new", "bf.card filter", "bf.exists filter m#", "bf.info filter", "bf.insert filter items a b",
	"bf.loadchunk filter 9 12345678", "bf.madd filter a b", "bf.mexists filter m# a", "bf.reserve new 0.01 1000",
	"bf.scandump filter 0",
}

// linear are the commands whose cost in Redis grows with the elements that exist.
var linear = []string{
	"get long", "bitcount sparse", "copy hash new", "dump hash", "keys key:*", "sort set alpha", "sort_ro list alpha",
	"hgetall fields", "hkeys hash", "hvals hash", "smembers set", "sunion set few", "sunionstore new set few",
	"linsert list before none new", "lpos list none", "lrem list 0 none", "lrange list 0 -1", "zunion 2 zset zfew",
	"zunionstore new 2 zset zfew", "zrange zset 0 -1", "xrange stream - +", "json.objkeys json $.object",
	"json.resp json", "json.debug memory json",
}

// exception is a command that is O(1) or O(log N) in Redis, but may cost more than twice as much with ten times the data.
type exception struct {
	row     string // how its row in the manual begins
	records int64  // the limit of one call; zero if there is none
}

// ranked is the exception for positions in a tree of two levels and leaves, with up to 256 children in each node.
var ranked = exception{"Positions in a sorted set", 2 * 3 * 256}

var exceptions = map[string]exception{
	"zcount zset # +inf":       ranked,
	"zlexcount names [m# +":    ranked,
	"zrandmember zset":         ranked,
	"zrange zset @ @":          ranked,
	"zremrangebyrank zset @ @": ranked,

	"memory usage stream":               {"`MEMORY USAGE`", 10_200},
	"cluster countkeysinslot 8338":      {row: "`CLUSTER COUNTKEYSINSLOT`"},
	"rename hash new":                   {row: "`RENAME`"},
	"xnack stream group fail ids 1 #-1": {row: "The first `XNACK`"},

	"eval return(redis.call('scan',0,'match','{tag}*')) 1 {tag}": {row: "`SCAN`, `RANDOMKEY` in scripts"},
}

// untested are the data commands without a row, and why.
var untested = map[string]string{
	"restore":        "its cost is that of its payload, and of DEL",
	"restore-asking": "it is RESTORE",
	"object|freq":    "it needs an LFU policy, and reads what OBJECT IDLETIME does",
}
