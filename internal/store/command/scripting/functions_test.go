package scripting_test

import (
	"testing"

	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/scripting"
	"github.com/katakv/katakv/internal/testbed/commandtest"
)

// TestFunctions loads libraries, changes them, and calls a function as a node does: with its library in place of its name.
func TestFunctions(t *testing.T) {
	s := commandtest.NewStore(t)
	s.MaxBytes = 1 << 20
	run := func(op command.Operation) string {
		reply := s.Run(&op)
		return commandtest.Show(&reply)
	}
	library := func(name, function, body string) []byte {
		return []byte("#!lua name=" + name + "\nlocal n = 0\nredis.register_function('" + function + "', " + body + ")")
	}
	load := func(source []byte) string { return run(scripting.StoredFunctions("function|load", source)) }
	body := "function(keys, args) n = n + 1 redis.call('set', keys[1], args[1]) return n end"
	for _, c := range []struct{ got, want string }{
		{load(library("a", "f", body)), `"a"`},
		{load(library("a", "g", body)), "ERR Library 'a' already exists"},
		{load(library("b", "F", body)), "ERR Function F already exists"},
		{load(library("b", "g", body)), `"b"`},
		{run(scripting.StoredFunctions("function|delete", []byte("b"))), "OK"},
	} {
		if c.got != c.want {
			t.Errorf("got %s, want %s", c.got, c.want)
		}
	}
	dump := scripting.StoredFunctions("function|dump")
	reply := s.Run(&dump)
	libraries, err := scripting.Libraries(reply.Bulk)
	if err != nil || len(libraries) != 1 || libraries.Function("F") == nil {
		t.Fatalf("got libraries %v, %v", libraries, err)
	}
	call := command.New("fcall", []byte("F"), []byte("1"), []byte("k"), []byte("v"))
	if got := run(call); got != "ERR Function not found" {
		t.Errorf("without its library: got %s", got)
	}
	for range 2 { // variables begin anew
		if got := run(scripting.WithSource(&call, libraries[0].Call("F"))); got != "1" {
			t.Errorf("got %s", got)
		}
	}
	if got := run(command.New("get", []byte("k"))); got != `"v"` {
		t.Errorf("the function wrote %s", got)
	}
}
