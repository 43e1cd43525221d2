package console

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
)

// command executes one through a node, and returns its reply. Arguments are any bytes; in the reply, what is no text is base64.
func (n node) command(t *testing.T, args ...string) any {
	t.Helper()
	run := make([]any, len(args))
	for i, arg := range args {
		run[i] = map[string]string{"base64": base64.StdEncoding.EncodeToString([]byte(arg))}
	}
	body, err := json.Marshal(map[string]any{"do": []any{map[string]any{"run": run}}})
	if err != nil {
		t.Fatal(err)
	}
	r, err := http.NewRequestWithContext(t.Context(), http.MethodPost, "http://"+n.HTTP+"/v1/kv", strings.NewReader(string(body)))
	if err != nil {
		t.Fatal(err)
	}
	data, err := io.ReadAll(exchange(t, r).Body)
	if err != nil {
		t.Fatal(err)
	}
	var answer struct{ Results []struct{ Reply, Error any } }
	if err := json.Unmarshal(data, &answer); err != nil || len(answer.Results) != 1 || answer.Results[0].Error != nil {
		t.Fatalf("%.100q: %v in %.300s", args, err, data)
	}
	return answer.Results[0].Reply
}

const (
	itemRows = `document.querySelectorAll('#items tbody tr')`
	outcome  = `document.getElementById('outcome').textContent`
)

// openItems gets a collection, of which so many items are shown.
func openItems(page *tab, key string, shown int) {
	page.t.Helper()
	page.do("get "+key, chromedp.SetValue(chromedp.CSS("#key"), key), chromedp.Click(chromedp.CSS("#find .main")))
	page.wait("its items", fmt.Sprintf(`%s.length === %d && !document.getElementById('collection').hidden && %s.includes('Served')`, itemRows, shown, outcome))
}

// chooseItem shows an item whole, by its place in the table.
func chooseItem(page *tab, place int) {
	page.t.Helper()
	page.do("choose an item", chromedp.Evaluate[chromedp.Void](fmt.Sprintf(`%s[%d].querySelector('button').click()`, itemRows, place)))
	page.wait("it is in the form", fmt.Sprintf(`%s[%d].classList.contains('chosen')`, itemRows, place))
}

// change clicks a button that changes the collection.
func change(page *tab, button string) {
	page.t.Helper()
	page.do("forget the outcome", chromedp.Evaluate[chromedp.Void](`document.getElementById('outcome').textContent = ''`))
	page.do("click "+button, chromedp.Click(chromedp.CSS(button)))
	if button == "#remove" || button == "#delete" {
		page.answer("", true)
	}
	page.wait("it is done", outcome+` !== '' && !`+outcome+`.startsWith('Revision')`)
}

// refusal is how a browser notes that there is no key, that it is of another type, and that it has changed.
var refusal = regexp.MustCompile(`status of (404|409|412)`)

// TestCollections shows items of all kinds, puts each as it is, changes some, and goes through a large list.
func TestCollections(t *testing.T) {
	if testing.Short() {
		t.Skip("starts a cluster and a browser")
	}
	page, c := newTab(t, newBrowser(t)), startCluster(t, 6)
	page.do("open the console", chromedp.EmulateViewport(1280, 1000), chromedp.Navigate("http://"+c.nodes[0].HTTP+"/console/#/keys"))
	page.wait("the cluster is well", `document.getElementById('state').textContent === 'Healthy'`)
	const markup = `<img src=x onerror="document.title='taken'">`
	n := c.nodes[1]
	testStream(t, page, n)
	for _, test := range []struct {
		make, all []string // commands
		cells     string   // of the first columns
	}{
		{
			[]string{"HSET", "items", "", "empty", "\x00\xff", "a\r\nb\x00", markup, markup, "large", strings.Repeat("\x00x\n", 50_000), "text", "Grüße\n"},
			[]string{"HGETALL", "items"},
			`empty|\x00\xff|` + markup + `|large|text`,
		},
		{[]string{"RPUSH", "items", "", "\x00\r\n\xff", markup, ""}, []string{"LRANGE", "items", "0", "-1"}, `0|1|2|3`},
		{[]string{"SADD", "items", "", "\x00\r\n\xff", markup}, []string{"SMEMBERS", "items"}, `empty|\x00\r\n\xff|` + markup},
		{
			[]string{"ZADD", "items", "-inf", "", "0.1", "\x00\r\n\xff", "12345678901234567", markup},
			[]string{"ZRANGE", "items", "0", "-1", "WITHSCORES"},
			`-inf|0.1|12345678901234568`,
		},
	} {
		n.command(t, "DEL", "items")
		n.command(t, test.make...)
		n.command(t, "EXPIRE", "items", "1000")
		want := n.command(t, test.all...)
		count := len(strings.Split(test.cells, "|"))
		openItems(page, "items", count)
		if got := evaluate[string](page, `[...`+itemRows+`].map((r) => r.querySelector('bdi, button').textContent).join('|')`); !sameItems(got, test.cells) {
			t.Errorf("%s: the table shows %q, want %q", test.make[0], got, test.cells)
		}
		for i := range count {
			chooseItem(page, i)
			change(page, "#put")
			if got := evaluate[string](page, outcome); !strings.HasPrefix(got, "Stored") {
				t.Errorf("%s: item %d: %s", test.make[0], i, got)
			}
		}
		if got := n.command(t, test.all...); !reflect.DeepEqual(got, want) {
			t.Errorf("%s: items became %.300q, want %.300q, though nobody edited them", test.make[0], got, want)
		}
		if n.command(t, "TTL", "items").(float64) < 1 {
			t.Errorf("%s: the key does not expire any more", test.make[0])
		}
		page.picture("items-" + test.make[0])
		testItems(t, page, n, test.all)
	}
	page.wait("the replicas tell what they have", `document.querySelectorAll('#replicas tbody tr').length === 3 && !document.querySelector('#replicas .problem')`)
	if evaluate[string](page, `document.title`) == "taken" {
		t.Error("an item was taken for HTML")
	}
	testNew(t, page, n)
	testPages(t, page, n)
	testExpiry(t, page, n)
	testDocuments(t, page, n)
	testFilters(t, page, n)
	for line := range strings.SplitSeq(page.log(), "\n") {
		if line != "" && !refusal.MatchString(line) { // the browser notes every refusal
			t.Errorf("the browser's log: %s", line)
		}
	}
	testSearch(t, page, n)
}

// sameItems compares without the order, which a large hash has not.
func sameItems(a, b string) bool {
	one, other := strings.Split(a, "|"), strings.Split(b, "|")
	slices.Sort(one)
	slices.Sort(other)
	return slices.Equal(one, other)
}

// testItems adds an item to what is shown, changes it while somebody else does, and removes all until the key is gone.
func testItems(t *testing.T, page *tab, n node, all []string) {
	const name = `document.getElementById('name')`
	page.do("begin a new one", chromedp.Click(chromedp.CSS("#items-new")))
	page.do("name it", chromedp.Evaluate[chromedp.Void](name+`.value = {Field: '"\\xfe new"', Score: '99999999999999999999'}[document.getElementById('name-label').textContent] ?? ''`))
	page.do("write it", chromedp.SetValue(chromedp.CSS("#value"), "\u00a0new"))
	change(page, "#put")
	if got := fmt.Sprint(n.command(t, all...)); !strings.Contains(got, "\u00a0new") {
		t.Errorf("a new item is not in %.300q", got)
	}
	rows := evaluate[int](page, itemRows+`.length`)
	n.command(t, "PERSIST", "items") // somebody else has changed the key
	chooseItem(page, rows-1)
	change(page, "#remove")
	if got := evaluate[string](page, outcome); !strings.HasPrefix(got, "Another client changed the key") {
		t.Errorf("an item of a key that has changed: %s", got)
	}
	openItems(page, "items", rows)
	for ; rows > 0; rows-- {
		chooseItem(page, rows/2)
		change(page, "#remove")
		if got := n.command(t, "EXISTS", "items"); got != float64(min(rows-1, 1)) {
			t.Fatalf("%d items are left, and EXISTS says %v: %s", rows-1, got, evaluate[string](page, outcome))
		}
	}
	page.wait("there is a string to write", `document.getElementById('collection').hidden && document.getElementById('value-label').textContent === 'Value'`)
}

// testNew makes a key of each type.
func testNew(t *testing.T, page *tab, n node) {
	for typed, all := range map[string][]string{
		"hash": {"HGETALL", "new"}, "list": {"LRANGE", "new", "0", "-1"}, "set": {"SMEMBERS", "new"}, "zset": {"ZRANGE", "new", "0", "-1"}, "": {"GET", "new"},
		"stream": {"XRANGE", "new", "7", "7"},
	} {
		n.command(t, "DEL", "new")
		page.do("get it", chromedp.SetValue(chromedp.CSS("#key"), "new"), chromedp.Click(chromedp.CSS("#find .main")))
		page.wait("there is none", outcome+`.startsWith('Key not found') && !document.getElementById('type').hidden`)
		page.do("choose a type", chromedp.Evaluate[chromedp.Void](fmt.Sprintf(
			`{ const type = document.getElementById('type'); type.value = %q; type.dispatchEvent(new Event('change')); document.getElementById('name').value = '7'; }`, typed)))
		value := "first"
		if typed == "stream" {
			value = "name=first"
		}
		page.do("write it", chromedp.SetValue(chromedp.CSS("#value"), value))
		change(page, "#put")
		if got := fmt.Sprint(n.command(t, all...)); !strings.Contains(got, "first") {
			t.Errorf("%s: got %s: %s", typed, got, evaluate[string](page, outcome))
		}
		page.wait("it has its type", `document.getElementById('type').hidden`)
	}
}

// testExpiry changes a string that expires.
func testExpiry(t *testing.T, page *tab, n node) {
	n.command(t, "SET", "session", "old", "EX", "1000")
	page.do("get it", chromedp.SetValue(chromedp.CSS("#key"), "session"), chromedp.Click(chromedp.CSS("#find .main")))
	page.wait("its value", `document.getElementById('value').value === 'old'`)
	page.do("edit it", chromedp.SetValue(chromedp.CSS("#value"), "new"))
	store(page)
	if got, ttl := n.command(t, "GET", "session"), n.command(t, "TTL", "session").(float64); got != "new" || ttl < 1 {
		t.Errorf("the value is %v, and it has %v seconds to live", got, ttl)
	}
}

// testPages goes to the third page of a large list, changes an element there, and comes back.
func testPages(t *testing.T, page *tab, n node) {
	args := []string{"RPUSH", "pages"}
	for i := range 120 {
		args = append(args, fmt.Sprint("element ", i))
	}
	n.command(t, args...)
	openItems(page, "pages", 50)
	page.do("go on", chromedp.Click(chromedp.CSS("#items-next")))
	page.wait("the second page", itemRows+`[0].textContent === '50element 50'`)
	page.do("go on", chromedp.Click(chromedp.CSS("#items-next")))
	page.wait("the last page", itemRows+`[19]?.textContent === '119element 119' && document.getElementById('items-next').disabled`)
	chooseItem(page, 19)
	page.do("edit it", chromedp.SetValue(chromedp.CSS("#value"), "edited"))
	change(page, "#put")
	page.wait("it is shown", itemRows+`[19]?.textContent === '119edited' && document.getElementById('value').value === 'edited'`)
	if got := n.command(t, "LINDEX", "pages", "119"); got != "edited" {
		t.Errorf("the element is %v", got)
	}
	page.do("go back", chromedp.Click(chromedp.CSS("#items-back")))
	page.wait("the second page", itemRows+`[0].textContent === '50element 50'`)
	page.do("go back", chromedp.Click(chromedp.CSS("#items-back")))
	page.wait("the first page", itemRows+`[0].textContent === '0element 0' && document.getElementById('items-back').disabled`)
}
