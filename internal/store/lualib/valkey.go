package lualib

import "github.com/katakv/katakv/internal/store/lua"

// The version of Valkey that scripts see: the one whose commands KataKV has.
const valkeyVersion, valkeyVersionNumber = "9.1.0", 0x00090100

// ValkeyNames is [UnknownNames] for the globals, but knows Valkey's variable server: the table redis with three more
// constants. onUse is called at each access, and may raise an error.
//
// server is not a field of the globals, so that a script which does not use it sees the same tables, and is charged the
// same memory, as in a stored trial from before that variable.
func ValkeyNames(redis *lua.Table, onUse func(*lua.State)) *lua.Table {
	server := redis.Clone()
	server.SetField("SERVER_NAME", lua.String("valkey"))
	server.SetField("VALKEY_VERSION", lua.String(valkeyVersion))
	server.SetField("VALKEY_VERSION_NUM", lua.Int(valkeyVersionNumber))
	server.Freeze()
	return indexedBy(func(s *lua.State, arguments []lua.Value) []lua.Value {
		name, _ := arguments[1].AsString()
		if name != "server" {
			return raiseUnknownName(s, arguments)
		}
		onUse(s)
		return s.Return(lua.TableValue(server))
	})
}
