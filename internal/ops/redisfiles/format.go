package redisfiles

import (
	"bytes"
	"os"
	"path/filepath"
	"regexp"
	"strings"
)

// Format is a kind of data of Redis.
type Format int

// The formats.
const (
	Unknown Format = iota
	RDB
	// AOF is a whole append-only file: a single file, a manifest, or a directory with either.
	AOF
	// AOFPart is one file of commands of a multi-part AOF, which a manifest lists.
	AOFPart
	// RDBDirectory has a dump.rdb and no AOF.
	RDBDirectory
)

// HeadBytes is how much of a file [FormatOf] needs: Redis 4.0 to 6.2 mark an RDB preamble in the fifth of its fields.
const HeadBytes = 256

var (
	// The version is followed by an opcode, which no text has there.
	rdbHead      = regexp.MustCompile(`^(REDIS\d{4}|VALKEY\d{3})[^\t-~]`)
	commandsHead = regexp.MustCompile(`^(#TS:\d+\r\n|\*\d+\r\n\$\d+\r\n)`)
	manifestHead = regexp.MustCompile(`^(#.*\n)*file .+ seq \d+ type [bhi]\b`)
	// preambleMark is the field aof-preamble with the integer 1.
	preambleMark = []byte("\xfa\x0caof-preamble\xc0\x01")
)

// FormatOf recognizes an RDB file or an AOF by its first [HeadBytes] bytes. A file with an RDB header is an AOF if it
// is marked as a preamble, because commands may follow the RDB data.
func FormatOf(head []byte) Format {
	switch isRDB := rdbHead.Match(head); {
	case isRDB && !bytes.Contains(head, preambleMark):
		return RDB
	case isRDB, commandsHead.Match(head), manifestHead.Match(head):
		return AOF
	}
	return Unknown
}

// Identify returns which kind of Redis data a file or directory holds, so that commands can choose how to import it, or
// refuse it. A path that cannot be read is Unknown.
func Identify(path string) Format {
	if info, err := os.Stat(path); err == nil && info.IsDir() {
		if len(findAOFs(path)) > 0 {
			return AOF
		} else if exists(filepath.Join(path, defaultDBFilename)) {
			return RDBDirectory
		}
	}
	f, err := open(path)
	if err != nil {
		return Unknown
	}
	defer f.close()
	head := make([]byte, HeadBytes)
	n, _ := f.Reader().ReadAt(head, 0)
	// Only the name shows that a file is one part of an AOF, or that an empty file or one with an RDB header is an AOF.
	switch format := FormatOf(head[:n]); {
	case strings.HasSuffix(path, ".incr.aof"), strings.HasSuffix(path, ".base.aof"):
		return AOFPart
	case strings.HasSuffix(path, ".aof") && (format == RDB || n == 0):
		return AOF
	default:
		return format
	}
}
