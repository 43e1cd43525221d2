package keyspace_test

import (
	"encoding/binary"
	"strings"
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/rdb"
	"github.com/katakv/katakv/internal/testbed/commandtest"
)

// dumped are payloads of Redis 7.0: DUMP of strings that were set, and grown with SETRANGE.
var dumped = []struct{ value, payload string }{
	{"hello", "000568656c6c6f0a006372df766534200a"},
	{"-5", "00c0fb0a0049c4c6f4d7263f68"},
	{"300", "00c12c010a00954261f265825c10"},
	{"100000", "00c2a08601000a00f12403506f2fa674"},
	{"5000000000", "000a353030303030303030300a0069a90fd57e0ff425"},
	{"", "00000a005d9b5c400f7fa2da"},
	{strings.Repeat("abc", 15), "00c30b2d0361626361e01e020162630a009247845477573936"},
	{
		strings.Repeat("abc", 15) + strings.Repeat("\x00", 455) + "x",
		"00c31341f50361626361e020020000e0ff00e0b4000100780a002d91d8eceb32c688",
	},
}

func TestRestoreOfRedis(t *testing.T) {
	for _, tt := range dumped {
		s := commandtest.NewStore(t)
		want := "OK"
		if len(tt.value) > commandtest.MaxStoredBytes {
			want = "ERR string exceeds maximum allowed size"
		}
		if got := s.Call("RESTORE", "k", "0", string(commandtest.Payload(t, tt.payload))); got != want || want == "OK" && string(s.Records["k"].Value) != tt.value {
			t.Errorf("%.50q: got %s and %q", tt.value, got, s.Records["k"].Value)
		}
	}
}

// What Redis 7.0 writes is what DUMP writes here, but for the version and the checksum; and for compression, which is
// not done.
func TestDumpIsThatOfRedis(t *testing.T) {
	s := commandtest.NewStore(t)
	for _, tt := range dumped[:6] {
		s.Call("SET", "k", tt.value)
		op := command.New("dump", []byte("k"))
		got, want := s.Run(&op).Bulk, commandtest.Payload(t, tt.payload)
		if body := len(want) - 10; string(got[:body]) != string(want[:body]) || got[body] != 8 || len(got) != len(want) {
			t.Errorf("%q: got %x, want %x and version 8", tt.value, got, want)
		}
	}
}

func TestRestore(t *testing.T) {
	s, good := commandtest.NewStore(t), string(commandtest.Payload(t, dumped[0].payload))
	broken := good[:3] + "x" + good[4:]
	aList := string(commandtest.Payload(t, "1201020d0d0000000200816102816202ff0a0068eb0a891341bbb1"))
	wrong := good[:len(good)-10] + "\x0c" + good[len(good)-9:]
	for _, tt := range []struct {
		args []string
		want string
	}{
		{[]string{"k", "0", good}, "OK"},
		{[]string{"k", "x", broken}, "BUSYKEY Target key name already exists."},
		{[]string{"k", "x", good, "REPLACE"}, "ERR value is not an integer or out of range"},
		{[]string{"k", "-1", good, "REPLACE"}, "ERR Invalid TTL value, must be >= 0"},
		{[]string{"k", "0", broken, "REPLACE"}, "ERR DUMP payload version or checksum are wrong"},
		{[]string{"k", "0", wrong, "REPLACE"}, "ERR DUMP payload version or checksum are wrong"},
		{[]string{"k", "0", "short", "REPLACE"}, "ERR DUMP payload version or checksum are wrong"},
		{[]string{"k", "0", aList, "REPLACE"}, "OK"},
		{[]string{"k", "0", commandtest.Sealed("\x01\x00", 8), "REPLACE"}, "ERR Bad data format"},
		{[]string{"k", "0", commandtest.Sealed("\x16\x01\x01f\x01v", 12), "REPLACE"}, "ERR the payload holds a value of type 22 of RDB version 12, which is not supported"},
		{[]string{"k", "0", commandtest.Sealed("\x18\x01\x01m", 82), "REPLACE"}, "ERR the payload holds a value of type 24 of RDB version 82, which is not supported"},
		{[]string{"k", "0", good, "REPLACE", "IDLETIME", "-1"}, "ERR Invalid IDLETIME value, must be >= 0"},
		{[]string{"k", "0", good, "REPLACE", "FREQ", "256"}, "ERR Invalid FREQ value, must be >= 0 and <= 255"},
		{[]string{"k", "0", good, "REPLACE", "FREQ", "1", "IDLETIME", "1"}, "ERR syntax error"},
		{[]string{"k", "0", good, "REPLACE", "FREQ"}, "ERR syntax error"},
		{[]string{"k", "9223372036854775807", good, "REPLACE"}, "ERR invalid expire time in 'restore' command"},
		{[]string{"k", "500", good, "REPLACE", "IDLETIME", "7"}, "OK"},
	} {
		if got := s.Call(append([]string{"RESTORE"}, tt.args...)...); got != tt.want {
			t.Errorf("%.60q: got %s, want %s", tt.args, got, tt.want)
		}
	}
	if got := s.Call("PTTL", "k"); got != "500" {
		t.Errorf("it has %s ms to live, want 500", got)
	}
	if op, err := command.Parse(commandtest.List("RESTORE-ASKING", "k", "400", good, "REPLACE")); err != nil || string(op.Args[0]) != "restore" {
		t.Errorf("what MIGRATE sends is forwarded as %q, %v", op.Args, err)
	}
	if got := s.Call("RESTORE-ASKING", "k", "400", good, "REPLACE") + s.Call("PTTL", "k"); got != "OK400" {
		t.Errorf("what MIGRATE sends: got %s", got)
	}
	if got := s.Call("RESTORE", "k", "500", good, "REPLACE", "ABSTTL") + s.Call("EXISTS", "k"); got != "OK0" {
		t.Errorf("a time that is over: got %s, want that the key is gone", got)
	}
}

// Hashes with fields that expire come from Redis 7.4 and later in two forms, and from Valkey 9 in one. A field that has
// expired is dropped.
func TestRestoreOfFieldsThatExpire(t *testing.T) {
	const (
		past  = "\xe8\x03\x00\x00\x00\x00\x00\x00" // 1,000 ms since 1970
		later = "\x00\xd8\xc3\x2c\xbb\x03\x00\x00" // in 2100
	)
	for _, tt := range []struct {
		name, body string
		version    uint16
	}{
		{"each for itself", "\x18" + past + "\x03" + "\x00\x01a\x011" + "\x81\x00\x00\x03\xbb\x2c\xc3\xd4\x19\x01b\x012" + "\x01\x01c\x013", 12},
		{
			"as one string", "\x19" + past + "\x25" + "\x25\x00\x00\x00\x09\x00" + "\x81c\x02\x03\x01\xc3\xe8\x02" + "\x81b\x02\x02\x01\xf4" + later + "\x09" +
				"\x81a\x02\x01\x01\x00\x01" + "\xff", 13,
		},
		{"of Valkey", "\x16\x03" + "\x01a\x011" + strings.Repeat("\xff", 8) + "\x01b\x012" + later + "\x01c\x013" + past, 80},
	} {
		s := commandtest.NewStore(t)
		read := func() string {
			return s.Call("HMGET", "h", "a", "b", "c") + s.Call("HPEXPIRETIME", "h", "FIELDS", "3", "a", "b", "c")
		}
		want := `OK["1" "2" nil][-1 4102444800000 -2]`
		if got := s.Call("RESTORE", "h", "0", commandtest.Sealed(tt.body, tt.version)) + read(); got != want {
			t.Errorf("%s: got %s, want %s", tt.name, got, want)
		}
		dump := command.New("dump", []byte("h"))
		payload := string(s.Run(&dump).Bulk)
		if got := s.Call("RESTORE", "h", "0", payload, "REPLACE") + read(); got != want {
			t.Errorf("%s: got %s from DUMP, want %s", tt.name, got, want)
		}
	}
	s := commandtest.NewStore(t)
	s.Call("SET", "h", "v")
	if got := s.Call("RESTORE", "h", "0", commandtest.Sealed("\x18"+past+"\x01\x01\x01f\x01v", 12), "REPLACE") + s.Call("EXISTS", "h"); got != "OK0" {
		t.Errorf("all fields have expired: got %s, want that the key is gone", got)
	}
}

// TestRestoreChecksHeads changes numbers of payloads that hold a, 5 and b, behind which elements could get lost.
func TestRestoreChecksHeads(t *testing.T) {
	const (
		listpack = "\x0f\x00\x00\x00" + "\x03\x00" + "\x81a\x02" + "\x05\x01" + "\x81b\x02" + "\xff"
		ziplist  = "\x13\x00\x00\x00" + "\x0f\x00\x00\x00" + "\x03\x00" + "\x00\x01a" + "\x03\xf6" + "\x02\x01b" + "\xff"
		intset   = "\x02\x00\x00\x00" + "\x02\x00\x00\x00" + "\x05\x00" + "\x07\x00"
	)
	for _, tt := range []struct {
		name, body string
		numbers    []int // where those stand in it
	}{
		{"texts", "\x01\x03\x01a\xc0\x05\x01b", []int{1}},
		{"fields", "\x04\x02\x01a\x015\x01b\x016", []int{1}},
		{"scores", "\x05\x02\x01a" + strings.Repeat("\x00", 8) + "\x01b" + strings.Repeat("\x00", 8), []int{1}},
		{"listpack", "\x14\x0f" + listpack, []int{1, 2, 6, 10, 12, 15}},
		{"ziplist", "\x0a\x13" + ziplist, []int{1, 2, 6, 10, 12, 15, 17}},
		{"intset", "\x0b\x0c" + intset, []int{1, 2, 6}},
		{"old nodes", "\x0e\x02\x13" + ziplist + "\x13" + ziplist, []int{1, 2, 3, 7, 11}},
		{"nodes", "\x12\x02\x02\x0f" + listpack + "\x01\x01c", []int{1, 3, 4, 8, 20}},
	} {
		s := commandtest.NewStore(t)
		if got := s.Call("RESTORE", "k", "0", commandtest.Sealed(tt.body, 11)); got != "OK" {
			t.Errorf("%s: %s", tt.name, got)
		}
		for _, at := range tt.numbers {
			for _, change := range []int{-1, 1} {
				body := []byte(tt.body)
				body[at] += byte(change)
				if got := s.Call("RESTORE", "k", "0", commandtest.Sealed(string(body), 11), "REPLACE"); got != "ERR Bad data format" {
					t.Errorf("%s with byte %d changed by %d: got %s, and %s", tt.name, at, change, got, s.Call("OBJECT", "ENCODING", "k"))
				}
			}
		}
	}
}

// FuzzRestore restores what nobody has checked, under a right checksum, and what DUMP makes of any value.
func FuzzRestore(f *testing.F) {
	for _, tt := range dumped {
		data := commandtest.Payload(f, tt.payload)
		f.Add(data[:len(data)-10])
	}
	f.Add([]byte("\x00\xc3\x03\x0a\xff\xff\x00"))
	for _, calls := range commandtest.StreamCalls {
		s := commandtest.NewStore(f)
		for _, call := range calls {
			s.Call(strings.Fields(call)...)
		}
		dump := command.New("dump", []byte("k"))
		data := s.Run(&dump).Bulk
		f.Add(data[:len(data)-10])
	}
	f.Fuzz(func(t *testing.T, body []byte) {
		s := commandtest.NewStore(t)
		s.Call("RESTORE", "k", "0", commandtest.Sealed(string(body), 8))
		if n := len(s.Records["k"].Value); n > commandtest.MaxStoredBytes {
			t.Fatalf("%d bytes are restored", n)
		}
		if s.Call("TYPE", "k") == "stream" {
			dump := command.New("dump", []byte("k"))
			full := []string{"XINFO", "STREAM", "k", "FULL", "COUNT", "0"}
			want := s.Call(full...)
			if got := s.Call("RESTORE", "k", "0", string(s.Run(&dump).Bulk), "REPLACE") + s.Call(full...); got != "OK"+want {
				t.Fatalf("a stream comes back as %s, want %s", got, want)
			}
		}
		value := string(body[:min(len(body), commandtest.MaxStoredBytes)])
		s.Call("SET", "k", value)
		dump := command.New("dump", []byte("k"))
		if got := s.Call("RESTORE", "k", "0", string(s.Run(&dump).Bulk), "REPLACE"); got != "OK" || string(s.Records["k"].Value) != value {
			t.Fatalf("%q comes back as %q: %s", value, s.Records["k"].Value, got)
		}
	})
}

// The longest value that may be set may be restored, too, but not with millions of tiny elements.
func TestLimitOfRestore(t *testing.T) {
	const most = katakv.MaxValueBytes / 8
	many := binary.BigEndian.AppendUint32([]byte{1, 0x80}, most+1) // a list of empty strings
	many = rdb.Seal(append(many, make([]byte, most+1)...), 11)
	if got := commandtest.NewStore(t).Call("RESTORE", "k", "0", string(many)); !strings.Contains(got, "more than 8388608 elements") {
		t.Errorf("got %s", got)
	}
	limits := command.DefaultLimits()
	for more, fits := range []bool{true, false} {
		op := command.New("restore", []byte("k"), []byte("0"), rdb.NewString(make([]byte, limits.MaxValueBytes+more*20)).Payload())
		if err := limits.Check(&op); (err == nil) != fits {
			t.Errorf("%d bytes over the limit: %v", more*20, err)
		}
	}
}
