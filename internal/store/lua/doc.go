// Package lua runs Lua 5.1, for scripts that run on a shard while its other requests wait.
//
//	chunk, err := lua.Compile("user_script", "return 1 + 1")
//	state := lua.New(lua.Limits{Steps: 1e6, Bytes: 64 << 20}, globals, stringMethods)
//	results, err := state.Run(chunk)
//
// The result of a chunk depends only on its source, the globals and what their functions return. Every step and every
// allocated byte is counted. With [Limits], a chunk that takes too much stops at the same place wherever it runs. A
// [Governor] instead decides while the chunk runs, and is told how much memory it holds. The functions next and pairs
// visit the keys of a table in the order of Lua 5.1, because the replies of scripts depend on it.
//
// These parts of Lua are left out: files, processes, the debug library, and string.dump. Go collects the garbage.
//
// Go cannot attribute garbage to a script. So memory is measured by marking what the script can reach, whenever it has
// allocated a quarter more. That misses a result that is only an operand of an unfinished expression.
//
// KataKV has its own interpreter because yuin/gopher-lua can neither interrupt a script nor limit its memory, and
// differs from Redis in the order of pairs and in number formats. Interpreters with limits implement later versions of
// Lua.
//
// # Concurrency
//
// A [Chunk] never changes: any number of goroutines may run it at the same time. The same holds for a frozen [Table]. A
// [State] belongs to one goroutine.
package lua
