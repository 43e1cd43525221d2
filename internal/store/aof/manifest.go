package aof

import (
	"bytes"
	"errors"
	"fmt"
	"strings"

	"github.com/katakv/katakv/internal/base/resp"
	"github.com/katakv/katakv/internal/store/syntax"
)

// Manifest names the files of an AOF. History files, which a rewrite has replaced, are left out.
type Manifest struct {
	// Base is empty if the AOF was never rewritten.
	Base       string
	Increments []string
}

// Names returns the files in the order in which they are loaded.
func (m Manifest) Names() []string {
	if m.Base == "" {
		return m.Increments
	}
	return append([]string{m.Base}, m.Increments...)
}

// ManifestOf returns the manifest of an AOF that has a base file and one incremental file.
func ManifestOf(base, increment string, sequence int64) []byte {
	return fmt.Appendf(nil, "file %s seq %d type b\nfile %s seq %[2]d type i\n",
		quotedName(base), sequence, quotedName(increment))
}

// quotedName returns a file name as one word of a manifest.
func quotedName(name string) []byte {
	if !strings.ContainsFunc(name, func(r rune) bool { return r <= ' ' || r > '~' || strings.ContainsRune(`"'\`, r) }) {
		return []byte(name)
	}
	quoted := []byte{'"'}
	for _, b := range []byte(name) {
		quoted = fmt.Appendf(quoted, `\x%02x`, b)
	}
	return append(quoted, '"')
}

// ParseManifest parses the manifest of a Redis AOF, which lists at most one base file (type b) and the incremental
// files (type i) in the order of loading. History files (type h), which a rewrite has replaced, are skipped. Each line
// has pairs of keys and values, of which unknown ones are ignored:
//
//	file appendonly.aof.2.base.rdb seq 2 type b
//	file appendonly.aof.2.incr.aof seq 2 type i startoffset 0
func ParseManifest(text []byte) (m Manifest, err error) {
	if len(text) == 0 {
		return m, errors.New("it is empty")
	}
	number, lastSequence := 0, int64(0)
	for line := range bytes.Lines(text) {
		if number++; line[0] == '#' {
			continue
		}
		e, err := parseEntry(line)
		switch {
		case err != nil, e.kind == 'h':
		case e.kind == 'b' && m.Base != "":
			err = errors.New("a second base file")
		case e.kind == 'b':
			m.Base = e.name
		case e.kind != 'i':
			err = fmt.Errorf("unknown file type %q", e.kind)
		case e.sequence <= lastSequence:
			err = errors.New("the sequence number does not increase")
		default:
			m.Increments, lastSequence = append(m.Increments, e.name), e.sequence
		}
		if err != nil {
			return Manifest{}, fmt.Errorf("line %d: %w", number, err)
		}
	}
	return m, nil
}

// entry is a line of a manifest.
type entry struct {
	name     string
	sequence int64
	kind     byte
}

// parseEntry parses one line of an AOF manifest, which must end with a newline and have the keys file, seq and type.
// The file name must not be a path, so that a manifest cannot refer to files outside its directory.
func parseEntry(line []byte) (e entry, err error) {
	if line[len(line)-1] != '\n' {
		return e, errors.New("it is incomplete")
	}
	words, ok := resp.SplitLine(bytes.TrimSpace(line))
	for i := 0; i+1 < len(words); i += 2 {
		switch value := words[i+1]; {
		case syntax.EqualFold(words[i], "file"):
			e.name = string(value)
		case syntax.EqualFold(words[i], "seq"):
			e.sequence, _ = syntax.ParseInt(value)
		case syntax.EqualFold(words[i], "type") && len(value) > 0:
			e.kind = value[0]
		}
	}
	switch {
	case !ok || len(words)%2 != 0 || e.name == "" || e.sequence == 0 || e.kind == 0:
		return e, fmt.Errorf("expected file, seq and type, found %.60q", line)
	case strings.ContainsAny(e.name, `/\`):
		return e, fmt.Errorf("%q is a path, not a file name", e.name)
	}
	return e, nil
}
