package server

import (
	"strconv"
	"strings"
	"time"

	"github.com/katakv/katakv/internal/base/resp"
	"github.com/katakv/katakv/internal/store/syntax"
)

// maxSleep bounds DEBUG SLEEP.
const maxSleep = time.Minute

// debugSleep blocks only this connection. It ends early when the server stops.
func (r *request) debugSleep() {
	seconds, err := strconv.ParseFloat(string(r.args[2]), 64)
	if err != nil || !(seconds >= 0 && seconds <= maxSleep.Seconds()) {
		r.fail("seconds are a number from 0 to 60")
		return
	}
	r.server.pause(time.Duration(seconds * float64(time.Second)))
	r.ok()
}

func (r *request) debugError() { r.w.Error(string(r.args[2])) }

// debugProtocol returns the same values as Redis.
func (r *request) debugProtocol() {
	switch strings.ToLower(string(r.args[2])) {
	case "string":
		r.w.BulkString("Hello World")
	case "integer":
		r.w.Int(12345)
	case "double":
		r.w.Double(3.141)
	case "bignum":
		r.bigNumber("1234567999999999999999999999999999999")
	case "null":
		r.w.Null()
	case "array":
		r.w.ArrayHeader(3)
		r.threeNumbers()
	case "set":
		r.w.SetHeader(3)
		r.threeNumbers()
	case "map":
		r.w.MapHeader(3)
		for i := range 3 {
			r.w.Int(int64(i))
			r.w.Bool(i == 1)
		}
	case "attrib":
		if r.w.Protocol() >= resp.Protocol3 {
			r.w.Raw([]byte("|1\r\n")) // an attribute of the reply that follows
			r.w.BulkString("key-popularity")
			r.w.ArrayHeader(2)
			r.w.BulkString("key:123")
			r.w.Int(90)
		}
		r.w.BulkString("Some real reply following the attribute")
	case "push":
		if r.w.Protocol() < resp.Protocol3 {
			r.fail("RESP2 is not supported by this command")
			return
		}
		r.w.PushHeader(2)
		r.w.BulkString("server-cpu-usage")
		r.w.Int(42)
		r.w.BulkString("Some real reply following the push reply")
	case "verbatim":
		r.w.Verbatim("txt", "This is a verbatim\nstring")
	case "true":
		r.w.Bool(true)
	case "false":
		r.w.Bool(false)
	default:
		r.fail("Wrong protocol type name. Please use one of the following: " +
			"string|integer|double|bignum|null|array|set|map|attrib|push|verbatim|true|false")
	}
}

// bigNumber writes an integer of any size: in RESP2 as a bulk string.
func (r *request) bigNumber(digits string) {
	if r.w.Protocol() < resp.Protocol3 {
		r.w.BulkString(digits)
		return
	}
	r.w.Raw([]byte("(" + digits + "\r\n"))
}

func (r *request) threeNumbers() {
	for i := range 3 {
		r.w.Int(int64(i))
	}
}

func (r *request) emptyList() { r.w.ArrayHeader(0) }

// lastSave is LASTSAVE. It returns the present time, because acknowledged writes are on disk at once.
func (r *request) lastSave() { r.w.Int(r.server.config.Now().Unix()) }

// waitAOF is WAITAOF. It returns at once: acknowledged writes are on the disks of a majority, one of which counts as
// the local one.
func (r *request) waitAOF() {
	local, ok1 := syntax.ParseInt(r.args[1])
	replicas, ok2 := syntax.ParseInt(r.args[2])
	timeout, ok3 := syntax.ParseInt(r.args[3])
	switch {
	case !ok1:
		r.fail(notInteger)
	case local < 0 || local > 1:
		r.fail("value is out of range, value must between 0 and 1")
	case !ok2 || replicas < 0:
		r.fail("value is out of range, must be positive")
	case !ok3:
		r.fail("timeout is not an integer or out of range")
	case timeout < 0:
		r.fail("timeout is negative")
	default:
		r.w.ArrayHeader(2)
		r.w.Int(1)
		r.w.Int(int64(r.topology.Map.Settings.Replicas / 2))
	}
}

// lolwut is LOLWUT [VERSION version]. The drawing shows three replicas with the same state.
func (r *request) lolwut() {
	r.w.Verbatim("txt", `
   ___       ___       ___
  |   |-----|   |-----|   |
  | # |     | # |     | # |
  |___|     |___|     |___|

KataKV ver. `+r.server.config.Version+", as Redis ver. "+RedisVersion+"\n")
}
