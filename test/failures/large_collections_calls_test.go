package failures_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/store/command"
)

// largeCall is a command on one of the keys hash, set, list, zset and stream. In its words, "40%" stands for that share
// of the key's elements, and "[40%" for the member with that rank.
type largeCall struct {
	key, words string
	// removes is the percentage of the elements that the call removes. Such a call must succeed.
	removes int
}

const wholeEarth = " 30000 km"

// largeCalls has the most expensive uses of each command. Half of the list is "odd", and a tenth is "tenth".
var largeCalls = []largeCall{
	{"hash", "hgetall hash", 0},
	{"hash", "hkeys hash", 0},
	{"hash", "hvals hash", 0},
	{"hash", "hrandfield hash 100% withvalues", 0},
	{"hash", "hrandfield hash -100%", 0},
	{"hash", "hscan hash 0 count 100%", 0},
	{"hash", "dump hash", 0},
	{"hash", "copy hash {hash}to replace", 0},
	{"hash", "del hash", 100},

	{"set", "smembers set", 0},
	{"set", "srandmember set 100%", 0},
	{"set", "sscan set 0 count 100%", 0},
	{"set", "sinter set set", 0},
	{"set", "sintercard 2 set set", 0},
	{"set", "sintercard 2 set set limit 100%", 0},
	{"set", "sunion set absent", 0},
	{"set", "sdiff set absent", 0},
	{"set", "sinterstore {set}to set set", 0},
	{"set", "sunionstore {set}to set set", 0},
	{"set", "sdiffstore to set absent", 0},
	{"set", "sort_ro set alpha", 0},
	{"set", "spop set 40%", 40},
	{"set", "spop set 60%", 60},

	{"list", "lrange list 0 -1", 0},
	{"list", "lpos list absent", 0},
	{"list", "linsert list before absent new", 0},
	{"list", "sort list alpha store {list}to", 0},
	{"list", "lrem list -100% tenth", 10},
	{"list", "lrem list 0 odd", 50},
	{"list", "ltrim list 50% -1", 50},
	{"list", "ltrim list -1% -1", 99},
	{"list", "lpop list 100%", 100},
	{"list", "rpop list 60%", 60},
	{"list", "lmpop 1 list left count 60%", 60},
	{"list", "blmpop 1 1 list right count 10%", 10},
	{"list", "rename list {list}to", 100},
	{"list", "renamenx list {list}to", 100},
	{"list", "unlink list", 100},

	{"zset", "zrange zset 0 -1 withscores", 0},
	{"zset", "zrevrange zset 0 -1", 0},
	{"zset", "zrangebyscore zset -inf +inf", 0},
	{"zset", "zrevrangebyscore zset +inf -inf", 0},
	{"zset", "zrangebylex zset - +", 0},
	{"zset", "zrevrangebylex zset + -", 0},
	{"zset", "zrangestore {zset}to zset -inf +inf byscore", 0},
	{"zset", "zrandmember zset 100%", 0},
	{"zset", "zscan zset 0 count 100%", 0},
	{"zset", "zunion 2 zset zset", 0},
	{"zset", "zinter 2 zset zset", 0},
	{"zset", "zintercard 2 zset zset", 0},
	{"zset", "zdiff 2 zset absent", 0},
	{"zset", "zunionstore {zset}to 2 zset zset", 0},
	{"zset", "zinterstore {zset}to 2 zset zset", 0},
	{"zset", "zdiffstore to 2 zset absent", 0},
	{"zset", "geosearch zset fromlonlat 0 0 byradius" + wholeEarth + " asc", 0},
	{"zset", "geosearchstore {zset}to zset fromlonlat 0 0 byradius" + wholeEarth, 0},
	{"zset", "georadius zset 0 0" + wholeEarth + " store {zset}to", 0},
	{"zset", "georadius_ro zset 0 0" + wholeEarth, 0},
	{"zset", "georadiusbymember zset " + largeMember(0) + wholeEarth + " desc", 0},
	{"zset", "georadiusbymember_ro zset " + largeMember(0) + wholeEarth, 0},
	{"zset", "zremrangebyscore zset -inf (70%", 70},
	{"zset", "zremrangebylex zset [50% +", 50},
	{"zset", "zpopmin zset 40%", 40},
	{"zset", "zpopmax zset 5%", 5},
	{"zset", "zmpop 1 zset max count 30%", 30},
	{"zset", "bzmpop 1 1 zset min count 10%", 10},
	{"zset", "zremrangebyrank zset 5% -1", 95},

	{"stream", "xrange stream - +", 0},
	{"stream", "xrevrange stream + -", 0},
	{"stream", "xread streams stream 0", 0},
	{"stream", "xreadgroup group group consumer streams stream 0", 0},
	{"stream", "xpending stream group - + 100%", 0},
	{"stream", "xautoclaim stream group consumer 0 0 count 100% justid", 0},
	{"stream", "xinfo stream stream full count 0", 0},
	{"stream", "xinfo groups stream", 0},
	{"stream", "xinfo consumers stream group", 0},
	{"stream", "xgroup delconsumer stream group consumer", 0},
	{"stream", "xtrim stream maxlen 30%", 70},
	{"stream", "xadd stream maxlen 1% * field value", 99},
}

// The work of these commands grows with their arguments, of which two million are refused, or with the number of keys.
// MOVE copies in pages, like a RENAME to another slot.
var notByCollectionSize = strings.Fields(`
	hdel hexpire hexpireat hexpiretime hgetdel hgetex hmget hmset hpersist hpexpire hpexpireat hpexpiretime hpttl hset
	hsetex httl sadd smismember srem blpop brpop lpush lpushx rpush rpushx bzpopmax bzpopmin zadd zmscore zrem geoadd
	geohash geopos exists touch restore keys scan move`)

func TestLargeCallsCoverTheCommandTable(t *testing.T) {
	groups := []command.Group{
		command.GroupHash, command.GroupSet, command.GroupList, command.GroupSortedSet, command.GroupGeo,
		command.GroupStream, command.GroupKeyspace,
	}
	var specs []*command.Spec
	for _, spec := range command.All() {
		specs = append(append(specs, spec), spec.Subcommands...)
	}
	for _, spec := range specs {
		growth := strings.NewReplacer("O(1)", "", "O(log(N))", "").Replace(spec.Complexity)
		name := strings.ReplaceAll(spec.FullName(), "|", " ")
		if !slices.Contains(groups, spec.Group) || !strings.Contains(growth, "O(") {
			continue
		}
		called := slices.ContainsFunc(largeCalls, func(c largeCall) bool { return strings.HasPrefix(c.words, name+" ") })
		if !called && !slices.Contains(notByCollectionSize, name) {
			t.Errorf("%s is %s: add it to largeCalls", name, spec.Complexity)
		}
	}
}
