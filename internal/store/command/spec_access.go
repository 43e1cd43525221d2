package command

import "strings"

// keyAccess says, with the flags of Redis's key specifications, what a command does with its keys. Flags after a
// semicolon apply to all keys but the first. Commands that are not listed have "RW access update" if they write, and
// "RO access" otherwise. They stand here rather than in the rows because many rows are made by one function for several
// commands.
var keyAccess = ByCommand(map[string]string{
	"RO": "zcard llen hexists hlen hstrlen scard sismember xlen exists memory|usage " +
		"object|encoding object|freq object|idletime object|refcount strlen touch type watch",
	"RM delete": "del delifeq unlink",
	"OW update": "mset msetex psetex restore restore-asking setex kata|set",
	"OW insert": "msetnx setnx",
	"RW insert": "append hsetnx pfadd sadd linsert lpush lpushx rpush rpushx " +
		"xgroup|create xgroup|createconsumer",
	"RW delete": "zrem zremrangebylex zremrangebyrank zremrangebyscore hdel lrem ltrim srem " +
		"xautoclaim xdel xdelex xtrim xgroup|destroy xgroup|delconsumer",
	"RW delete variable_flags":   "delex",
	"RW access delete;RW insert": "lmove rpoplpush blmove brpoplpush smove",
	"RW update": "zadd geoadd hmset hset hsetex hexpire hexpireat hpexpire hpexpireat " +
		"hpersist lset expire expireat persist pexpire pexpireat setrange xack xadd xclaim xsetid xgroup|setid " +
		"xcfgset xidmprecord xnack",
	"RO access":        "xreadgroup",
	"RW update delete": "xackdel",
	"RW access":        "pfcount",
	"RW access delete": "zpopmin zpopmax zmpop getdel hgetdel kata|del lpop rpop lmpop blpop " +
		"brpop blmpop bzpopmin bzpopmax bzmpop spop migrate",
	"RW access update variable_flags": "bitfield set",
	"RW access insert;RO access":      "pfmerge",
	"OW update;RO access": "zrangestore zinterstore zunionstore zdiffstore sunionstore sdiffstore " +
		"sinterstore bitop geosearchstore",
	"RO access;OW update":        "copy sort georadius georadiusbymember",
	"RW access delete;OW update": "rename",
	"RW access delete;OW insert": "renamenx",
})

// ByCommand turns a map from a text to the commands that have it, with spaces between, into one from commands to texts.
func ByCommand(commandsOf map[string]string) map[string]string {
	texts := map[string]string{}
	for text, commands := range commandsOf {
		for name := range strings.FieldsSeq(commands) {
			texts[name] = text
		}
	}
	return texts
}

// KeyAccess returns Redis's flags for the first key of the command, and for its other keys.
func (s *Spec) KeyAccess() (first, others []string) {
	access, known := keyAccess[s.FullName()]
	switch {
	case known:
	case s.Flags.Has(SpecWrite):
		access = "RW access update"
	default:
		access = "RO access"
	}
	one, more, apart := strings.Cut(access, ";")
	if !apart {
		more = one
	}
	return strings.Fields(one), strings.Fields(more)
}

// Needs is a set of permissions that a user needs for a key to use a command on it.
type Needs uint8

// The permissions. Some commands need neither, because they reveal nothing about the value.
const (
	NeedsRead Needs = 1 << iota
	NeedsWrite
)

// KeyNeeds returns the permissions that a whole command needs for its first key, and for each other key. args must have
// been checked.
func (s *Spec) KeyNeeds(args [][]byte) (first, others Needs) {
	if s.VariableNeeds != nil {
		first = s.VariableNeeds(args)
		return first, first
	}
	return s.needs[0], s.needs[1]
}

func needsOf(access []string) (n Needs) {
	for _, word := range access {
		switch word {
		case "access":
			n |= NeedsRead
		case "insert", "update", "delete":
			n |= NeedsWrite
		}
	}
	return n
}

// addKeyNeeds derives the permissions of each command from its flags for keys.
func addKeyNeeds(specs []*Spec) {
	for _, s := range specs {
		first, others := s.KeyAccess()
		s.needs = [2]Needs{needsOf(first), needsOf(others)}
		addKeyNeeds(s.Subcommands)
	}
}

// valueReturning has the commands that write and may reply with what clients have stored. SET does with the option GET.
var valueReturning = ByCommand(map[string]string{
	"values": "blmove blmpop blpop brpop brpoplpush bzmpop bzpopmax bzpopmin georadius georadiusbymember getdel " +
		"getex getset hgetdel hgetex lmove lmpop lpop rpop rpoplpush sort spop xautoclaim xclaim xreadgroup zmpop " +
		"zpopmax zpopmin",
})

// ReturnsValues reports whether the reply may hold what clients have stored, and so may be large.
func (op *Operation) ReturnsValues() bool {
	if !op.Writes() || op.MayHaveScripts() {
		return true
	}
	if op.Spec.Name == "set" {
		needs, _ := op.Spec.KeyNeeds(op.Args)
		return needs&NeedsRead != 0
	}
	return valueReturning[op.Spec.FullName()] != ""
}

// ReadsByPattern reports whether the command reads keys whose names it derives from a pattern and the elements of
// another key. Such names are not known before the command runs, so only users who may read all keys may run it.
func (s *Spec) ReadsByPattern(args [][]byte) bool { return s.DerivesKeys != nil && s.DerivesKeys(args) }
