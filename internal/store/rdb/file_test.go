package rdb_test

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/store/rdb"
	"github.com/katakv/katakv/internal/testbed/require"
)

const maxBytes = 1 << 20

// show lists what a file holds, one record a line, and why reading ended.
func show(in io.Reader) string {
	r, err := rdb.NewReader(in, maxBytes)
	if err != nil {
		return err.Error()
	}
	var out strings.Builder
	for {
		record, err := r.Next()
		if err != nil {
			return out.String() + err.Error()
		}
		fmt.Fprintf(&out, "%d %s", record.Database, record.Key)
		if record.ExpireAt != 0 {
			fmt.Fprintf(&out, " until %d", record.ExpireAt)
		}
		if record.Skipped != "" {
			fmt.Fprintf(&out, ": %s\n", record.Skipped)
			continue
		}
		fmt.Fprintf(&out, " = %s\n", showValue(&record.Value))
	}
}

func showValue(v *rdb.Value) string {
	if v.Stream != nil {
		return fmt.Sprintf("%s%+v", v.Lost, *v.Stream)
	}
	if v.Type == rdb.String {
		return fmt.Sprintf("%.40q", v.Text)
	}
	return fmt.Sprintf("%.400q", v.Elements)
}

// file is an RDB file with a head, records and the right checksum.
func file(head string, records ...string) []byte {
	data := []byte(head + strings.Join(records, "") + "\xff")
	return binary.LittleEndian.AppendUint64(data, rdb.Checksum(data))
}

func TestRecords(t *testing.T) {
	module := "\x81" + "\x0a\x26\x31\x6c\xf0\x42\x0c\x03" + "\x01\x05" + "\x02\x81\xff\xff\xff\xff\xff\xff\xff\xff" + "\x03abcd" + "\x04abcdefgh" + "\x05\x02xy" + "\x00"
	long := "\x80\x00\x10\x00\x01" + strings.Repeat("x", maxBytes+1)
	for _, tt := range []struct {
		name string
		file []byte
		want string
	}{
		{"empty", file("REDIS0011"), "EOF"},
		{"without a checksum", append(file("REDIS0011", "\x00\x01k\x01v")[:9+5+1], make([]byte, 8)...), "0 k = \"v\"\nEOF"},
		{"before checksums", []byte("REDIS0003\x00\x01k\x01v\xff"), "0 k = \"v\"\nEOF"},
		{
			"databases and times",
			file("REDIS0011", "\xfa\x09redis-ver\x057.2.4", "\xfe\x00", "\xfb\x02\x01", "\xfd\x10\x00\x00\x00\x00\x01a\x011", "\x00\x01b\x012",
				"\xfe\x0c", "\xfc\x01\x02\x00\x00\x00\x00\x00\x00\xf8\x43\x00\x00\x01c\xc0\x03", "\xf9\xff\x00\x01d\x014"),
			"0 a until 16000 = \"1\"\n0 b = \"2\"\n12 c until 513 = \"3\"\n12 d = \"4\"\nEOF",
		},
		{
			"what is not kept",
			file("REDIS0012", "\xf5\x20#!lua name=mylib engine=x\nreturn", "\xf7"+module[:9]+"\x02\x01"+module[9:], "\xf4\x01\x02\x03",
				"\xf3\x01\x00\x00\x00\x00\x05\x02xy\x00"+"\x07\x01m"+module, "\x00\x04long"+long, "\x01\x04list\x02\x01a"+long, "\x01\x05empty\x00", "\x00\x01k\x01v"),
			`0 : the file holds a library of functions "mylib", which is not supported
0 : the file holds a module's data: CiYxbPBCD 3, which is not supported
0 m: the file holds a value of a module: CiYxbPBCD 3, which is not supported
0 long: string exceeds maximum allowed size
0 list: string exceeds maximum allowed size
0 empty: a collection without elements
0 k = "v"
EOF`,
		},
		{"of Valkey", file("VALKEY080", "\x16\x01h\x01\x01f\x01v"+strings.Repeat("\xff", 8)), "0 h = [\"f\" \"v\"]\nEOF"},
		{
			"a listpack of a wrong size",
			file("REDIS0015", "\xf2\x05\x02\x01a\x01b", "\x1e\x01h\x10\x10\x00\x00\x00\x03\x00"+"\x05\x01"+"\x81x\x02"+"\x81y\x02"+"\xff\xff", "\x00\x01k\x01v"),
			`the RDB file is damaged: the value of key "h" before byte 36 is malformed`,
		},
		{
			"names of fields that hashes share",
			file("REDIS0015", "\xf2\x05\x02\x01a\x01b", "\x1e\x01h\x0f\x0f\x00\x00\x00\x03\x00"+"\x05\x01"+"\x81x\x02"+"\x81y\x02"+"\xff", "\xf1\x20\x01i\x05\x01z\xc0\x07"),
			"0 h = [\"a\" \"x\" \"b\" \"y\"]\n0 i = [\"a\" \"z\" \"b\" \"7\"]\nEOF",
		},
		{"an unknown template", file("REDIS0015", "\x20\x01h\x05\x01z"), `the RDB file is damaged: the value of key "h" before byte 13 is malformed`},
		{"a record of Valkey", file("VALKEY081", "\xf3\x01"), "byte 10 of the RDB file: the file holds a record of kind 243 of RDB version 81, which is not supported"},
		{"of Redis 2.4", []byte("REDIS0002\x09\x01h\x0e\x02\x01a\x01\x001\x01b\x01\x022..\xff\xff"), "0 h = [\"a\" \"1\" \"b\" \"2\"]\nEOF"},

		{"no file", []byte("{\"key\": 1}"), `this is no RDB file: it begins with "{\"key\": 1", not with REDIS or VALKEY and a version`},
		{"a form of later versions", file("REDIS0014", "\x40\x01k\x01"), `key "k" before byte 12 of the RDB file: the file holds a value of type 64 of RDB version 14, which is not supported`},
		{"a record of later versions", file("REDIS0014", "\xf6\x01k\x01"), `byte 10 of the RDB file: the file holds a record of kind 246 of RDB version 14, which is not supported`},
		{"a wrong length", file("REDIS0011", "\x00\x01k\xc4"), `the RDB file is damaged: the value of key "k" before byte 13 is malformed`},
		{"half of it", file("REDIS0011", "\x00\x01k\x05value")[:15], `the RDB file ends within the value of key "k": copy it again`},
		{"commands behind it", append(file("REDIS0011"), "*1\r\n"...), "the RDB file goes on after its end, at byte 18: if it is an AOF, give it a name that ends in .aof"},
	} {
		if got := show(bytes.NewReader(tt.file)); got != tt.want {
			t.Errorf("%s: got\n%s\nwant\n%s", tt.name, got, tt.want)
		}
	}
}

// No byte of a file can change or be missing without notice.
func TestDamagedFile(t *testing.T) {
	good := file("REDIS0011", "\xfe\x01", "\x00\x01k\x05value", "\x12\x01l\x01\x02\x0a\x0a\x00\x00\x00\x01\x00\x81a\x02\xff")
	for i := range good {
		changed := bytes.Clone(good)
		changed[i] ^= 0x04
		for name, data := range map[string][]byte{"changed": changed, "missing": good[:i]} {
			if got := show(bytes.NewReader(data)); strings.HasSuffix(got, "EOF") {
				t.Errorf("byte %d is %s: got %s", i, name, got)
			}
		}
	}
}

// endless is a file whose keys never end. It counts the bytes that were read.
type endless struct{ read int }

const endlessRecord = "\x00\x01k\x44\x00" // and 1 KiB

func (e *endless) Read(p []byte) (int, error) {
	record := endlessRecord + strings.Repeat("v", 1<<10)
	for i := range p {
		if at := e.read + i; at < 9 {
			p[i] = "REDIS0011"[at]
		} else {
			p[i] = record[(at-9)%len(record)]
		}
	}
	e.read += len(p)
	return len(p), nil
}

// A file is read only a little ahead of its records, and a length that lies takes no memory.
func TestMemory(t *testing.T) {
	in := &endless{}
	r, err := rdb.NewReader(in, maxBytes)
	if err != nil {
		t.Fatal(err)
	}
	for i := range 10_000 {
		if _, err := r.Next(); err != nil {
			t.Fatal(err)
		}
		if ahead := in.read - (i+1)*(len(endlessRecord)+1<<10); ahead > 256<<10 {
			t.Fatalf("after record %d, %d bytes were read ahead", i, ahead)
		}
	}
	lie := "REDIS0011\x00\x01k\x80\x00\x0f\xff\xffonly this"
	if bytesUsed := testing.Benchmark(func(b *testing.B) {
		for b.Loop() {
			show(strings.NewReader(lie))
		}
	}).AllocedBytesPerOp(); bytesUsed > 512<<10 {
		t.Errorf("a string that claims 1 MiB and has 9 bytes takes %d bytes of memory", bytesUsed)
	}
}

// TestFilesOfRedis reads what Redis saves, with each kind of hint about how keys are used.
func TestFilesOfRedis(t *testing.T) {
	cli, dir := require.Tool(t, "redis-cli"), t.TempDir()
	_, port, _ := net.SplitHostPort(require.Redis(t, "--dir", dir))
	ask := func(commands ...string) {
		t.Helper()
		cmd := exec.Command(cli, "-p", port, "-e")
		cmd.Stdin = strings.NewReader(strings.Join(commands, "\n") + "\n")
		if out, err := cmd.CombinedOutput(); err != nil || bytes.Contains(out, []byte("ERR")) {
			t.Fatalf("%v: %s", err, out)
		}
	}
	ask("SET number -70000", "SET text "+strings.Repeat("abc", 40), "SET soon x PXAT 4102444800000", "SELECT 9", "RPUSH list a 5 "+strings.Repeat("b", 70),
		"SADD ints 1 2 300", "HSET hash f v", "ZADD scores 1.5 m inf n", "XADD stream 1-1 a 1", "XADD stream 1-2 a 2", "XADD stream 2-0 b 3 c 4", "XDEL stream 1-1",
		"XGROUP CREATE stream g 0", "XREADGROUP GROUP g ann COUNT 1 STREAMS stream >", `FUNCTION LOAD "#!lua name=lib\nredis.register_function('f', function() end)"`)
	for _, policy := range []string{"noeviction", "allkeys-lru", "allkeys-lfu"} {
		ask("CONFIG SET maxmemory-policy "+policy, "SAVE")
		in, err := os.Open(filepath.Join(dir, "dump.rdb"))
		if err != nil {
			t.Fatal(err)
		}
		got := show(in)
		_ = in.Close()
		for _, want := range []string{
			`0 : the file holds a library of functions "lib", which is not supported`, `0 number = "-70000"`, `0 text = "` + strings.Repeat("abc", 13) + `a"`,
			`0 soon until 4102444800000 = "x"`, `9 list = ["a" "5" "` + strings.Repeat("b", 70) + `"]`, `9 ints = ["1" "2" "300"]`, `9 hash = ["f" "v"]`,
			`9 scores = ["m" "1.5" "n" "inf"]`, "9 stream = {Entries:[{ID:{Ms:1 Seq:2} Fields:[[97] [50]]} {ID:{Ms:2 Seq:0} Fields:[[98] [51] [99] [52]]}] LastID:{Ms:2 Seq:0} MaxDeletedID:{Ms:1 Seq:1} Added:3",
		} {
			if !strings.Contains("\n"+got, "\n"+want) {
				t.Errorf("%s: %s is missing in\n%s", policy, want, got)
			}
		}
		if lines := strings.Count(got, "\n"); lines != 9 || !strings.HasSuffix(got, "\nEOF") {
			t.Errorf("%s: got %d records, want 9:\n%s", policy, lines, got)
		}
	}
}

// FuzzFile reads files that nobody has checked.
func FuzzFile(f *testing.F) {
	f.Add(file("REDIS0011", "\xfa\x01a\x01b", "\xfe\x01", "\xfc12345678\x00\x01k\x05value", "\x12\x01l\x01\x02\x0a\x0a\x00\x00\x00\x01\x00\x81a\x02\xff"))
	f.Add(file("REDIS0012", "\xf5\x01x", "\xf7\x01\x02\x01\x05\x01x\x00", "\x07\x01m\x01\x02\x05\x00"))
	f.Add(append([]byte("REDIS0010\x13\x01s"), rdb.NewStream(exampleStream()).Payload()[1:]...))
	f.Fuzz(func(t *testing.T, data []byte) {
		r, err := rdb.NewReader(bytes.NewReader(data), maxBytes)
		if err != nil {
			return
		}
		for err == nil {
			_, err = r.Next()
		}
		if _, again := r.Next(); !errors.Is(again, err) {
			t.Fatalf("got %v, then %v", err, again)
		}
	})
}
