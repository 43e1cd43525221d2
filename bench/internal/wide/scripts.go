package wide

import "github.com/katakv/katakv/internal/store/command"

// The fixtures write all elements of $a. If a script uses $b, that gets as many, of which half are the same.
const (
	oneString = "SET $a $s"
	manyKeys  = "MSET <$p$m $v>"
	hashes    = "HSET $a <$m $i>"
	lists     = "RPUSH $a <$m>"
	sets      = "SADD $a <$m>"
	rankings  = "ZADD $a <$i $m>"
)

// fixtures has the data on which the commands of each group work.
var fixtures = map[command.Group]string{
	command.GroupString: oneString, command.GroupBitmap: oneString,
	command.GroupHash: hashes, command.GroupList: lists, command.GroupSet: sets, command.GroupSortedSet: rankings,
	command.GroupKeyspace: hashes, command.GroupServer: hashes, command.GroupCluster: manyKeys, command.GroupKata: oneString,
	command.GroupScripting:   oneString + "; SCRIPT LOAD $lua; FUNCTION LOAD REPLACE $library",
	command.GroupHyperLogLog: "PFADD $a <$m>",
	command.GroupGeo:         "GEOADD $a <$x 38 $m>",
	command.GroupStream:      "<XADD $a $i-1 field $v>; XGROUP CREATE $a group 0; XREADGROUP GROUP group reader STREAMS $a >",
	command.GroupBloom:       "BF.RESERVE $a 0.01 100000; BF.MADD $a <$m>",
	command.GroupJSON: `JSON.SET $a $$ {"count":1,"flag":true,"text":"text","object":{"a":1},"list":[0]}; ` +
		"JSON.ARRAPPEND $a $$.list <$i>",
	command.GroupSearch: "FT.CREATE index PREFIX 1 ${p}doc: SCHEMA text TEXT number NUMERIC SORTABLE tag TAG " +
		"vector VECTOR FLAT 6 TYPE FLOAT32 DIM 2 DISTANCE_METRIC L2; " +
		"<HSET ${p}doc:$i text $v number $i tag tag$i vector 12345678>",
}

// arguments has what stands for the names in syntax texts.
var arguments = map[string]string{
	"key": "$a", "source": "$a", "destination": "$c", "destkey": "$c", "sourcekey": "$a", "numkeys": "2",
	"field": "$m", "member": "$m", "member1": "$m", "member2": "$l", "element": "$m", "item": "$m", "value": "$v",
	"score": "$i", "count": "$n", "numfields": "$n", "increment": "1", "offset": "$i", "bit": "1", "cursor": "0",
	"start": "$i", "stop": "$j", "end": "$j", "min": "$i", "max": "$j", "index": "-$i", "slot": "1",
	"seconds": "86400", "milliseconds": "86400000", "unix-time-seconds": "$never", "unix-time-milliseconds": "${never}000",
	"longitude": "$x", "latitude": "38", "radius": "$radius", "group": "group", "consumer": "reader", "path": "$$",
}

// use is a script with its own fixture.
type use struct{ fixture, script string }

// scripts replaces the generated script of a command. Without a fixture it has that of its group.
var scripts = map[string]use{
	"append":   {"", "SET $c $s; APPEND $c $v"},
	"decr":     {"", "DECR $c"},
	"decrby":   {"", "DECRBY $c 3"},
	"incr":     {"", "INCR $c"},
	"incrby":   {"", "INCRBY $c 3"},
	"increx":   {"", "INCREX $c EX 86400"},
	"delex":    {"", "SET $c $s; DELEX $c IFEQ $s"},
	"delifeq":  {"", "SET $c $s; DELIFEQ $c $s"},
	"getdel":   {"", "SET $c $s; GETDEL $c"},
	"getex":    {"", "GETEX $a EX 86400"},
	"getset":   {"", "GETSET $a $s"},
	"lcs":      {"", "MSET $c $w $d $v; LCS $c $d"},
	"mget":     {manyKeys, "MGET $p$l <$p$m>"},
	"mset":     {"", "MSET $c $v <$d$m $v>"},
	"msetex":   {"", "MSETEX $n <$c$m $v> EX 86400"},
	"msetnx":   {"", "MSETNX <$c$m $v>; DEL <$c$m>"},
	"psetex":   {"", "PSETEX $a 86400000 $s"},
	"set":      {"", "SET $a $s"},
	"setex":    {"", "SETEX $a 86400 $s"},
	"setnx":    {"", "SETNX $c $s; DEL $c"},
	"bitfield": {"", "BITFIELD $a <INCRBY u8 #$i 1>"},
	"bitop":    {"", "BITOP XOR $c $a $b"},
	"setbit":   {"", "SETBIT $a $i 1; SETBIT $a $i 0"},
	"pfadd":    {"", "PFADD $a <$c$m>"},
	"pfmerge":  {"", "PFMERGE $c $a $b"},

	"incrbyfloat": {"", "INCRBYFLOAT $c 1.5"},
	"bitfield_ro": {"", "BITFIELD_RO $a <GET u8 #$i>"},

	"copy":      {"", "COPY $a $c REPLACE"},
	"del":       {"", "HSET $c <$m $v>; DEL $c"},
	"unlink":    {"", "HSET $c <$m $v>; UNLINK $c"},
	"move":      {"", "HSET $c <$m $v>; MOVE $c 1; SELECT 1; DEL $c; SELECT 0"},
	"persist":   {"", "EXPIRE $a 86400; PERSIST $a"},
	"rename":    {"", "HSET $c <$m $v>; RENAME $c $d"},
	"renamenx":  {"", "HSET $c <$m $v>; RENAMENX $c $d; DEL $d"},
	"restore":   {"", "RESTORE $c 0 $dump REPLACE"},
	"sort":      {lists, "SORT $a ALPHA DESC STORE $c"},
	"sort_ro":   {lists, "SORT_RO $a ALPHA LIMIT 0 $n"},
	"keys":      {manyKeys, "KEYS *$m"},
	"scan":      {manyKeys, "SCAN 0 COUNT $n"},
	"randomkey": {manyKeys, "RANDOMKEY"},
	"dbsize":    {manyKeys, "DBSIZE"},
	"flushall":  {"", "HSET $c <$m $v>; FLUSHALL"},
	"flushdb":   {"", "HSET $c <$m $v>; FLUSHDB"},
	"swapdb":    {"", "SWAPDB 1 2"},

	"hdel":       {"", "HDEL $a <$m>; HSET $a <$m $i>"},
	"hgetdel":    {"", "HGETDEL $a FIELDS $n <$m>; HSET $a <$m $i>"},
	"hgetex":     {"", "HGETEX $a EX 86400 FIELDS $n <$m>"},
	"hpersist":   {"", "HEXPIRE $a 86400 FIELDS $n <$m>; HPERSIST $a FIELDS $n <$m>"},
	"hrandfield": {"", "HRANDFIELD $a $n"},
	"hscan":      {"", "HSCAN $a 0 COUNT $n"},
	"hsetex":     {"", "HSETEX $a EX 86400 FIELDS $n <$m $v>"},
	"hsetnx":     {"", "HSETNX $a new$m $v; HDEL $a new$m"},

	"blmove":     {"", "BLMOVE $a $b LEFT RIGHT 1; BLMOVE $b $a LEFT RIGHT 1"},
	"blmpop":     {"", "RPUSH $a <$m>; BLMPOP 1 1 $a LEFT COUNT $n"},
	"blpop":      {"", "RPUSH $a $m; BLPOP $a 1"},
	"brpop":      {"", "LPUSH $a $m; BRPOP $a 1"},
	"brpoplpush": {"", "BRPOPLPUSH $a $b 1; BRPOPLPUSH $b $a 1"},
	"linsert":    {"", "LINSERT $a AFTER $m new; LREM $a 1 new"},
	"lmove":      {"", "LMOVE $a $b LEFT RIGHT; LMOVE $b $a LEFT RIGHT"},
	"lmpop":      {"", "RPUSH $a <$m>; LMPOP 1 $a LEFT COUNT $n"},
	"lpop":       {"", "RPUSH $a <$m>; LPOP $a $n"},
	"lpush":      {"", "LPUSH $a <$m>; LTRIM $a 0 $size"},
	"lpushx":     {"", "LPUSHX $a <$m>; LTRIM $a 0 $size"},
	"lrem":       {"", "RPUSH $a <new>; LREM $a -$n new"},
	"ltrim":      {"", "RPUSH $a <$m>; LTRIM $a $n -1"},
	"rpop":       {"", "LPUSH $a <$m>; RPOP $a $n"},
	"rpoplpush":  {"", "RPOPLPUSH $a $b; RPOPLPUSH $b $a"},
	"rpush":      {"", "RPUSH $a <$m>; LTRIM $a -$size -1"},
	"rpushx":     {"", "RPUSHX $a <$m>; LTRIM $a -$size -1"},

	"sadd":        {"", "SADD $a <new$m>; SREM $a <new$m>"},
	"smove":       {"", "SMOVE $a $b $m; SMOVE $b $a $m"},
	"spop":        {"", "SADD $c <$m>; SPOP $c $n"},
	"srandmember": {"", "SRANDMEMBER $a $n"},
	"srem":        {"", "SREM $a <$m>; SADD $a <$m>"},
	"sscan":       {"", "SSCAN $a 0 COUNT $n"},

	"bzmpop":           {"", "ZADD $a <-$i $c$m>; BZMPOP 1 1 $a MIN COUNT $n"},
	"bzpopmax":         {"", "ZADD $a $never $c$m; BZPOPMAX $a 1"},
	"bzpopmin":         {"", "ZADD $a -$i $c$m; BZPOPMIN $a 1"},
	"zadd":             {"", "ZADD $a <$j $m>; ZADD $a <$i $m>"},
	"zlexcount":        {"", "ZLEXCOUNT $a [$m [$l"},
	"zmpop":            {"", "ZADD $a <-$i $c$m>; ZMPOP 1 $a MIN COUNT $n"},
	"zpopmax":          {"", "ZADD $a <$never $c$m>; ZPOPMAX $a $n"},
	"zpopmin":          {"", "ZADD $a <-$i $c$m>; ZPOPMIN $a $n"},
	"zrandmember":      {"", "ZRANDMEMBER $a $n"},
	"zrangebylex":      {"", "ZRANGEBYLEX $a [$m [$l"},
	"zrem":             {"", "ZREM $a <$m>; ZADD $a <$i $m>"},
	"zremrangebylex":   {"", "ZADD $c <0 $m>; ZREMRANGEBYLEX $c [$m [$l"},
	"zremrangebyrank":  {"", "ZADD $a <-$i $c$m>; ZREMRANGEBYRANK $a 0 -$size"},
	"zremrangebyscore": {"", "ZREMRANGEBYSCORE $a $i $j; ZADD $a <$i $m>"},
	"zrevrangebylex":   {"", "ZREVRANGEBYLEX $a [$l [$m"},
	"zrevrangebyscore": {"", "ZREVRANGEBYSCORE $a $j $i"},
	"zscan":            {"", "ZSCAN $a 0 COUNT $n"},

	"geoadd":         {"", "GEOADD $a <$x 39 $m>; GEOADD $a <$x 38 $m>"},
	"geohash":        {"", "GEOHASH $a <$m>"},
	"geopos":         {"", "GEOPOS $a <$m>"},
	"geosearch":      {"", "GEOSEARCH $a FROMMEMBER $m BYRADIUS $radius M"},
	"geosearchstore": {"", "GEOSEARCHSTORE $c $a FROMMEMBER $m BYRADIUS $radius M"},

	"xack":                  {"", "XCLAIM $a group reader 0 <$i-1> FORCE JUSTID; XACK $a group <$i-1>"},
	"xackdel":               {"", "XGROUP CREATE $c g 0 MKSTREAM; <XADD $c $i-1 f $v>; XACKDEL $c g IDS $n <$i-1>; DEL $c"},
	"xadd":                  {"", "XADD $a MAXLEN $size * <$m $v>"},
	"xautoclaim":            {"", "XAUTOCLAIM $a group $c 0 $i-1 COUNT $n"},
	"xcfgset":               {"", "XCFGSET $a IDMP-MAXSIZE 50"},
	"xclaim":                {"", "XCLAIM $a group $c 0 <$i-1>"},
	"xdel":                  {"", "<XADD $c $i-1 f $v>; XDEL $c <$i-1>; DEL $c"},
	"xdelex":                {"", "<XADD $c $i-1 f $v>; XDELEX $c IDS $n <$i-1>; DEL $c"},
	"xgroup|create":         {"", "XGROUP CREATE $a $c 0; XGROUP DESTROY $a $c"},
	"xgroup|createconsumer": {"", "XGROUP CREATECONSUMER $a group $c; XGROUP DELCONSUMER $a group $c"},
	"xgroup|delconsumer":    {"", "XCLAIM $a group $c 0 <$i-1> FORCE JUSTID; XGROUP DELCONSUMER $a group $c"},
	"xgroup|destroy":        {"", "XGROUP CREATE $a $c 0; XREADGROUP GROUP $c r COUNT $n STREAMS $a >; XGROUP DESTROY $a $c"},
	"xgroup|setid":          {"", "XGROUP SETID $a group $i-1"},
	"xidmprecord":           {"", "XIDMPRECORD $a producer $m $i-1"},
	"xnack":                 {"", "XNACK $a group FAIL IDS $n <$i-1>"},
	"xpending":              {"", "XPENDING $a group $i + $n"},
	"xread":                 {"", "XREAD COUNT $n STREAMS $a $i"},
	"xreadgroup":            {"", "XGROUP SETID $a group $i; XREADGROUP GROUP group reader COUNT $n STREAMS $a >"},
	"xrevrange":             {"", "XREVRANGE $a $j $i"},
	"xsetid":                {"", "XSETID $a $never"},
	"xtrim":                 {"", "<XADD $a * field $v>; XTRIM $a MAXLEN $size"},

	"bf.add":       {"", "BF.ADD $a $c$m"},
	"bf.insert":    {"", "BF.INSERT $a ITEMS <$c$m>"},
	"bf.madd":      {"", "BF.MADD $a <$c$m>"},
	"bf.reserve":   {"", "BF.RESERVE $c 0.01 $size; DEL $c"},
	"bf.scandump":  {"", "BF.SCANDUMP $a 1"},
	"bf.loadchunk": {"", "BF.RESERVE $c 0.01 1000000; BF.LOADCHUNK $c 101 $w; DEL $c"},

	"json.arrappend": {"", "JSON.ARRAPPEND $a $$.list <$i>; JSON.ARRTRIM $a $$.list 0 $size"},
	"json.arrindex":  {"", "JSON.ARRINDEX $a $$.list $i"},
	"json.arrinsert": {"", "JSON.ARRINSERT $a $$.list 0 <$i>; JSON.ARRTRIM $a $$.list 0 $size"},
	"json.arrlen":    {"", "JSON.ARRLEN $a $$.list"},
	"json.arrpop":    {"", "JSON.ARRAPPEND $a $$.list $i; JSON.ARRPOP $a $$.list"},
	"json.arrtrim":   {"", "JSON.ARRAPPEND $a $$.list <$i>; JSON.ARRTRIM $a $$.list $n -1"},
	"json.clear":     {"", `JSON.SET $a $$.object {"a":1}; JSON.CLEAR $a $$.object`},
	"json.del":       {"", "JSON.SET $a $$.new 1; JSON.DEL $a $$.new"},
	"json.forget":    {"", "JSON.SET $a $$.new 1; JSON.FORGET $a $$.new"},
	"json.merge":     {"", `JSON.MERGE $a $$ {"count":$i}`},
	"json.mget":      {"", "JSON.MGET $a $b $$.count"},
	"json.mset":      {"", "JSON.MSET $a $$.count $i $b $$.count $i"},
	"json.numincrby": {"", "JSON.NUMINCRBY $a $$.count 1"},
	"json.nummultby": {"", "JSON.NUMMULTBY $a $$.count -1"},
	"json.numpowby":  {"", "JSON.NUMPOWBY $a $$.count 1"},
	"json.set":       {"", "JSON.SET $a $$.count $i"},
	"json.strappend": {"", `JSON.SET $a $$.text "a"; JSON.STRAPPEND $a $$.text "b"`},
	"json.strlen":    {"", "JSON.STRLEN $a $$.text"},
	"json.toggle":    {"", "JSON.TOGGLE $a $$.flag"},

	"ft.create":    {"", "FT.CREATE $c PREFIX 1 $c SCHEMA text TEXT; FT.DROPINDEX $c"},
	"ft.dropindex": {"", "FT.CREATE $c PREFIX 1 $c SCHEMA text TEXT; <HSET $c$m text $v>; FT.DROPINDEX $c DD"},
	"ft.aggregate": {"", "FT.AGGREGATE index * GROUPBY 0 REDUCE SUM 1 @number"},
	"ft.hybrid":    {"", "FT.HYBRID index SEARCH value VSIM @vector $$v PARAMS 2 v 12345678"},
	"ft.search":    {"", "FT.SEARCH index value SORTBY number LIMIT 0 $n"},
	"ft.tagvals":   {"", "FT.TAGVALS index tag"},

	"eval":       {"", "EVAL $lua 1 $a"},
	"eval_ro":    {"", "EVAL_RO $lua 1 $a"},
	"evalsha":    {"", "EVALSHA $sha 1 $a"},
	"evalsha_ro": {"", "EVALSHA_RO $sha 1 $a"},
	"fcall":      {"", "FCALL get 1 $a"},
	"fcall_ro":   {"", "FCALL_RO get 1 $a"},

	"kata|del":         {"", "SET $c $s; KATA DEL $c"},
	"kata|delrange":    {"", "MSET <{$c}$m $v>; KATA DELRANGE {$c}"},
	"kata|each":        {"", "KATA EACH MSET <$c$m $v>"},
	"kata|json.del":    {"", `KATA JSON.SET $c $$ "$s"; KATA JSON.DEL $c $$`},
	"kata|json.get":    {`JSON.SET $a $$ "$s"`, "KATA JSON.GET $a $$"},
	"kata|json.merge":  {"", `KATA JSON.MERGE $c $$ {"text":"$s"}`},
	"kata|json.set":    {"", `KATA JSON.SET $c $$ "$s"`},
	"kata|range":       {manyKeys, "KATA RANGE $p FROM $p$m LIMIT $n"},
	"kata|set":         {"", "KATA SET $a $s"},
	"kata|transaction": {"", "KATA TRANSACTION $a 0 3 SET $a $s"},
}

const (
	noData    = "it uses definitions, and no data"
	otherName = "it is another name or a prefix for a command that has rows"
)

// omitted has the commands without rows, and why.
var omitted = map[string]string{
	"function|delete": noData, "function|dump": noData, "function|flush": noData, "function|list": noData,
	"function|load": noData, "function|restore": noData, "function|stats": noData,
	"ft._aliaslist": noData, "ft._list": noData, "ft.aliasadd": noData, "ft.aliasdel": noData, "ft.aliaslist": noData,
	"ft.aliasupdate": noData, "ft.alter": noData, "ft.explain": noData, "ft.explaincli": noData, "ft.info": noData,
	"ft.cursor|del": noData, "ft.cursor|gc": noData,
	"ft.drop": otherName, "restore-asking": otherName,
	"kata|in": otherName, "kata|journey": otherName, "kata|once": otherName, "kata|with": otherName,
	"ft.cursor|read": "it returns the stored result of FT.AGGREGATE",
	"kata|observe":   "it does not end: test/etcd times watches",
	"migrate":        "it needs a second server, and is DUMP followed by RESTORE",
	"object|freq":    "it needs an LFU policy for the whole server",
}

// patterns are common uses of several commands, by name.
var patterns = map[string]use{
	"a lock":                     {"", "SET $c $v NX PX 30000; DEL $c"},
	"a transaction":              {"", "MULTI; INCR $c; HSET $a <$m $v>; SADD $d <$m>; EXEC"},
	"a leaderboard":              {rankings, "ZINCRBY $a 7 $m; ZREVRANK $a $m; ZREVRANGE $a 0 9 WITHSCORES"},
	"a loop in Lua":              {"", "EVAL $loop 0 $n"},
	"a whole list":               {lists, "LRANGE $a 0 -1"},
	"a rebuilt hash":             {"", "DEL $c; HSET $c <$m $w>"},
	"a change of a whole set":    {"", "DEL $c; SADD $c " + thirtyMembers + "; SADD $c new"},
	"a change of a whole list":   {"", "DEL $c; RPUSH $c " + thirtyMembers + "; RPUSH $c new"},
	"a small and a large input":  {rankings, "ZADD $c <$i $m>; ZINTERSTORE $d 2 $c $a; DEL $c"},
	"a write and its time":       {"", "SET $c $v; TIME"},
	"a write and its publishing": {"", "SET $c $v; PUBLISH channel $v"},
}

// thirtyMembers fill about 3 KB.
const thirtyMembers = "a$w b$w c$w d$w e$w f$w g$w h$w i$w j$w k$w l$w m$w n$w o$w p$w q$w r$w s$w t$w u$w v$w w$w x$w " +
	"y$w z$w 1$w 2$w 3$w 4$w"
