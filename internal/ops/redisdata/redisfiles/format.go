package redisfiles

import (
	"bytes"
	"encoding/binary"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/katakv/katakv"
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
	// Only the name shows that a file is one part of an AOF, or that an empty file or one with an RDB header is an AOF.
	switch format := FormatOf(f.head()); {
	case strings.HasSuffix(path, ".incr.aof"), strings.HasSuffix(path, ".base.aof"):
		return AOFPart
	case strings.HasSuffix(path, ".aof") && (format == RDB || f.Size == 0):
		return AOF
	default:
		return format
	}
}

func (f *File) head() []byte {
	head := make([]byte, HeadBytes)
	n, _ := f.Reader().ReadAt(head, 0)
	return head[:n]
}

// The properties by which the head of an RDB file shows where it comes from.
const (
	// VersionInfo has the version of the KataKV that wrote the file.
	VersionInfo = "katakv-ver"
	// ValkeyInfo is set in a snapshot of data that came from Valkey.
	ValkeyInfo = "katakv-valkey"
	// ClusterInfo has the id of the cluster of a snapshot.
	ClusterInfo = "katakv-cluster"
)

func (f *File) hasInfo(name string) bool {
	return bytes.Contains(f.head(), append([]byte{0xfa, byte(len(name))}, name...))
}

// written returns when the snapshot in the file was taken, or for any other file its modification time.
func (f *File) written() time.Time {
	head := f.head()
	_, value, _ := bytes.Cut(head, []byte("\xfa\x05ctime\xc2")) // the property with a 32-bit integer
	if len(value) < 4 || FormatOf(head) != RDB || strings.HasSuffix(f.Path, ".aof") {
		return f.ModTime
	}
	return time.Unix(int64(binary.LittleEndian.Uint32(value)), 0)
}

// FromValkey reports whether the data in the files came from Valkey.
func (s *Set) FromValkey() bool {
	return len(s.Files) > 0 && (s.Files[0].hasInfo("valkey-ver") || s.Files[0].hasInfo(ValkeyInfo))
}

// SnapshotOf returns the cluster of which the files are a snapshot, or zero if Redis has written or appended to them.
func (s *Set) SnapshotOf() katakv.ClusterID {
	if len(s.Files) == 0 || s.Size() > s.Files[0].Size {
		return 0
	}
	_, value, _ := bytes.Cut(s.Files[0].head(), []byte(ClusterInfo+"\x10")) // a string of 16 hexadecimal digits
	id, _ := strconv.ParseUint(string(value[:min(len(value), 16)]), 16, 64) // zero after an error
	return katakv.ClusterID(id)
}
