package lualib

import (
	"crypto/sha1"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/katakv/katakv/internal/store/lua"
)

// MaxSourceBytes bounds a script. Compiling it takes up to a hundred times as much memory, and some 50 ms in which the
// shard's core serves nobody else. Usual scripts have some kilobytes.
const MaxSourceBytes = 1 << 20

// Script is a compiled script.
type Script struct {
	Chunk *lua.Chunk
	// ReadOnly says that the script has declared the flag no-writes, and MayWrite that its first line lacks it.
	ReadOnly, MayWrite bool
	// AllowOOM is set if the script has declared the flag allow-oom.
	AllowOOM bool
}

// HashLength is the number of hexadecimal digits of a SHA-1.
const HashLength = 40

// Hash returns the SHA-1 of a script's source, by which EVALSHA names the script.
func Hash(source []byte) string {
	sum := sha1.Sum(source)
	return hex.EncodeToString(sum[:])
}

// ChunkName is the name of scripts in error messages.
const ChunkName = "user_script"

// scripts has recently used scripts, by source.
var scripts = cache[*Script]{maxBytes: DefaultCacheBytes}

// Compile returns the compiled form of a Lua script, as sent with EVAL. It caches results by source, since clients run
// the same scripts again and again. Errors are worded for clients, and are not cached.
func Compile(source []byte) (*Script, error) {
	if s, ok := scripts.get(source); ok {
		return s, nil
	}
	text := string(source) // the key and the compiled form share it
	s, err := compile(text)
	if err != nil {
		return nil, err
	}
	scripts.add(text, s, s.Chunk.Bytes+len(text)) // string literals are copies, which Bytes leaves out
	return s, nil
}

// compile compiles the source of a Lua script, without the cache. An optional first line such as "#!lua
// flags=no-writes" sets the script's flags. The size is limited because compiling blocks the shard's core.
func compile(source string) (*Script, error) {
	if len(source) > MaxSourceBytes {
		return nil, fmt.Errorf("script of %d bytes is over the limit of %d bytes: pass data as arguments",
			len(source), MaxSourceBytes)
	}
	s := &Script{}
	if strings.HasPrefix(source, "#!") {
		line, _, ok := strings.Cut(source, "\n")
		if !ok {
			return nil, errors.New("Invalid script shebang") //nolint:staticcheck // Redis's words
		}
		if err := s.parseShebang(line); err != nil {
			return nil, err
		}
		// The line break stays, so that line numbers in errors match the original source.
		source = source[len(line):]
	}
	chunk, err := lua.Compile(ChunkName, source)
	if err != nil {
		return nil, fmt.Errorf("Error compiling script (new function): %w", err) //nolint:staticcheck // Redis's words
	}
	s.Chunk = chunk
	return s, nil
}

// parseShebang parses the first line of a script, such as "#!lua flags=no-writes,allow-oom", and sets the script's
// flags. It accepts all flags of Redis, though only those two have an effect. Only a script with such a line gets
// MayWrite: one without it has declared nothing.
func (s *Script) parseShebang(line string) error {
	words := strings.Fields(line)
	if words[0] != "#!lua" {
		return fmt.Errorf("Unexpected engine in script shebang: %s", words[0]) //nolint:staticcheck // Redis's words
	}
	for _, word := range words[1:] {
		flags, ok := strings.CutPrefix(word, "flags=")
		if !ok {
			return fmt.Errorf("Unknown lua shebang option: %s", word) //nolint:staticcheck // Redis's words
		}
		for flag := range strings.SplitSeq(flags, ",") {
			if flag != "" && !slices.Contains(scriptFlags, flag) {
				return fmt.Errorf("Unexpected flag in script shebang: %s", flag) //nolint:staticcheck // Redis's words
			}
			s.ReadOnly = s.ReadOnly || flag == flagNoWrites
			s.AllowOOM = s.AllowOOM || flag == flagAllowOOM
		}
	}
	s.MayWrite = !s.ReadOnly
	return nil
}
