package httpapi

import (
	"bufio"
	"bytes"
	"encoding/base64"
	"encoding/json"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/kata"
)

// FuzzTarget takes any path and query, as far as net/http lets them through.
func FuzzTarget(f *testing.F) {
	for _, target := range []string{
		"/v1/kv/a", "/v1/kv/a/b", "/v1/kv/a%2Fb", "/v1/kv/", "/v1/kv//", "/v1/kv/%00%ff", "/v1/kv/k?x", "/v1/kv?prefix=a&start=%00&limit=7",
		"/v1/kv?limit=0", "/v1/kv?prefix=%zz", "/v1/kv?a;b", "/v1/kv?prefix=a&prefix=b", "/v1/kv/..", "/v1/kv?start=",
	} {
		f.Add(target)
	}
	f.Fuzz(func(t *testing.T, target string) {
		u, err := url.ParseRequestURI(target)
		if err != nil || !Owns(&http.Request{URL: u}) {
			return
		}
		if key, refusal := keyOf(u, Path, nil); refusal == nil && u.EscapedPath() != Path {
			again, err := url.ParseRequestURI(Path + "/" + url.PathEscape(string(key)))
			if err != nil {
				t.Fatalf("key %q cannot be named: %v", key, err)
			}
			got, refusal := keyOf(again, Path, nil)
			if refusal != nil || !bytes.Equal(got, key) || len(key) == 0 || len(key) > katakv.MaxKeyBytes {
				t.Fatalf("got %q, %v; want %q", got, refusal, key)
			}
		}
		ask, refusal := listingOf(u.RawQuery, katakv.MaxFeatureLevel)
		if refusal != nil {
			if refusal.Message == "" {
				t.Fatal("refused without a word")
			}
			return
		}
		for _, key := range [][]byte{nil, {}, []byte("k"), {0xff, '&', '='}, ask.After} {
			next, err := url.ParseRequestURI(ask.nextLink(key))
			if err != nil {
				t.Fatalf("next %q: %v", ask.nextLink(key), err)
			}
			got, refusal := listingOf(next.RawQuery, katakv.MaxFeatureLevel)
			if refusal != nil || !bytes.Equal(got.After, key) || (got.After == nil) != (key == nil) || !bytes.Equal(got.Prefix, ask.Prefix) || got.Limit != ask.Limit {
				t.Fatalf("next of %+v behind %q: got %+v, %v", ask, key, got, refusal)
			}
		}
	})
}

// FuzzConditions takes any header. The shard's condition for it is well formed, and no weaker than the headers.
func FuzzConditions(f *testing.F) {
	for _, tag := range []string{"", "*", `"4711-0"`, `W/"4711-0"`, `"4711-0", "4712-0"`, `"x"`, `""`, `"`, `"8796093022207-1048575"`, "4711-0"} {
		f.Add(tag, "", true, false, true)
		f.Add("", tag, false, true, true)
		f.Add(tag, tag, true, true, false)
	}
	f.Fuzz(func(t *testing.T, match, noneMatch string, hasMatch, hasNoneMatch, put bool) {
		h := http.Header{}
		if hasMatch {
			h.Add("If-Match", match)
		}
		if hasNoneMatch {
			h.Add("If-None-Match", noneMatch)
		}
		p, refusal := writePreconditionsOf(h)
		if refusal != nil {
			return
		}
		c := p.firstCondition(!put)
		var op command.Operation
		if put {
			op = kata.SetRecord([]byte("k"), nil, c, kata.Expiry{})
		} else {
			op = kata.DeleteRecord([]byte("k"), c)
		}
		if err := op.Check(); err != nil {
			t.Fatalf("%v: %v", h, err)
		}
		if c.Always() != (!hasMatch && !hasNoneMatch) {
			t.Fatalf("%v: got %+v", h, c)
		}
		for _, revision := range []katakv.Revision{0, katakv.NewRevision(4711, 0), c.Revision} {
			if revision != katakv.MaxRevision && c.Holds(revision) && !p.hold(revision) {
				t.Fatalf("%v is sent as %+v, which also holds at %v", h, c, revision)
			}
		}
		named := c.Revision == 0 || c.Revision == katakv.MaxRevision || strings.Contains(match, `"`+c.Revision.String()+`"`)
		if !named {
			t.Fatalf("%q is accepted as %v, which it does not name", match, c.Revision)
		}
	})
}

// FuzzTransactionBody takes any body. What is accepted is a transaction that another node understands.
func FuzzTransactionBody(f *testing.F) {
	for _, body := range []string{
		`{"if":[{"key":"a","revision":"12-0"},{"keyBase64":"/w==","absent":true}],"do":[{"put":{"key":"a","value":"1","ttl":"30s"}},{"get":{"key":"a"}}]}`,
		`{"do":[{"add":{"key":"","by":-9223372036854775808}},{"append":{"key":"a","valueBase64":""}},{"delete":{"key":"a"}},{"persist":{"key":"a"}}]}`,
		`{"do":[{"expire":{"key":"a","expires":"9999-12-31T23:59:59Z"}},{"expire":{"key":"a","ttl":"2562047h"}},{"put":{"key":"a","value":"","ttl":"keep"}}]}`,
		`{"do":[{"run":["HSET","k","f",{"base64":"/w=="}]},{"run":["blmpop",0.5,1,"k","LEFT"]},{"run":["KATA","TYPE","k"]}]}`,
		`{"do":[{"run":["EVAL","return redis.call('get', KEYS[1])",1,"k"]},{"run":["ZADD","k","nx",-1e3,""]},{"run":["SORT","k","by","*->f","get","#"]}]}`,
		`{"if":[{"key":"a","value":"=/"},{"key":"a","notValueBase64":""},{"key":"a","atLeast":-1},{"key":"","present":true}]}`,
		`{"do":[{}]}`, `{"do":null}`, `[`, "", "\xff",
	} {
		f.Add([]byte(body))
	}
	f.Fuzz(func(t *testing.T, body []byte) {
		transaction, steps, refusal := parseTransaction(body)
		if refusal != nil {
			if refusal.Message == "" {
				t.Fatal("refused without a word")
			}
			return
		}
		counted, _ := countSteps(body) // an empty list or a repeated field counts too
		if parsed := len(steps) + len(transaction.Watched); counted < parsed {
			t.Fatalf("counted %d of %d steps", counted, parsed)
		}
		transaction.DB, transaction.RollsBack = 1, true
		op, oneSlot := transaction.Operation()
		if !oneSlot || len(steps) != len(transaction.Commands) {
			t.Fatalf("%d steps, %d commands, one slot %v", len(steps), len(transaction.Commands), oneSlot)
		}
		got, _, err := command.DecodeOperation(command.AppendOperation(nil, &op))
		if long := len(body) > katakv.MaxKeyBytes; err != nil && !long {
			t.Fatalf("another node refuses it: %v", err)
		} else if err == nil && len(got.Args) != len(op.Args) {
			t.Fatalf("another node takes %q for %q", op.Args, got.Args)
		}
	})
}

// FuzzRecord writes any record: its line is JSON, and the record can be read out of it.
func FuzzRecord(f *testing.F) {
	for _, s := range []string{"", "user:1", "\xff\x00", "é\u2028\x7f", "a\"b\\c\nd\x1f", "\xed\xa0\x80", "</script>"} {
		f.Add([]byte(s), []byte(s+s))
	}
	f.Fuzz(func(t *testing.T, key, value []byte) {
		var buffer bytes.Buffer
		out := bufio.NewWriterSize(&buffer, 16)
		writeRecord(out, &kata.Record{Key: key, Value: value, Revision: 7 << 20})
		if err := out.Flush(); err != nil {
			t.Fatal(err)
		}
		var got map[string]string
		if err := json.Unmarshal(buffer.Bytes(), &got); err != nil || strings.Contains(buffer.String(), "\n") {
			t.Fatalf("%q: %v", buffer.String(), err)
		}
		for name, want := range map[string][]byte{"key": key, "value": value} {
			text, plain := got[name]
			if !plain {
				decoded, err := base64.StdEncoding.DecodeString(got[name+"Base64"])
				if err != nil {
					t.Fatal(err)
				}
				text = string(decoded)
			}
			if text != string(want) {
				t.Fatalf("%s: got %q, want %q", name, text, want)
			}
		}
		if got["revision"] != "7-0" || len(got) != 3 {
			t.Fatalf("got %v", got)
		}
	})
}

// FuzzHeaders takes any Idempotency-Key and level. What is accepted keeps its limits, and an id written as a string of
// structured fields is the same id.
func FuzzHeaders(f *testing.F) {
	for _, text := range []string{"", "order-17", `"order-17"`, `"a\"b\\"`, `"`, `"a"b`, `"\a"`, strings.Repeat("x", 129), "\xff", `""`} {
		f.Add(text, "bounded 500ms")
		f.Add("id", text)
	}
	for _, level := range []string{"strong", "Strong replica", "session", "bounded", "bounded 1h", "bounded 0", "eventual replica", "\xff"} {
		f.Add("id", level)
	}
	f.Fuzz(func(t *testing.T, id, level string) {
		if idempotent, refusal := requestIDOf(http.Header{headerRequestID: {id}}); refusal == nil {
			op := kata.DeleteRecord([]byte("k"), kata.Condition{})
			op.Idempotent = idempotent
			if err := op.Check(); err != nil || idempotent == nil {
				t.Fatalf("%q: %v", id, err)
			}
			quoted := `"` + strings.NewReplacer(`\`, `\\`, `"`, `\"`).Replace(string(idempotent.ID)) + `"`
			again, refusal := requestIDOf(http.Header{headerRequestID: {quoted}})
			if refusal == nil && !bytes.Equal(again.ID, idempotent.ID) {
				t.Fatalf("%q is the id %q, and %s another one, %q", id, idempotent.ID, quoted, again.ID)
			}
		}
		r := &http.Request{URL: &url.URL{}, Header: http.Header{headerConsistency: {level}}}
		c, refusal := consistencyOf(r, katakv.Consistency{})
		r = &http.Request{URL: &url.URL{RawQuery: url.Values{paramConsistency: {level}}.Encode()}}
		c2, refusal2 := consistencyOf(r, katakv.Consistency{})
		if c != c2 || (refusal == nil) != (refusal2 == nil) {
			t.Fatalf("%q: as a header %v, %v, as a parameter %v, %v", level, c, refusal, c2, refusal2)
		}
		if refusal == nil && !c.Valid() {
			t.Fatalf("%q is accepted as %+v", level, c)
		}
	})
}

func TestCountStepsSkipsValues(t *testing.T) {
	body := `{"if":[{"key":"a,\"],","absent":true}],"do":[{"put":{"key":"\\","value":"[{,,"}},{"run":["GET","a"]}]}`
	if steps, args := countSteps([]byte(body)); steps != 3 || args != 1 {
		t.Errorf("got %d steps and %d arguments, want 3 and 1", steps, args)
	}
}
