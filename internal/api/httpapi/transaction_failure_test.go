package httpapi_test

import (
	"fmt"
	"net/url"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/api/httpapi"
	"github.com/katakv/katakv/internal/base/feature"
)

// bank is an API with a few keys. In its requests, @ stands for a hash tag, which may be empty.
type bank struct {
	*testAPI
	tag string
}

// inEachPlacement runs a test on keys of one slot, and on keys of several shards.
func inEachPlacement(t *testing.T, test func(*testing.T, bank)) {
	for _, tag := range []string{"{t}", ""} {
		t.Run("tag "+tag, func(t *testing.T) {
			b := bank{open(t, httpapi.Config{}), tag}
			b.post(`{"do":[{"put":{"key":"@a","value":"10"}},{"put":{"key":"@b","value":"word"}},
				{"put":{"key":"@empty","value":""}},{"run":["HSET","@hash","f","v"]}]}`, "", 200, "")
			test(t, b)
		})
	}
}

func (b bank) post(body, id string, status int, words string) {
	b.t.Helper()
	var headers []string
	if id != "" {
		headers = []string{"Idempotency-Key", id}
	}
	a := b.ask("POST", "/v1/kv", strings.ReplaceAll(body, "@", b.tag), headers...)
	a.want(b.t, clip(body), status, strings.ReplaceAll(words, "@", b.tag))
}

// revision returns the revision of a key, in quotes, and checks its value.
func (b bank) revision(key, value string) string {
	b.t.Helper()
	a := b.ask("GET", "/v1/kv/"+url.PathEscape(b.tag+key), "")
	if a.body != value {
		b.t.Errorf("%s is %q, want %q", key, a.body, value)
	}
	return a.header.Get("ETag")
}

const debit = `{"add":{"key":"@a","by":-3}}`

func TestFailedOperationRollsBack(t *testing.T) {
	inEachPlacement(t, func(t *testing.T, b bank) {
		before := b.revision("a", "10")
		for i, tt := range []struct {
			operation string
			status    int
			code, key string
		}{
			{`{"add":{"key":"@b"}}`, 400, "invalid", "b"},
			{`{"get":{"key":"@hash"}}`, 409, "wrong-type", "hash"},
			{`{"run":["KATA","SET","@b","x","IF","ABSENT"]}`, 412, "condition-failed", "b"},
			{`{"run":["KATA","DEL","@b","IF","=other"]}`, 412, "condition-failed", "b"},
			{`{"run":["KATA","JSON.SET","@doc","$","1","IF","PRESENT"]}`, 412, "condition-failed", "doc"},
			{`{"run":["EVAL","return redis.error_reply('NO way')",1,"@b"]}`, 400, "script", "b"},
		} {
			for _, id := range []string{"", fmt.Sprint("id", i), fmt.Sprint("id", i)} {
				body := `{"do":[` + debit + `,` + tt.operation + `,{"delete":{"key":"@empty"}}]}`
				b.post(body, id, tt.status, `"code":"`+tt.code+`"`)
				b.post(body, id, tt.status, `"outcome":"not-applied","operation":2,"key":"@`+tt.key+`"}`)
			}
		}
		b.post(`{"do":[{"get":{"key":"@a"}},{"get":{"key":"@hash"}}]}`, "", 409, `"operation":2`)
		b.post(`{"do":[{"add":{"key":"@b"}},{"add":{"key":"@hash"}},{"add":{"key":"@empty"}}]}`, "", 400, `"operation":1`)
		if after := b.revision("a", "10"); after != before {
			t.Errorf("the revision was %s, and is %s", before, after)
		}
		b.revision("b", "word")
		b.revision("empty", "")
		// These change nothing, and are no failures.
		b.post(`{"do":[`+debit+`,{"delete":{"key":"@none"}},{"run":["KATA","DEL","@none"]},{"run":["SET","@b","x","NX"]}]}`,
			"", 200, `{"sum":7}`)
	})
}

func TestRetriesOfConditionalTransactions(t *testing.T) {
	inEachPlacement(t, func(_ *testing.T, b bank) {
		transfer := func(revision string) string {
			return `{"if":[{"key":"@a","revision":` + revision + `}],"do":[` + debit + `,{"add":{"key":"@c","by":3}}]}`
		}
		stale := b.revision("a", "10")
		b.post(`{"do":[{"add":{"key":"@a"}}]}`, "", 200, "")
		b.post(transfer(stale), "transfer", 412, `"condition":1,"key":"@a"`)
		b.post(transfer(b.revision("a", "11")), "transfer", 200, `{"sum":8}`)
		// From now on the id has its result, whatever the conditions.
		b.post(transfer(b.revision("a", "8")), "transfer", 200, `{"sum":8}`)
		b.post(transfer(stale), "transfer", 200, `{"sum":8}`)
		b.post(`{"do":[{"add":{"key":"@a"}},{"add":{"key":"@c"}}]}`, "transfer", 422, "reused")
		b.revision("a", "8")
		b.revision("c", "3")

		// A delayed attempt must not commit after its client was told of the failure.
		failing := `{"do":[` + debit + `,{"add":{"key":"@b"}}]}`
		b.post(failing, "late", 400, `"operation":2`)
		b.post(`{"do":[{"put":{"key":"@b","value":"0"}}]}`, "", 200, "")
		b.post(failing, "late", 400, `"operation":2`)
		b.revision("a", "8")
		b.post(`{"do":[`+debit+`,{"add":{"key":"@b","by":3}}]}`, "late", 200, `{"sum":5}`)
	})
}

func TestConditionsOnValues(t *testing.T) {
	inEachPlacement(t, func(_ *testing.T, b bank) {
		long := strings.Repeat("x", 64<<10)
		b.post(`{"do":[{"put":{"key":"@long","value":"`+long+`"}},{"put":{"key":"@odd","value":"=1/2/\u0000"}}]}`, "", 200, "")
		commits := 0
		for condition, holds := range map[string]bool{
			`"a","value":"10"`: true, `"a","value":"11"`: false, `"a","value":"1"`: false, `"a","valueBase64":"MTA="`: true,
			`"empty","value":""`: true, `"none","value":""`: false, `"hash","value":"v"`: false,
			`"odd","value":"=1/2/\u0000"`: true, `"long","value":"` + long + `"`: true, `"long","value":"` + long[1:] + `y"`: false,
			`"a","notValue":"10"`: false, `"a","notValue":"11"`: true, `"a","notValueBase64":"MTA="`: false,
			`"none","notValue":""`: true, `"hash","notValue":"v"`: false,
			`"a","atLeast":10`: true, `"a","atLeast":11`: false, `"a","atLeast":9`: true,
			`"a","atMost":10`: true, `"a","atMost":9`: false, `"a","atMost":100`: true,
			`"none","atLeast":0`: true, `"none","atLeast":1`: false, `"none","atMost":-1`: false,
			`"b","atMost":5`: false, `"empty","atLeast":0`: false, `"hash","atLeast":0`: false, `"long","atMost":0`: false,
			`"hash","present":true`: true, `"none","present":true`: false, `"a","absent":true`: false,
		} {
			body := `{"if":[{"key":"@b","present":true},{"key":"@` + condition[1:] + `}],"do":[{"add":{"key":"@count"}}]}`
			if holds {
				commits++
				b.post(body, "", 200, "")
				continue
			}
			key, _, _ := strings.Cut(condition[1:], `"`)
			b.post(body, "", 412, `"condition":2,"key":"@`+key+`"}`)
		}
		b.revision("count", fmt.Sprint(commits))
		b.post(`{"if":[{"keyBase64":"/w==","present":true}]}`, "", 412, `"condition":1,"keyBase64":"/w=="}`)
		b.post(`{"if":[{"key":"","present":true}]}`, "", 412, `"condition":1,"key":""}`)
		b.post(`{"if":[{"key":"@a","value":"`+long+`x"}]}`, "", 413, "condition 1: a condition compares at most 64 KiB")
		b.post(`{"if":[{"key":"@a","atLeast":1,"atMost":20}]}`, "", 400, "condition 1: give one of")
		b.post(`{"do":[{"run":["KATA","JSON.SET","@doc","$","1","IF","=1"]}]}`, "", 400, "cannot compare the value of a document")
	})
}

// Older nodes cannot roll back, so transactions work as they do there.
func TestTransactionsDuringAnUpgrade(t *testing.T) {
	inEachPlacement(t, func(_ *testing.T, b bank) {
		b.node.topology.Map.FeatureLevel = feature.Rollbacks - 1
		for _, body := range []string{
			`{"if":[{"key":"@a","value":"10"}],"do":[` + debit + `]}`,
			`{"do":[{"run":["KATA","SET","@a","x","IF","=10"]}]}`,
		} {
			b.post(body, "", 501, "needs feature level 17, but the cluster is at 16")
		}
		b.revision("a", "10")
		b.post(`{"if":[{"key":"@b","absent":true}],"do":[`+debit+`]}`, "", 412, "condition-failed")
		b.post(`{"do":[`+debit+`,{"add":{"key":"@b"}}]}`, "", 200, `{"error":{"code":"invalid"`)
		b.revision("a", "7")
		b.post(`{"if":[{"key":"@c","absent":true}],"do":[{"put":{"key":"@c","value":"1"}},{"delete":{"key":"@b"}}]}`, "", 200, "")
	})
}
