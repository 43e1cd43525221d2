package httpapi_test

import (
	"encoding/json"
	"fmt"
	"net/url"
	"strings"
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/httpapi"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/txn"
)

// items is a page.
type items struct {
	Key, Type, Revision, Next string
	Elements, ValueBytes      int
	Items                     []struct {
		Index                    int
		ID                       string
		Field, Value, Member     *string
		FieldBase64, ValueBase64 []byte
		MemberBase64             []byte
		Score                    any
	}
}

func parseItems(t *testing.T, a answer) items {
	t.Helper()
	var page items
	if err := json.Unmarshal([]byte(a.body), &page); err != nil || a.status != 200 {
		t.Fatalf("got %d, %v: %.300s", a.status, err, a.body)
	}
	return page
}

// run executes commands on a key, each of which must be answered without an error.
func (d *testAPI) run(commands ...string) {
	d.t.Helper()
	body := `{"do":[{"run":` + strings.Join(commands, `},{"run":`) + `}]}`
	if a := d.ask("POST", "/v1/kv", body); a.status != 200 || strings.Contains(a.body, `"error"`) {
		d.t.Fatalf("%.300s: got %d %.300s", body, a.status, a.body)
	}
}

func TestItems(t *testing.T) {
	d := open(t, httpapi.Config{})
	d.run(`["HSET","k","a","1"]`, `["HSET","k",{"base64":"/w=="},"","",{"base64":"AP8="}]`, `["EXPIREAT","k",4000000000]`)
	a := d.ask("GET", "/v1/kv/k?items=10", "")
	revision := parseItems(t, a).Revision
	want := `{"key":"k","revision":"` + revision + `","expires":"2096-10-02T07:06:40.000Z","type":"hash","elements":3,"items":[
{"field":"a","value":"1"},
{"fieldBase64":"/w==","value":""},
{"field":"","valueBase64":"AP8="}
]}` + "\n"
	if a.body != want || a.header.Get("ETag") != `"`+revision+`"` || a.header.Get("Kata-Expires") == "" {
		t.Errorf("got %s, %v, want %s", a.body, a.header, want)
	}
	if head := d.ask("HEAD", "/v1/kv/k?items=1", ""); head.status != 200 || head.body != "" || head.header.Get("ETag") != a.header.Get("ETag") {
		t.Errorf("HEAD: got %+v", head)
	}
	for _, tt := range []struct{ commands, want string }{
		{`["RPUSH","k","a","",{"base64":"/w=="}]`, `"type":"list","elements":3,"items":[
{"index":0,"value":"a"},
{"index":1,"value":""},
{"index":2,"valueBase64":"/w=="}
]}`},
		{`["SADD","k",""]`, `"type":"set","elements":1,"items":[
{"member":""}
]}`},
		{`["ZADD","k","-inf","low",0.1,"","inf",{"base64":"/w=="}]`, `"type":"zset","elements":3,"items":[
{"member":"low","score":"-inf"},
{"member":"","score":0.1},
{"memberBase64":"/w==","score":"inf"}
]}`},
		{`["XADD","k","5-1","",{"base64":"/w=="},"","b"]`, `"type":"stream","elements":1,"items":[
{"id":"5-1","fields":[{"field":"","valueBase64":"/w=="},{"field":"","value":"b"}]}
]}`},
		{`["XGROUP","CREATE","k","g","$","MKSTREAM"]`, `"type":"stream","elements":0,"items":[]}`},
		{`["SET","k","<b>"]`, `"valueBytes":3}`},
	} {
		d.run(`["DEL","k"]`, tt.commands)
		a := d.ask("GET", "/v1/kv/k?items=10", "")
		if _, rest, _ := strings.Cut(a.body, `"revision":`); !strings.HasSuffix(rest, ","+tt.want+"\n") {
			t.Errorf("%s: got %s", tt.commands, a.body)
		}
	}
}

func TestItemsAreRefused(t *testing.T) {
	d := open(t, httpapi.Config{})
	d.run(`["RPUSH","k","a"]`)
	d.ask("GET", "/v1/kv/none?items=1", "").want(t, "an absent key", 404, "not-found")
	d.ask("GET", "/v1/kv/k", "").want(t, "the value of a list", 409, "?items=100")
	for _, query := range []string{"items=0", "items=", "items=-1", "items=1&items=2", "start=1", "items=1&start=-1", "items=1&start=x", "items=1&start=5-0", "items=1&page=2"} {
		d.ask("GET", "/v1/kv/k?"+query, "").want(t, query, 400, "")
	}
	d.ask("GET", "/v1/kv/k?items=1&consistency=weak", "").want(t, "no level", 400, "bounded <age>")
	d.ask("PUT", "/v1/kv/k?items=1", "").want(t, "a PUT", 400, "unknown parameter")
	d.node.before = func(op *command.Operation) *command.Reply {
		if txn.Of(op) != nil {
			d.node.before = nil
			d.run(`["DEL","k"]`, `["SADD","k","a"]`)
		}
		return nil
	}
	d.ask("GET", "/v1/kv/k?items=1", "").want(t, "another type meanwhile", 503, "type changed")
}

// TestPagesOfItems reads collections with many and with long elements to their ends.
func TestPagesOfItems(t *testing.T) {
	d := open(t, httpapi.Config{})
	const many = 2500
	long := strings.Repeat("long ", 100_000)
	for _, tt := range []struct {
		name, command string
		count, least  int // elements, and pages
		element       func(i int) string
	}{
		{"hash", "HSET", many, 3, func(i int) string { return fmt.Sprintf(`"f%d","v"`, i) }},
		{"set", "SADD", many, 3, func(i int) string { return fmt.Sprintf(`"f%d"`, i) }},
		{"list", "RPUSH", many, 3, func(i int) string { return fmt.Sprintf(`"f%d"`, i) }},
		{"sorted set", "ZADD", many, 3, func(i int) string { return fmt.Sprintf(`%d,"f%d"`, i, i) }},
		{"long fields", "HSET", 20, 10, func(i int) string { return fmt.Sprintf(`"f%d","%s"`, i, long) }},
		{"long elements", "RPUSH", 20, 10, func(i int) string { return fmt.Sprintf(`"f%d%s"`, i, long) }},
	} {
		key := tt.name + " \xff"
		text, _ := json.Marshal([]byte(key))
		for from := 0; from < tt.count; from += 10 {
			var elements []string
			for i := range 10 {
				elements = append(elements, tt.element(from+i))
			}
			d.run(fmt.Sprintf(`[%q,{"base64":%s},%s]`, tt.command, text, strings.Join(elements, ",")))
		}
		seen, pages := map[string]bool{}, 0
		for target := "/v1/kv/" + url.PathEscape(key) + "?items=1000"; target != ""; pages++ {
			a := d.ask("GET", target, "")
			page := parseItems(t, a)
			if !strings.Contains(a.body, page.Next) {
				t.Fatalf("%s: the next page cannot be copied from %s", tt.name, a.body[len(a.body)-100:])
			}
			if page.Elements != tt.count || len(a.body) > 3<<20 {
				t.Fatalf("%s: a page of %d bytes says that there are %d elements", tt.name, len(a.body), page.Elements)
			}
			for i, item := range page.Items {
				name := item.Field
				switch page.Type {
				case "set", "zset":
					name = item.Member
				case "list":
					name = item.Value
				}
				if (page.Type == "list" || page.Type == "zset") && !strings.HasPrefix(*name, fmt.Sprintf("f%d", len(seen))) {
					t.Fatalf("%s: item %d of page %d is %.20s", tt.name, i, pages, *name)
				}
				if page.Type == "list" && item.Index != len(seen) {
					t.Fatalf("%s: %.20s has index %d", tt.name, *name, item.Index)
				}
				seen[*name] = true
			}
			target = page.Next
		}
		if len(seen) != tt.count || pages < tt.least {
			t.Errorf("%s: found %d in %d pages, want %d", tt.name, len(seen), pages, tt.count)
		}
	}
}

// TestPagesOfStreams reads entries, some of them long, to the oldest one.
func TestPagesOfStreams(t *testing.T) {
	d := open(t, httpapi.Config{})
	const count = 2500
	for from := 1; from <= count; from += 100 {
		entries := make([]string, 100)
		for i := range entries {
			size := 1
			if (from+i)%1000 == 0 {
				size = 1 << 20
			}
			entries[i] = fmt.Sprintf(`["XADD","k","%d-0","f","%s"]`, from+i, strings.Repeat("v", size))
		}
		d.run(entries...)
	}
	for _, atOnce := range []int{1, 500, 1000} {
		expected, pages := count, 0
		target := fmt.Sprintf("/v1/kv/k?items=%d", atOnce)
		if atOnce == 1 {
			target, expected = target+"&start=3-0", 3
		}
		for ; target != ""; pages++ {
			page := parseItems(t, d.ask("GET", target, ""))
			if len(page.Items) > atOnce || page.Elements != count {
				t.Fatalf("a page of %d items of %d", len(page.Items), page.Elements)
			}
			for _, item := range page.Items {
				if item.ID != fmt.Sprint(expected, "-0") {
					t.Fatalf("got entry %s, want %d-0", item.ID, expected)
				}
				expected--
			}
			target = page.Next
		}
		if expected != 0 || pages > 9 {
			t.Errorf("%d at once: %d are missing after %d pages", atOnce, expected, pages)
		}
	}
}

// TestRunCommands executes commands by transactions.
func TestRunCommands(t *testing.T) {
	d := open(t, httpapi.Config{})
	for _, tt := range []struct{ command, want string }{
		{`["HSET","{k}h","f","é\u0000"]`, `{"reply":1}`},
		{`["HGET","{k}h","f"]`, `{"reply":"é\u0000"}`},
		{`["HGET","{k}h","none"]`, `{"reply":null}`},
		{`["hset","{k}h",1.50,{"base64":"/w=="}]`, `{"reply":1}`},
		{`["HGETALL","{k}h"]`, `{"reply":["f","é\u0000","1.50",{"base64":"/w=="}]}`},
		{`["BLPOP","{k}l",0]`, `{"reply":null}`},
		{`["SET","{k}s","x"]`, `{"reply":"OK"}`},
		{`["TYPE","{k}h"]`, `{"reply":"hash"}`},
	} {
		a := d.ask("POST", "/v1/kv", `{"do":[{"run":`+tt.command+`}]}`)
		if want := "{\"results\":[\n" + tt.want + "\n]}\n"; a.body != want {
			t.Errorf("%s: got %s", tt.command, a.body)
		}
	}
	for command, want := range map[string]string{
		`[]`: "run takes a command", `["NONE","k"]`: "unknown command", `["HSET","k"]`: "wrong number", `["PING"]`: "on keys", `["SCAN",0]`: "on keys",
		`["GET",null]`: "an argument is text", `["GET",{}]`: "an argument is text", `["GET",["k"]]`: "an argument is text", `["GET",true]`: "an argument is text",
		`["KATA","ONCE","id","GET","k"]`: "on keys", `["SET","k","v","PX","x"]`: "", `["FLUSHALL"]`: "on keys",
		`["LSET","{k}l",0,"x"]`: "operation 1 failed, and nothing was changed: no such key",
	} {
		d.ask("POST", "/v1/kv", `{"do":[{"run":`+command+`}]}`).want(t, command, 400, want)
	}
	d.ask("POST", "/v1/kv", `{"do":[{"run":["LPOP","{k}h"]}]}`).want(t, "another type", 409, "wrong-type")
	d.ask("POST", "/v1/kv", `{"do":[{"run":["SET","k","`+strings.Repeat("x", maxValueBytes+1)+`"]}]}`).want(t, "a long value", 413, "over the limit")
	d.ask("POST", "/v1/kv", `{"do":[{"run":["SADD","k","`+strings.Repeat("x", katakv.MaxKeyBytes+1)+`"]}]}`).want(t, "a long member", 200, "")
}
