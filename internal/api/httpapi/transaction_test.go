package httpapi_test

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/url"
	"strings"
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/httpapi"
	"github.com/katakv/katakv/internal/base/feature"
	"github.com/katakv/katakv/internal/store/command"
)

// TestTransactions executes the same on keys of one slot, and of several.
func TestTransactions(t *testing.T) {
	for _, tag := range []string{"{u}", ""} {
		t.Run(tag, func(t *testing.T) { testTransaction(t, tag) })
	}
}

func testTransaction(t *testing.T, tag string) {
	d := open(t, httpapi.Config{})
	binary := base64.StdEncoding.EncodeToString([]byte(tag + "\xff"))
	tagged := strings.NewReplacer("{u}", tag, "BINARY", binary)
	revision := strings.Trim(d.ask("PUT", "/v1/kv/"+url.PathEscape(tag)+"credit", "10").header.Get("ETag"), `"`)
	spend := tagged.Replace(fmt.Sprintf(`{"if": [{"key": "{u}credit", "revision": %q}, {"keyBase64": "BINARY", "absent": true}], "do": [
		{"add": {"key": "{u}credit", "by": -3}}, {"add": {"key": "{u}spent"}},
		{"append": {"key": "{u}log", "value": "-3;"}},
		{"put": {"keyBase64": "BINARY", "valueBase64": "AP8=", "ttl": "30s"}},
		{"get": {"keyBase64": "BINARY"}}, {"get": {"key": "{u}none"}},
		{"Add": {"key": "{u}count", "by": 2}, "get": null},
		{"expire": {"key": "{u}log", "expires": "2030-01-31T12:00:00Z"}}, {"persist": {"key": "{u}log"}}, {"expire": {"key": "{u}none", "ttl": "1s"}},
		{"delete": {"key": "{u}log"}}]}`, revision))
	for _, what := range []string{"first", "retry"} {
		a := d.ask("POST", "/v1/kv", spend, "Idempotency-Key", "spend-1", "Kata-Consistency", "eventual")
		a.want(t, what, 200, "")
		a.wantHeaders(t, what, "Kata-Level", "strong", "Kata-Age-Ms", "0")
		if oneShard := a.header.Get("Kata-Shard") != ""; oneShard != (tag != "") || a.header.Get("Kata-Session") == "" {
			t.Errorf("%s: the headers are %v", what, a.header)
		}
		var body struct{ Results []any }
		if err := json.Unmarshal([]byte(a.body), &body); err != nil {
			t.Fatalf("%s: %v: %s", what, err, a.body)
		}
		var got []string
		for _, result := range body.Results {
			text, _ := json.Marshal(result)
			got = append(got, string(text))
		}
		revision := body.Results[3].(map[string]any)["revision"]
		want := []string{
			`{"sum":7}`, `{"sum":1}`, `{"bytes":3}`, fmt.Sprintf(`{"revision":%q}`, revision),
			fmt.Sprintf(`{"expires":"1970-01-01T00:00:30.000Z","keyBase64":%q,"revision":%q,"valueBase64":"AP8="}`, binary, revision), `null`,
			`{"sum":2}`,
			`{"found":true}`, `{"persisted":true}`, `{"found":false}`, `{"deleted":true}`,
		}
		if strings.Join(got, "\n") != strings.Join(want, "\n") {
			t.Errorf("%s: got\n%s\nwant\n%s", what, strings.Join(got, "\n"), strings.Join(want, "\n"))
		}
	}
	d.ask("POST", "/v1/kv", spend).want(t, "another one", 412, "condition-failed")
	for _, what := range []string{"another one with an id", "again, when the conditions hold"} {
		d.ask("POST", "/v1/kv", tagged.Replace(`{"if":[{"key":"{u}spent","absent":true}],"do":[{"add":{"key":"{u}credit"}}]}`), "Idempotency-Key", "spend-2").
			want(t, what, 412, "condition-failed")
		d.ask("DELETE", "/v1/kv/"+url.PathEscape(tag)+"spent", "")
	}
	d.ask("GET", "/v1/kv/"+url.PathEscape(tag)+"credit", "").want(t, "the credit", 200, "7")
	d.ask("POST", "/v1/kv", tagged.Replace(`{"do":[{"add":{"key":"{u}credit"}},{"put":{"key":"{u}spent","value":"5"}}]}`), "Idempotency-Key", "spend-1").
		want(t, "the id again", 422, "reused")
	d.ask("POST", "/v1/kv", tagged.Replace(`{"if":[{"key":"{u}credit","absent":true},{"key":"{u}x","absent":true}]}`)).want(t, "conditions alone", 412, "")

	// The empty key and values, and the largest.
	large := strings.Repeat("x", maxValueBytes)
	d.ask("POST", "/v1/kv", tagged.Replace(`{"do":[{"put":{"key":"{u}","value":""}},{"put":{"key":"{u}large","value":"`+large+`"}}]}`)).want(t, "large", 200, "")
	read := tagged.Replace(`{"do":[{"get":{"key":"{u}"}},{"get":{"key":"{u}large"}}]}`)
	d.ask("POST", "/v1/kv", read, "Idempotency-Key", "only-reads").want(t, "an empty value", 200, `"value":""`)
	d.ask("POST", "/v1/kv", read).want(t, "a large value", 200, `"value":"`+large+`"`)
	d.ask("POST", "/v1/kv", tagged.Replace(`{"do":[{"get":{"key":"{u}large"}},{"add":{"key":"{u}credit"}}]}`), "Idempotency-Key", "too-much").
		want(t, "a large value with an id", 413, "not-applied")
	d.ask("GET", "/v1/kv/"+url.PathEscape(tag)+"credit", "").want(t, "the credit", 200, "7")
}

func TestTransactionInADatabase(t *testing.T) {
	d := open(t, httpapi.Config{})
	d.ask("POST", "/v1/kv?database=1", `{"do":[{"put":{"key":"a","value":""}},{"put":{"key":"b","value":"<&>é"}},{"get":{"key":"b"}}]}`).
		want(t, "any keys of a database", 200, `"value":"<&>é"`)
	d.ask("GET", "/v1/kv/a?database=1", "").want(t, "the other database", 200, "")
}

func TestTransactionsAreRefused(t *testing.T) {
	d := open(t, httpapi.Config{})
	large := strings.Repeat("x", maxValueBytes+1)
	for body, want := range map[string]string{
		"": "400 the body is not a valid transaction", "{}": "400 the transaction is empty", "[]": "400 the body is not a valid transaction: found an array", `{"do":[]} x`: "400 unexpected data after the JSON value",
		`{"do":[{"get":{"key":"\xff"}}]}`:                                       "400 the body is not valid UTF-8",
		`{"do":[{"get":{"key":"a"}},{}]}`:                                       "400 operation 2: name one of",
		`{"do":[{"get":{"key":"a"},"delete":{"key":"a"}}]}`:                     "400 operation 1: name one of",
		`{"do":[{"get":{"key":"a","value":"1"}}]}`:                              "400 operation 1: unknown field",
		`{"do":[{"set":{"key":"a"}}]}`:                                          "400 operation 1: name one of get, put, delete, append, add, expire, persist and run",
		`{"do":[{"get":{}}]}`:                                                   "400 operation 1: give either key or keyBase64",
		`{"do":[{"put":{"key":"a"}}]}`:                                          "400 operation 1: give either value or valueBase64",
		`{"do":[{"put":{"key":"a","value":"1","ttl":"1"}}]}`:                    "400 operation 1: ttl",
		`{"do":[{"expire":{"key":"a"}}]}`:                                       "400 operation 1: the expiry is missing",
		`{"do":[{"expire":{"key":"a","ttl":"keep"}}]}`:                          "400 operation 1: the expiry is missing",
		`{"do":[{"add":{"key":"a","by":1.5}}]}`:                                 "400 operation 1: found the number 1.5",
		`{"do":[{"put":{"key":"a","value":"1","if":"x"}}]}`:                     `400 unknown field`,
		`{"if":[{"key":"a"}]}`:                                                  "400 condition 1: give one of revision",
		`{"if":[{"key":"a","revision":"x"}]}`:                                   "400 condition 1:",
		`{"do":[{"put":{"key":"a","value":"` + large + `"}}]}`:                  "413 over the limit",
		`{"do":[{"get":{"key":"` + large[:katakv.MaxKeyBytes+1] + `"}}]}`:       "413 over the limit",
		`{"if":[{"key":"` + large[:katakv.MaxKeyBytes+1] + `","absent":true}]}`: "413 over the limit",
	} {
		var status int
		_, _ = fmt.Sscan(want, &status)
		d.ask("POST", "/v1/kv", strings.ReplaceAll(body, `\xff`, "\xff")).want(t, clip(body), status, want[4:])
	}
	d.ask("POST", "/v1/kv", strings.Repeat(" ", katakv.MaxValueBytes/2+1)).want(t, "a large body", 413, "the transaction exceeds 32 MiB of JSON")
	d.ask("POST", "/v1/kv?ttl=1s", "").want(t, "a parameter", 400, "takes no parameter")
	d.ask("POST", "/v1/kv", "", "If-Match", "*").want(t, "a header", 400, `under \"if\"`)

	d.node.topology.Map.FeatureLevel = feature.LenientBloomOptions - 1
	d.ask("POST", "/v1/kv", `{"do":[{"run":["BF.INSERT","a","ITEM","x"]}]}`).want(t, "a newer option", 501, "needs feature level 17")

	const write = `{"do":[{"put":{"key":"a","value":"1"}}]}`
	for _, err := range []*katakv.Error{{Code: katakv.CodeUnknown, Message: "lost"}, {Code: katakv.CodeTryAgain, Message: "full"}} {
		d.node.before = func(*command.Operation) *command.Reply {
			reply := command.ErrorReply(err)
			return &reply
		}
		a := d.ask("POST", "/v1/kv", write)
		a.want(t, err.Message, err.Status(), err.Message)
		if unknown := strings.Contains(a.body, `"outcome":"unknown"`); unknown != (err.Code == katakv.CodeUnknown) {
			t.Errorf("got %s", a.body)
		}
	}
}
