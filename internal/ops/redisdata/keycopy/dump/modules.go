package dump

import (
	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/ops/redisdata/keycopy/remote"
	"github.com/katakv/katakv/internal/store/rdb"
)

// Module is a data type that a Redis may lack. Such a server must not be sent its payloads: the error would not name
// the cause, and old versions of Redis exit on the value of an unknown module.
type Module struct {
	// Command is one that only servers with the type have.
	Command string
	// ErrMissing refuses a value for any other server.
	ErrMissing error
}

// Modules has the types by their names in payloads. It is read-only.
var Modules = map[string]*Module{
	rdb.DocumentModule: {"JSON.SET", remote.ParseError(
		"-ERR the target cannot store JSON documents: it needs Redis 8 with its modules, RedisJSON or valkey-json")},
	rdb.FilterModule: {"BF.LOADCHUNK", remote.ParseError(
		"-ERR the target cannot store Bloom filters: it needs Redis 8 with its modules, or RedisBloom")},
}

// ModuleOf returns the type of a DUMP payload, or nil if every server has it.
func ModuleOf(payload []byte) *Module {
	_, name := rdb.TypeOf(payload)
	return Modules[name]
}

// Probe returns the command whose reply [LacksModule] interprets.
func (m *Module) Probe() []any { return []any{"COMMAND", "INFO", m.Command} }

// LacksModule reports whether a server is known to lack a type.
func LacksModule(reply client.Value) bool { return len(reply.Elems) == 1 && reply.Elems[0].IsNull() }
