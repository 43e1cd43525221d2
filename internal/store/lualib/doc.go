// Package lualib provides the libraries that Redis offers to scripts in addition to Lua's own: bit, cjson, cmsgpack and
// struct. It also compiles and caches scripts.
//
//	globals, methods := lua.Libraries()
//	lualib.AddLibraries(globals)
//
// The libraries return what those of Redis return, byte for byte. Replicas do not run a script again: they get its
// writes. The functions of the redis table, such as redis.call, are in package command.
//
// # Concurrency
//
// The functions of the libraries work on the [lua.State] that calls them, and share nothing. [Compile] may be called
// from any goroutine.
package lualib

import "github.com/katakv/katakv/internal/store/lua"

// AddLibraries adds the libraries that Redis offers to Lua scripts (bit, struct, cmsgpack and cjson) to globals, as one
// table each.
func AddLibraries(globals *lua.Table) {
	lua.Library(globals, "bit", bitFunctions)
	lua.Library(globals, "struct", structFunctions)
	pack := lua.Library(globals, "cmsgpack", messageFunctions)
	pack.SetField("_NAME", lua.String("cmsgpack"))
	pack.SetField("_VERSION", lua.String("lua-cmsgpack 0.4.0"))
	addJSONFields(lua.Library(globals, "cjson", jsonModule("").functions()))
}

// argument returns the n-th argument, or nil if there are fewer; the first one is 1.
func argument(arguments []lua.Value, n int) lua.Value {
	if n <= len(arguments) {
		return arguments[n-1]
	}
	return lua.Nil
}
