package console

import (
	"bufio"
	"fmt"
	"net"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
)

// inline sends lines of Redis commands whose replies have one line.
func (n node) inline(t *testing.T, commands ...string) {
	t.Helper()
	conn, err := net.Dial("tcp", n.Plain)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	replies := bufio.NewReader(conn)
	for _, command := range commands {
		_, _ = fmt.Fprintf(conn, "%s\r\n", command) // the read reports errors
		if reply, err := replies.ReadString('\n'); err != nil || reply[0] == '-' {
			t.Fatalf("%s: %s %v", command, reply, err)
		}
	}
}

// reportBuilding makes the page see an unfinished build. A real one would end too soon on a fast machine.
const reportBuilding = `window.realFetch = fetch, window.fetch = async (url, options) => {
	const answer = await realFetch(url, options);
	return url.includes('/index?') ? Response.json({...await answer.json(), building: true, progress: 0.4}) : answer;
}, true`

// testSearch lists indexes, searches, sorts, pages and follows a result to its key.
func testSearch(t *testing.T, page *tab, n node) {
	const first, markup = "#hits tbody tr", `<img src=x onerror=document.title=1>`
	set := func(id, value string) {
		t.Helper()
		evaluate[bool](page, fmt.Sprintf(`((e) => (e.value = %q, e.dispatchEvent(new Event('change'))))(document.getElementById(%q))`, value, id))
	}
	click := func(selector string) { page.do("click "+selector, chromedp.Click(chromedp.CSS(selector))) }
	ask := func(query, params string) {
		set("query", query)
		set("params", params)
		click("#query-form .main")
	}
	page.show("indexes")
	page.waitText("#no-indexes", "FT.CREATE")
	page.inspect("search-empty")

	for i := range 45 {
		n.inline(t, fmt.Sprintf(`JSON.SET book:%02d $ '{"title":"%s, volume %d","genre":["travel","nature"],"year":%d,"mood":[%d,1]}'`,
			i, []string{"Walking the northern rivers", "A year of tides", "Small gardens"}[i%3], i/3+1, 1980+i, i))
	}
	n.inline(t, `JSON.SET book:draft $ '{"year":"soon"}'`, `JSON.SET serial:1 $ 9223372036854775807`,
		"FT.CREATE books ON JSON PREFIX 1 book: SCHEMA $.title AS title TEXT $.genre[*] AS genre TAG $.year AS year NUMERIC "+
			"$.mood AS mood VECTOR HNSW 6 TYPE FLOAT32 DIM 2 DISTANCE_METRIC L2",
		"FT.CREATE serials ON JSON PREFIX 1 serial: SCHEMA $ AS n NUMERIC")
	page.waitText("#index", "Ready", "book:*", "45 documents", "Not indexed", "book:draft", "HNSW, 2 × FLOAT32, L2")
	page.waitText("#hits-note", "1–20 of 45")
	page.wait("no field is chosen for sorting", `document.getElementById('sort').selectedIndex === 0`)
	set("sort", "2")
	click("#descending")
	page.waitText(first, "book:44", "travel, nature", "2024")
	for _, step := range [][2]string{{"#hits-next", "book:24"}, {"#hits-next", "book:04"}, {"#hits-back", "book:24"}} {
		click(step[0])
		page.waitText(first, step[1])
		if last := step[1] == "book:04"; page.isTrue(`document.getElementById('hits-next').disabled`) != last {
			t.Errorf("on the page of %s, Next should be disabled: %v", step[1], last)
		}
	}
	set("sort", "")
	ask("river | tide", "")
	page.waitText("#results", "1–20 of 30", "Score")
	page.inspect("search")
	ask("* => [KNN 2 @mood $v AS gap]", `{"v": [7, 1.5]}`)
	page.waitText(first, "book:07", "0.25")
	ask("*", "{")
	page.waitText("#query-problem", "not valid JSON")
	ask("volcano", "")
	page.waitText("#hits", "No documents match")
	ask("@year:[", "")
	page.waitText("#query-problem", "Syntax error")
	evaluate[bool](page, reportBuilding)
	page.waitText("#index", "Building, 40%")
	page.picture("search-building")
	evaluate[bool](page, `window.fetch = realFetch, true`)
	click("#index-list button:last-child")
	page.waitText(first, "9223372036854775807")
	n.inline(t, "FT.DROPINDEX serials")
	page.waitText("#hits-note", "1–20 of 45") // the remaining index

	long := markup + strings.Repeat("w", 400)
	n.inline(t, "SELECT 3", fmt.Sprintf(`HSET "%[1]s\xff" "#%[1]s" "%[1]s"`, long),
		fmt.Sprintf(`FT.CREATE "%[1]s\xff" PREFIX 1 "%[1]s" SCHEMA "#%[1]s" TEXT`, long))
	set("index-database", "3")
	for _, selector := range []string{"#index-list", "#index-facts", "#index-fields", "#sort", "#hits thead", first + " td:last-child"} {
		page.waitText(selector, markup)
	}
	if page.isTrue(`document.querySelector('#indexes img')`) {
		t.Error("text was taken for HTML")
	}
	page.inspect("search-markup")
	click(first + " a")
	page.waitText("#outcome", "hash of 1 item")
	for line := range strings.Lines(page.log()) {
		if !refusal.MatchString(line) && !strings.Contains(line, "400 (Bad Request)") { // the syntax error
			t.Errorf("the browser's log: %s", line)
		}
	}
}
