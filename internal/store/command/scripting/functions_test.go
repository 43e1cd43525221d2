package scripting_test

import (
	"strings"
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/feature"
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

// TestValkeysNamesNeedTheirFeatureLevel writes nothing that a node of the last release could not execute again.
func TestValkeysNamesNeedTheirFeatureLevel(t *testing.T) {
	library := []byte("#!lua name=a\nserver.register_function('f', function() return 1 end)")
	for _, op := range []command.Operation{
		command.New("eval", []byte("return server.call('SET', KEYS[1], 1)"), []byte("1"), []byte("k")),
		scripting.StoredFunctions("function|load", library),
	} {
		s := commandtest.NewStore(t)
		s.MaxBytes = 1 << 20
		for _, level := range []katakv.FeatureLevel{feature.ValkeyScripts - 1, feature.ValkeyScripts} {
			s.Level = level
			reply := s.Run(&op)
			allowed, refused := len(s.Records) > 0, strings.Contains(commandtest.Show(&reply), "feature level 15")
			if allowed != (level == feature.ValkeyScripts) || refused == allowed {
				t.Errorf("at level %d: got %s", level, commandtest.Show(&reply))
			}
		}
	}
}
