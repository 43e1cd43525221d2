package server

import (
	"strconv"
	"strings"
	"time"

	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/base/resp"
)

// maxSleep bounds DEBUG SLEEP.
const maxSleep = time.Minute

// debugSleep answers DEBUG SLEEP seconds. Unlike in Redis, it blocks only this connection. It ends early when the
// server stops.
func (r *request) debugSleep() {
	seconds, err := strconv.ParseFloat(string(r.Args[2]), 64)
	// The negated form also rejects NaN.
	if err != nil || !(seconds >= 0 && seconds <= maxSleep.Seconds()) {
		r.Fail("seconds must be a number from 0 to 60")
		return
	}
	clock.SleepUnless(r.server.ctx.Done(), time.Duration(seconds*float64(time.Second)))
	r.OK()
}

func (r *request) debugError() { r.W.Error(string(r.Args[2])) }

// debugProtocol answers DEBUG PROTOCOL type with a sample reply of that RESP type, for testing client libraries. The
// values are the same as in Redis.
func (r *request) debugProtocol() {
	switch strings.ToLower(string(r.Args[2])) {
	case "string":
		r.W.BulkString("Hello World")
	case "integer":
		r.W.Int(12345)
	case "double":
		r.W.Double(3.141)
	case "bignum":
		r.bigNumber("1234567999999999999999999999999999999")
	case "null":
		r.W.Null()
	case "array":
		r.W.ArrayHeader(3)
		r.threeNumbers()
	case "set":
		r.W.SetHeader(3)
		r.threeNumbers()
	case "map":
		r.W.MapHeader(3)
		for i := range 3 {
			r.W.Int(int64(i))
			r.W.Bool(i == 1)
		}
	case "attrib":
		if r.W.Protocol() >= resp.Protocol3 {
			r.W.Raw([]byte("|1\r\n")) // an attribute of the reply that follows
			r.W.BulkString("key-popularity")
			r.W.ArrayHeader(2)
			r.W.BulkString("key:123")
			r.W.Int(90)
		}
		r.W.BulkString("Some real reply following the attribute")
	case "push":
		if r.W.Protocol() < resp.Protocol3 {
			r.Fail("RESP2 is not supported by this command")
			return
		}
		r.W.PushHeader(2)
		r.W.BulkString("server-cpu-usage")
		r.W.Int(42)
		r.W.BulkString("Some real reply following the push reply")
	case "verbatim":
		r.W.Verbatim("txt", "This is a verbatim\nstring")
	case "true":
		r.W.Bool(true)
	case "false":
		r.W.Bool(false)
	default:
		r.Fail("Wrong protocol type name. Please use one of the following: " +
			"string|integer|double|bignum|null|array|set|map|attrib|push|verbatim|true|false")
	}
}

// bigNumber writes an integer of any size: in RESP2 as a bulk string.
func (r *request) bigNumber(digits string) {
	if r.W.Protocol() < resp.Protocol3 {
		r.W.BulkString(digits)
		return
	}
	r.W.Raw([]byte("(" + digits + "\r\n"))
}

func (r *request) threeNumbers() {
	for i := range 3 {
		r.W.Int(int64(i))
	}
}

// lolwut is LOLWUT [VERSION version]. The drawing shows three replicas with the same state.
func (r *request) lolwut() {
	r.W.Verbatim("txt", `
   ___       ___       ___
  |   |-----|   |-----|   |
  | # |     | # |     | # |
  |___|     |___|     |___|

KataKV ver. `+r.server.config.Version+", as Redis ver. "+RedisVersion+"\n")
}
