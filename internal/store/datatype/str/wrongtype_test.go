package str_test

import (
	"testing"

	"github.com/katakv/katakv/internal/testbed/commandtest"
)

// What needs a string refuses a collection, as Redis does, and changes nothing. "t" is a string.
func TestStringCommandsOnCollections(t *testing.T) {
	var calls [][][]byte
	do := func(lines ...string) {
		for _, line := range lines {
			calls = append(calls, commandtest.Split(line))
		}
	}
	for _, make := range []string{"hset k f v", "rpush k e", "sadd k m", "zadd k 1 m"} {
		do("del k t d", make, "set t text")
		do("type k", "get k", "getset k v", "getdel k", "getex k", "getex k ex 10", "mget t k t", "set k v get", "set k v nx", "set k v nx get", "setnx k v",
			"msetnx t2 v k v", "append k v", "strlen k", "getrange k 0 1", "substr k 0 1", "setrange k 0 v", "setrange k 0 ''", "incr k", "decrby k 2",
			"incrbyfloat k 1", "incrbyfloat k x", "getbit k 1", "setbit k 1 1", "bitcount k", "bitcount k 0 1", "bitpos k 1", "bitfield k get u8 0",
			"bitfield_ro k get u8 0", "bitop and d t k", "bitop not d k", "pfadd k a", "pfcount k", "pfcount t k", "pfmerge d k", "pfmerge k d",
			"lcs k t", "lcs t k len", "exists k k", "touch k", "expire k 100", "persist k", "persist k", "object refcount k",
			"rename k r", "copy r k", "copy r t", "copy r t replace", "type t", "del r", "set t text", "exists d", "type k")
		do("bitop or k t t", "type k", make, "set k v xx", "type k", "del k", make, "unlink k", "type k", make, "mset k v", "get k", "del k", make, "rename t k", "get k")
	}
	commandtest.CompareWithRedis(t, calls)
}
